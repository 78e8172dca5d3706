"""Nodes whose services nobody can dial: who waits for whom, and at whose address."""

import asyncio
from pathlib import Path

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.node.world import OPERATOR, World
from veil.base.identity import Identity
from veil.base.types import PeerId
from veil.cluster.mesh.ports import PeerState
from veil.host.services.meeting import TOKEN_S, read_token
from veil.host.services.state import DIALS_OUT, ServiceAddress, StateFile
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.meetings import MeetingPlace, MeetingPlaces, ServiceMeetingAsked, ServiceWanted
from veil.node.peers.callbacks import MEETING, TOKENS_MAX, WANTED, WANTED_S, Calling
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import ADDRESS_S, Reachability

pytestmark = pytest.mark.looptime

PORT = 4002


class Site:
    """A node, as far as it calls others and is called."""

    def __init__(self, directory: Path, world: World, identity: Identity, number: int, open_: set[str]) -> None:
        directory.mkdir(exist_ok=True)
        (directory / "services.port").write_text(str(PORT))
        self.directory, self.identity = directory, identity
        self.mesh = world.network.mesh(identity.peer_id)
        self.running = CarrierSupervisor(directory, address="10.88.0.1", listen="", cgroup="")
        self.dialled: list[str] = []

        async def answers(host: str, port: int) -> bool:
            self.dialled.append(host)
            return host in open_ and port == PORT

        self.reachability = Reachability(
            self.mesh, world.projection, LoopClock(), port=lambda: self.running.port, answers=answers
        )
        self.calling = Calling(
            LocalMember(self.identity, world.chain.cluster, self.mesh, world.projection, LoopClock()),
            reachability=self.reachability,
            carrier=self.running,
        )
        world.register(identity, name=f"node{number}", addresses=(f"/ip4/10.0.0.{number}/tcp/4001",))

    def meetings(self) -> list[tuple[bytes, tuple[str, ...], int, bytes]]:
        path = self.directory / "services.json"
        state = StateFile(path).read() if path.exists() else None
        return [(one.peer, one.hosts, one.port, one.token) for one in state.meetings] if state else []


