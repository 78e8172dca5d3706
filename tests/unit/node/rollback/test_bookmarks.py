"""A node with a real journal leaves bookmarks with two keepers, and comes back from a copy of its directory."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import HandClock
from tests.doubles.mesh.network import FakeNetwork
from tests.doubles.mesh.serving import unchecked
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.errors import SignatureInvalid
from veil.model.store.journal import Journal
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.bookmarks import BOOKMARK, Bookmark
from veil.model.wire.signed import Signed, sign
from veil.node.rollback.keeper import REST_S, BookmarkKeeper
from veil.node.rollback.reset import REQUEST, request_reset, reset_if_requested
from veil.node.rollback.sender import PATIENCE_S, RETRY_S, BookmarkSender

pytestmark = pytest.mark.looptime

CLUSTER = ClusterId(bytes(32))


class Scene:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.directory = folder / "node"
        self.directory.mkdir()
        self.network = FakeNetwork()
        self.identity = Identity.generate()
        self.identity.save(self.directory / "peer.key")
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
        reset_if_requested(self.directory, HandClock(5.0))  # a restored clock may stand still
        self.journal = Journal(self.directory / "journal.db", self.identity.disk_key)
        self.sender = BookmarkSender(self.identity, CLUSTER, self.journal, self.mesh, self._note_proof)
        began_s = asyncio.get_running_loop().time()
        await self.sender.check(self.keepers)
        self.waited_s = asyncio.get_running_loop().time() - began_s
        self.verdict_at_start = self.verdict
        await asyncio.sleep(1)

    def _note_proof(self, proof: Bookmark) -> None:
        request_reset(self.directory, proof.reset_s)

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
        return "failed" if (self.directory / REQUEST).exists() else "passed"


@pytest.fixture(autouse=True)
def _no_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Virtual time would run on while a thread works."""

    async def at_once(function, *arguments):
        return function(*arguments)

    monkeypatch.setattr(asyncio, "to_thread", at_once)


@pytest.fixture
async def scene(tmp_path: Path) -> AsyncIterator[Scene]:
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


@pytest.mark.parametrize("cause", ["a change", "a restart", "a reset", "a lost journal"])
async def test_a_rollback_is_noticed_each_time_and_the_reset_node_passes(scene: Scene, cause: str) -> None:
    await scene.begin()
    scene.take_snapshot()
    if cause == "a change":
        await scene.change()
    else:
        await scene.stop()
        if cause == "a reset":
            (scene.directory / REQUEST).touch()
        if cause == "a lost journal":
            (scene.directory / "journal.db").unlink()
            await scene.start()
            assert scene.verdict_at_start == "failed"
            await scene.stop()
        await scene.start()
    for _ in range(3):
        await scene.roll_back()
        assert scene.verdict_at_start == "failed"
        await scene.stop()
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
    assert (scene.verdict, scene.waited_s) == ("passed", pytest.approx(PATIENCE_S))
    for _ in range(5):
        await scene.change()
    scene.network.heal()
    await asyncio.sleep(2 * RETRY_S)
    assert scene.verdict == "failed"


@pytest.mark.parametrize("forged", ["signer", "keeper", "bytes"])
async def test_no_keeper_causes_a_false_alarm(scene: Scene, forged: str) -> None:
    await scene.begin()
    bookmark = Bookmark(keeper=scene.city if forged == "keeper" else scene.lab, reset_s=0, number=99)

    async def lie(sender, payload):
        signer = Identity.generate() if forged == "signer" else scene.identity
        return b"\xff" if forged == "bytes" else encode(sign(signer, CLUSTER, bookmark))

    scene.meshes[scene.lab].serve(BOOKMARK, unchecked(lie))
    await scene.stop()
    await scene.start()
    await asyncio.sleep(PATIENCE_S)
    assert scene.verdict == "passed"


async def test_a_keeper_of_an_earlier_release_is_not_waited_for(scene: Scene) -> None:
    await scene.begin()
    await scene.stop()
    del scene.meshes[scene.city]._handlers[BOOKMARK]
    await scene.start()
    assert (scene.verdict, scene.waited_s < 1) == ("passed", True)


async def test_a_keeper_holds_only_a_members_own_latest_bookmark_and_writes_rarely(tmp_path: Path) -> None:
    member, other = Identity.generate(), Identity.generate()
    keeper = BookmarkKeeper(tmp_path, CLUSTER)

    async def leave(number: int, sender: Identity = member) -> int:
        answer = await keeper.handler(sender.peer_id, encode(sign(member, CLUSTER, Bookmark(other.peer_id, 0, number))))
        return decode(decode(answer, Signed).body, Bookmark).number

    began_s = asyncio.get_running_loop().time()
    assert await asyncio.gather(*map(leave, [*range(10), 3])) == [*range(10), 9]
    assert asyncio.get_running_loop().time() - began_s == pytest.approx(10 * REST_S)
    with pytest.raises(SignatureInvalid):
        await leave(99, other)
    keeper.sweep(Mock(members=lambda: [member.peer_id]))
    assert await leave(0) == 9
    keeper.sweep(Mock(members=lambda: [other.peer_id]))
    assert await leave(0) == 0
