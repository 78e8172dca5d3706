"""Contents on their way to other members: what counts is whether a member takes any, not how long one takes. In virtual time."""

import asyncio

import pytest

from tests.doubles.mesh.faults import Drop
from tests.doubles.mesh.network import BLOB_PUSH, FakeMesh, FakeNetwork
from veil.base.types import Digest, PeerId, SystemRandom
from veil.cluster.mesh.ports import PeerState
from veil.errors import CopyRefused, DeadlineExceeded, MeshUnavailable
from veil.secrecy.objects.copies import TRIED_FOR_S, Copies
from veil.secrecy.objects.pushes import AT_ONCE, SILENCE_MAX_S

pytestmark = pytest.mark.looptime

ME, BUSY, OTHER = (PeerId(bytes([number]) * 32) for number in (1, 2, 3))


class Members:
    """This node and two others. ``taking_s``: how long BUSY and OTHER take for one content; each takes one after the other."""

    def __init__(self, taking_s: float = 0.0) -> None:
        self.network = FakeNetwork()
        self.mesh: FakeMesh = self.network.mesh(ME)
        self.on_their_way = {BUSY: 0, OTHER: 0}
        self.most_at_once = 0
        self.pushed = 0
        self._taking_s = taking_s
        self._turn = {BUSY: asyncio.Lock(), OTHER: asyncio.Lock()}
        self._push = self.mesh.push
        self.mesh.push = self.push  # type: ignore[method-assign]

    async def start(self) -> Copies:
        for peer in (ME, BUSY, OTHER):
            mesh = self.network.mesh(peer)
            await mesh.start()
            mesh.allow(dict.fromkeys((ME, BUSY, OTHER), ()))
        return Copies(self.mesh, SystemRandom())

    async def push(self, digest: Digest, peer: PeerId, *, deadline_s: float = 10.0) -> None:
        self.pushed += 1
        self.on_their_way[peer] += 1
        self.most_at_once = max(self.most_at_once, *self.on_their_way.values())
        try:
            async with asyncio.timeout(deadline_s), self._turn[peer]:
                await asyncio.sleep(self._taking_s)
                await self._push(digest, peer, deadline_s=deadline_s)
        except TimeoutError as error:
            raise DeadlineExceeded(f"not kept within {deadline_s:g} s") from error
        finally:
            self.on_their_way[peer] -= 1

    def kept(self, peer: PeerId) -> int:
        return len(self.network.mesh(peer).blobs)


def contents(number: int) -> list[bytes]:
    return [f"{number}, {part}".encode() for part in ("body", "resources", "demand")]


def now() -> float:
    return asyncio.get_running_loop().time()


async def test_a_busy_member_takes_everything_one_after_the_other() -> None:
    members = Members(taking_s=2.0)
    copies = await members.start()
    await asyncio.gather(*(copies.keep(contents(number), ()) for number in range(32)))
    assert (members.kept(BUSY), members.kept(OTHER)) == (96, 96)
    assert now() == pytest.approx(2 * 96, abs=1), "far longer than a member may be silent, and so was each content"
    assert members.pushed == 2 * 96, "nothing was sent twice"
    assert members.most_at_once == AT_ONCE


async def test_a_silent_member_is_given_up_once_for_all_that_waits() -> None:
    members = Members()
    copies = await members.start()
    members.network.afflict(Drop(protocol=BLOB_PUSH, receiver=BUSY))
    await asyncio.gather(*(copies.keep(contents(number), ()) for number in range(32)))
    assert (members.kept(BUSY), members.kept(OTHER)) == (0, 96)
    assert now() == pytest.approx(SILENCE_MAX_S, abs=1)


async def test_when_all_are_silent_it_is_said_who_and_for_how_long() -> None:
    members = Members()
    copies = await members.start()
    members.network.afflict(Drop(protocol=BLOB_PUSH))
    with pytest.raises(MeshUnavailable, match=r"no other member accepted a copy: 12D3\w+ has accepted no data for 10 s"):
        await copies.keep(contents(1), ())
    assert TRIED_FOR_S <= now() <= TRIED_FOR_S + SILENCE_MAX_S + 2


async def test_members_that_begin_anew_are_waited_for() -> None:
    members = Members()
    copies = await members.start()
    for peer in (BUSY, OTHER):
        members.network.kill(peer)
    keeping = asyncio.create_task(copies.keep(contents(1), ()))
    await asyncio.sleep(5)
    members.network.set_state(BUSY, PeerState.DEAD)
    members.network.revive(OTHER)
    await keeping
    assert members.kept(OTHER) == 3


async def test_members_that_are_only_suspected_are_asked() -> None:
    members = Members()
    copies = await members.start()
    for peer in (BUSY, OTHER):
        members.network.set_state(peer, PeerState.SUSPECT)
    await copies.keep(contents(1), ())
    assert (members.kept(BUSY), members.kept(OTHER)) == (3, 3)


async def test_a_member_without_room_is_not_asked_again(monkeypatch: pytest.MonkeyPatch) -> None:
    members = Members()
    copies = await members.start()

    async def full(*_: object, **__: object) -> None:
        raise CopyRefused("keeps no more contents for this node")

    monkeypatch.setattr(members, "_push", full)
    with pytest.raises(CopyRefused, match="no other member accepted a copy: keeps no more") as caught:
        await copies.keep(contents(1), ())
    assert "VEIL_MESH_PEER_DISK_MIB" in caught.value.hint
    assert now() < 1