class Three:
    """Members that all talk over the mesh; the addresses in ``open`` take connections."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.world = World()
        self.open: set[str] = set()
        self.sites = [self.site(number, Identity.generate()) for number in range(3)]

    def site(self, number: int, identity: Identity) -> Site:
        return Site(self.directory / str(number), self.world, identity, number, self.open)

    async def start(self) -> Three:
        peers = [site.identity.peer_id for site in self.sites]
        for site in self.sites:
            await site.mesh.start()
            site.mesh.allow(dict.fromkeys(peers, ()))
        for peer in peers:
            self.world.network.set_state(peer, PeerState.ALIVE)
        return self


@pytest.fixture
async def three(tmp_path: Path) -> Three:
    return await Three(tmp_path).start()


async def found(site: Site, other: Site) -> ServiceAddress:
    (address,) = await site.reachability.find([other.identity.peer_id])
    return address


async def test_who_can_be_dialled_is_not_called(three: Three) -> None:
    seeker, other, _ = three.sites
    three.open |= {"10.0.0.1"}
    address = await found(seeker, other)
    assert (address.hosts, address.token) == (("10.0.0.1",), b"")
    assert other.meetings() == []


async def test_who_cannot_waits_at_the_address_of_who_seeks_it(three: Three) -> None:
    seeker, waiter, _ = three.sites
    three.open |= {"10.0.0.0", "10.0.0.2"}
    address = await found(seeker, waiter)
    assert address.hosts == ()
    assert waiter.meetings() == [(seeker.identity.peer_id, ("10.0.0.0",), PORT, address.token)]
    pair = read_token(seeker.identity, three.world.chain.cluster, address.token, LoopClock().now_s())
    assert pair == (seeker.identity.peer_id, waiter.identity.peer_id)
    assert seeker.reachability.closed == []


async def test_two_that_cannot_meet_at_a_third(three: Three) -> None:
    seeker, waiter, third = three.sites
    three.open |= {"10.0.0.2"}
    address = await found(seeker, waiter)
    assert (address.hosts, address.port) == (("10.0.0.2",), PORT)
    assert waiter.meetings() == [(seeker.identity.peer_id, ("10.0.0.2",), PORT, address.token)]
    pair = read_token(third.identity, three.world.chain.cluster, address.token, LoopClock().now_s())
    assert pair == (seeker.identity.peer_id, waiter.identity.peer_id)
    back = await found(waiter, seeker)
    assert back.token != address.token, "either way has its own"


async def test_a_kubernetes_cluster_is_never_dialled_and_is_no_place_to_meet(three: Three) -> None:
    machine, cluster, other = three.sites
    (cluster.directory / "services.port").write_text(str(DIALS_OUT))
    three.open |= {"10.0.0.0", "10.0.0.1"}
    address = await found(machine, cluster)
    assert address.hosts == ()
    assert cluster.meetings() == [(machine.identity.peer_id, ("10.0.0.0",), PORT, address.token)]
    assert (await found(cluster, machine)).hosts == ("10.0.0.0",)
    assert (await found(cluster, other)).hosts == ("10.0.0.0",), "they meet at the third"
    assert "10.0.0.1" not in machine.dialled + other.dialled
    asked = encode(ServiceMeetingAsked(waiter=other.identity.peer_id))
    assert decode(await machine.mesh.request(cluster.identity.peer_id, MEETING, asked, deadline_s=1), MeetingPlaces).places == ()


async def test_a_place_is_kept_until_its_token_grows_old_and_left_when_its_port_closes(three: Three) -> None:
    seeker, waiter, _ = three.sites
    three.open |= {"10.0.0.0", "10.0.0.2"}
    first = await found(seeker, waiter)
    await asyncio.sleep(ADDRESS_S + 1)
    assert await found(seeker, waiter) == first
    await asyncio.sleep(TOKEN_S / 2)
    second = await found(seeker, waiter)
    assert second.hosts == ()
    assert second.token != first.token
    three.open.remove("10.0.0.0")
    await asyncio.sleep(ADDRESS_S + 1)
    assert (await found(seeker, waiter)).hosts == ("10.0.0.2",)
    three.open.clear()
    await asyncio.sleep(ADDRESS_S + 1)
    await found(seeker, waiter)
    assert seeker.reachability.closed == ["node1 (10.0.0.1:4002)"]


async def test_nobody_waits_for_ever_and_a_restart_is_no_reason_to_leave(three: Three) -> None:
    seeker, waiter, _ = three.sites
    three.open |= {"10.0.0.0"}
    await found(seeker, waiter)
    again = three.site(1, waiter.identity)
    await again.calling.sync()
    assert len(again.meetings()) == 1
    await asyncio.sleep(WANTED_S + 1)
    await again.calling.sync()
    assert again.meetings() == []


@pytest.mark.long(in_ci=True)
async def test_meetings_are_remembered_with_members_alone_and_only_so_many_of_each(three: Three) -> None:
    third, (seeker, *_) = three.sites[2], three.sites
    peers = [PeerId(number.to_bytes(32, "big")) for number in range(TOKENS_MAX + 5)]
    rows = [NodeRow(peer=peer, operator=OPERATOR, status="Active" if any(peer) else "Gone", proven=True) for peer in peers]
    three.world.write(lambda writer: [writer.put_node(row) for row in rows])
    for number, peer in enumerate(peers):
        asked = encode(ServiceMeetingAsked(waiter=peer))
        answer = decode(await seeker.mesh.request(third.identity.peer_id, MEETING, asked), MeetingPlaces)
        assert bool(answer.places) == bool(number)
    assert len(third.calling._tokens[seeker.identity.peer_id]) == TOKENS_MAX


async def test_nobody_is_led_to_what_is_no_address_of_a_member(three: Three) -> None:
    """Neither to another port of a member's machine, nor back to this one."""
    seeker, waiter, third = three.sites
    three.open |= {"10.0.0.0", "10.0.0.2", "localhost", "127.0.0.1"}
    three.world.register(third.identity, name="third", addresses=("/dns4/localhost/tcp/4001",))
    three.world.network.places[third.identity.peer_id] = ()  # nothing there has its key
    for at, port in ((seeker, 6379), (third, PORT), (waiter, PORT)):
        place = MeetingPlace(at=at.identity.peer_id, port=port, token=b"any words")
        wanted = encode(ServiceWanted(places=(place,)))
        raw = await seeker.mesh.request(waiter.identity.peer_id, WANTED, wanted)
        assert decode(raw, MeetingPlaces).places == ()
    assert waiter.meetings() == []
