"""What a retired key epoch leaves on the disk goes when nobody needs it any more."""

import asyncio
from pathlib import Path

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.disk_key import DISK_KEY
from tests.unit.node.world import World
from veil.base.types import Digest, Epoch, ObjectId, PeerId, RoundId, Secret
from veil.cluster.mesh.blobs import BlobStore
from veil.model.store.journal import Journal
from veil.model.store.journal.rounds import SpentRound
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch
from veil.node.epochs.retired import KEPT_S, RetiredEpochs

pytestmark = pytest.mark.looptime


SHARE = Secret(b"a member's share of the secret key")
RETENTION_S = 86_400


class Disk:
    """Epochs that share their encoding, as those of one version do."""

    def __init__(self, world: World, directory: Path) -> None:
        self.world = world
        self.blobs = BlobStore(directory)
        self.encoding = self.blobs.put(b"encoding")
        self.journal = Journal(directory / "journal.db", DISK_KEY)
        self.retired = RetiredEpochs(self.blobs, self.journal, world.projection, LoopClock(), retention_s=lambda: RETENTION_S)
        self.rows: dict[int, EpochRow] = {}

    def epoch(self, number: int) -> list[Digest]:
        """Published; what only this one has."""
        public, evaluation, known, share = own = [self.blobs.put(b"%s %d" % (name, number)) for name in (b"p", b"e", b"k", b"s")]
        epoch = KeyEpoch(
            epoch=number,
            mode="threshold",
            parameters="plain",
            threshold=1,
            committee=(bytes(32),),
            public_key=public,
            evaluation_keys=evaluation,
            circuits=(),
            encoding=self.encoding,
            classes=(),
            known_input=known,
            max_decryptions=1,
            flooding_bits=0,
            shares=(share,),
        )
        self.rows[number] = EpochRow(epoch=Epoch(number), digest=self.blobs.put(encode(epoch)), active=True)
        self.journal.shares.put(Epoch(number), SHARE)
        self.say(number, active=True)
        return own

    def say(self, number: int, *, active: bool) -> None:
        row = EpochRow(epoch=Epoch(number), digest=self.rows[number].digest, active=active)
        self.world.write(lambda writer: writer.put_epoch(row))

    def spend(self, epoch: int, name: bytes) -> bool:
        spent = SpentRound(
            epoch=Epoch(epoch),
            round=RoundId(name),
            owner="",
            object_id=ObjectId(bytes(32)),
            replicas=(0,),
            circuit="",
            quorum=(1, 2),
            evaluation=b"",
            at_s=int(LoopClock().now_s()),
            telemetry={PeerId(b"candidate"): Digest(b"telemetry " + name)},
            pads={PeerId(b"candidate"): Digest(b"pad " + name)},
        )
        return self.journal.rounds.spend(spent)

    def remembers(self, name: bytes) -> set[bool]:
        rounds = self.journal.rounds
        return {rounds.is_spent(RoundId(name)), *(bool(rounds.used_by(Digest(kind + name))) for kind in (b"telemetry ", b"pad "))}

    def has(self, digests: list[Digest]) -> set[bool]:
        return {self.blobs.has(digest) for digest in digests}


@pytest.fixture
async def disk(tmp_path: Path) -> Disk:
    return Disk(await World().start(), tmp_path)


async def test_its_keys_go_after_their_time_and_nothing_else_does(disk: Disk) -> None:
    first, second = disk.epoch(1), disk.epoch(2)
    await disk.retired.sync()
    await asyncio.sleep(2 * KEPT_S)
    disk.say(1, active=False)
    await disk.retired.sync()
    await asyncio.sleep(KEPT_S - 1)
    await disk.retired.sync()
    assert disk.has(first) == {True}, "the time counts from its retirement"
    await asyncio.sleep(1)
    await disk.retired.sync()
    assert disk.has(first) == {False}
    assert disk.has([*second, disk.encoding, *(row.digest for row in disk.rows.values())]) == {True}


async def test_the_share_of_the_secret_key_goes_with_them(disk: Disk, tmp_path: Path) -> None:
    disk.epoch(1)
    disk.epoch(2)
    disk.say(1, active=False)
    disk.blobs.drop(disk.rows[2].digest)
    await disk.retired.sync()
    assert disk.journal.shares.epochs() == [1, 2]
    await asyncio.sleep(KEPT_S)
    await disk.retired.sync()
    assert disk.journal.shares.epochs() == [2], "also while the epoch that counts is not all here"
    disk.journal.shares.remove(Epoch(2))
    on_disk = b"".join(file.read_bytes() for file in tmp_path.glob("journal.db*"))
    assert SHARE.reveal() not in on_disk, "nor is it left in what the file has free"


async def test_its_rounds_go_after_their_transcripts_and_it_never_decrypts_again(disk: Disk) -> None:
    for epoch, name in ((1, b"old"), (2, b"new")):
        disk.epoch(epoch)
        assert disk.spend(epoch, name)
    disk.say(1, active=False)
    await disk.retired.sync()
    await asyncio.sleep(RETENTION_S - 1)
    await disk.retired.sync()
    assert disk.remembers(b"old") == {True}
    await asyncio.sleep(3)
    await disk.retired.sync()
    assert (disk.remembers(b"old"), disk.remembers(b"new")) == ({False}, {True})
    disk.say(1, active=True)
    await disk.retired.sync()
    assert [disk.spend(1, b"old"), disk.spend(1, b"other"), disk.spend(2, b"other")] == [False, False, True]


async def test_nothing_goes_while_the_epoch_that_counts_is_not_here(disk: Disk) -> None:
    first = disk.epoch(1)
    disk.epoch(2)
    disk.say(1, active=False)
    disk.blobs.drop(disk.rows[2].digest)
    for _ in range(2):
        await disk.retired.sync()
        await asyncio.sleep(KEPT_S)
    assert disk.has(first) == {True}
