"""A node with a real journal leaves bookmarks with two keepers, and comes back from a copy of its directory."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.doubles.mesh.network import FakeNetwork
from tests.doubles.mesh.serving import unchecked
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.errors import SignatureInvalid
from veil.model.store.journal import Journal
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.bookmarks import BOOKMARK, JOURNALS_MAX, Bookmark
from veil.model.wire.signed import Signed, sign
from veil.node.rollback.keeper import BookmarkKeeper
from veil.node.rollback.reset import request_reset, reset_if_requested
from veil.node.rollback.sender import PATIENCE_S, RENEW_S, RETRY_S, BookmarkSender, RollbackCheck

pytestmark = pytest.mark.looptime

CLUSTER = ClusterId(bytes(32))


class Scene:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.directory = folder / "node"
        self.directory.mkdir()
        self.network = FakeNetwork()
        self.identity = Identity.generate()
        self.mesh = self.network.mesh(self.identity.peer_id)
        self.keepers = self.lab, self.city = [Identity.generate().peer_id for _ in range(2)]
        self.meshes = {peer: self.network.mesh(peer) for peer in self.keepers}

    async def begin(self) -> None:
        for mesh in (self.mesh, *self.meshes.values()):
            await mesh.start()
            mesh.allow(dict.fromkeys((self.identity.peer_id, *self.keepers), ()))
        for peer, mesh in self.meshes.items():
            mesh.serve(BOOKMARK, BookmarkKeeper(self.folder / peer.hex(), CLUSTER).handler)
        await self.start()

    async def start(self) -> None:
        reset_if_requested(self.directory, 1.0)
        self.journal = Journal(self.directory / "journal.db", self.identity.disk_key)
        self.check = RollbackCheck(self.journal)
        self.sender = BookmarkSender(self.identity, CLUSTER, self.journal, self.mesh, self.check)
        self.sender.use(self.keepers)
        await asyncio.sleep(1)

    async def stop(self) -> None:
        await self.sender.close()
        self.journal.close()

    def take_snapshot(self) -> None:
        shutil.copytree(self.directory, self.folder / "snapshot")

    async def change(self) -> None:
        self.sender.renew()
        await asyncio.sleep(1)

    async def roll_back(self) -> None:
        await self.stop()
        shutil.rmtree(self.directory)
        shutil.copytree(self.folder / "snapshot", self.directory)
        await self.start()

    @property
    def verdict(self) -> str:
        return "passed" * self.check.passed.is_set() + "failed" * self.check.failed.is_set()


@pytest.fixture
async def scene(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Scene]:
    async def at_once(function, *arguments):
        return function(*arguments)

    monkeypatch.setattr(asyncio, "to_thread", at_once)  # virtual time would run on while a thread works
    scene = Scene(tmp_path)
    yield scene
    await scene.stop()


async def test_a_restart_and_a_snapshot_that_lacks_nothing_pass(scene: Scene) -> None:
    await scene.begin()
    await scene.change()
    await scene.stop()
    await scene.start()
    assert scene.verdict == "passed"
    scene.take_snapshot()
    await scene.roll_back()
    assert scene.verdict == "passed"


@pytest.mark.parametrize("cause", ["a change", "time", "a restart"])
async def test_a_rollback_is_noticed_each_time_and_the_new_journal_passes(scene: Scene, cause: str) -> None:
    await scene.begin()
    scene.take_snapshot()
    if cause == "a change":
        await scene.change()
    elif cause == "time":
        await asyncio.sleep(RENEW_S)
    else:
        await scene.stop()
        await scene.start()
    for _ in range(2):
        await scene.roll_back()
        await asyncio.sleep(2 * PATIENCE_S)
        assert scene.verdict == "failed"
        await scene.stop()
        request_reset(scene.directory)
        await scene.start()
        await scene.change()
        assert scene.verdict == "passed"


async def test_a_keeper_that_hides_its_bookmark_only_delays_the_proof(scene: Scene) -> None:
    await scene.begin()

    async def echo(sender, payload):
        return payload

    scene.take_snapshot()
    await scene.change()
    scene.meshes[scene.lab].serve(BOOKMARK, unchecked(echo))
    scene.network.partition([scene.city], [scene.identity.peer_id, scene.lab])
    await scene.roll_back()
    assert scene.verdict == "", "it waits for the other keeper"
    await asyncio.sleep(PATIENCE_S)
    assert scene.verdict == "passed"
    for _ in range(5):
        await scene.change()
    scene.network.heal()
    await asyncio.sleep(2 * RETRY_S)
    assert scene.verdict == "failed"


@pytest.mark.parametrize("forged", ["signer", "journal", "keeper", "bytes"])
async def test_no_keeper_causes_a_false_alarm(scene: Scene, forged: str) -> None:
    await scene.begin()
    journal = bytes(16) if forged == "journal" else scene.journal.id
    bookmark = Bookmark(journal=journal, keeper=scene.city if forged == "keeper" else scene.lab, number=99)

    async def lie(sender, payload):
        signer = Identity.generate() if forged == "signer" else scene.identity
        return b"\xff" if forged == "bytes" else encode(sign(signer, CLUSTER, bookmark))

    scene.meshes[scene.lab].serve(BOOKMARK, unchecked(lie))
    await scene.stop()
    await scene.start()
    await asyncio.sleep(PATIENCE_S)
    assert scene.verdict == "passed"


async def test_a_keeper_that_has_left_is_not_waited_for(scene: Scene) -> None:
    await scene.begin()
    await scene.stop()
    scene.network.kill(scene.city)
    scene.keepers = [scene.lab]
    await scene.start()
    assert scene.verdict == "passed"


async def test_a_keeper_holds_only_a_members_own_and_latest_journals(tmp_path: Path) -> None:
    member, other = Identity.generate(), Identity.generate()

    async def leave(journal: int, number: int) -> int:
        bookmark = Bookmark(journal=journal.to_bytes(16), keeper=other.peer_id, number=number)
        answer = await BookmarkKeeper(tmp_path, CLUSTER).handler(member.peer_id, encode(sign(member, CLUSTER, bookmark)))
        return decode(decode(answer, Signed).body, Bookmark).number

    for journal in range(JOURNALS_MAX + 1):
        await leave(journal, 7)
    assert (await leave(1, 0), await leave(0, 0)) == (7, 0)
    keeper = BookmarkKeeper(tmp_path, CLUSTER)
    with pytest.raises(SignatureInvalid):
        await keeper.handler(other.peer_id, encode(sign(member, CLUSTER, Bookmark(bytes(16), other.peer_id, 9))))
    await keeper.sweep([member.peer_id])
    assert await leave(2, 0) == 7
    await keeper.sweep([other.peer_id])
    assert await leave(2, 0) == 0
