"""When connections are made: in virtual time, with a host that connects at once."""

import itertools
import math
import random
from collections.abc import Awaitable, Callable

import pytest
import trio
import trio.testing

from veil.base.types import PeerId
from veil.cluster.mesh.meshd import links
from veil.cluster.mesh.meshd.links import DIRECT_AGAIN_S, DIRECT_FIRST_S, FEW, PAUSE_S, PeerLinks
from veil.errors import MeshUnavailable

ME = PeerId(bytes(32))
DIAL_S = 0.02


class Dialled:
    """A host whose dials take DIAL_S, or ``slow_s``, and succeed, but for those ``down``."""

    def __init__(self) -> None:
        self.down: set[PeerId] = set()
        self.brought: set[PeerId] = set()
        self.slow_s: dict[PeerId, float] = {}
        self.dials: list[tuple[float, PeerId]] = []
        self.links: PeerLinks | None = None
        self.nursery: trio.Nursery | None = None
        self._connected: set[PeerId] = set()

    def connected(self, peer: PeerId) -> bool:
        return peer in self._connected

    def connections(self) -> int:
        return len(self._connected)

    async def dial(self, peer: PeerId, *addresses: str) -> None:
        self.dials.append((trio.current_time(), peer))
        await trio.sleep(self.slow_s.get(peer, DIAL_S))
        if peer in self.down:
            raise MeshUnavailable("down")
        self.brought.discard(peer)
        self.set_connected(peer, True)

    def is_relayed(self, peer: PeerId) -> bool:
        return peer in self.brought

    async def bring(self, peer: PeerId) -> None:
        self.brought.add(peer)
        self.set_connected(peer, True)

    async def cut_off(self, peer: PeerId) -> None:
        self.set_connected(peer, False)

    def set_connected(self, peer: PeerId, connected: bool) -> None:
        assert self.links is not None
        (self._connected.add if connected else self._connected.discard)(peer)
        self.links.noticed(peer)


def peer(number: int) -> PeerId:
    return PeerId(number.to_bytes(32, "big"))


def play(count: int, scenario: Callable[[Dialled], Awaitable[None]], down: set[PeerId] | None = None) -> Dialled:
    """``count`` peers, all with larger IDs, are registered at time 0; then ``scenario``."""
    host = Dialled()
    host.down = down or set()

    async def main() -> None:
        host.links = PeerLinks(host, ME, random.Random(1))  # type: ignore[arg-type]
        async with trio.open_nursery() as nursery:
            host.nursery = nursery
            host.links.set_peers({peer(number): ["/ip4/192.0.2.1/tcp/1"] for number in range(1, count + 1)}, nursery)
            await scenario(host)
            nursery.cancel_scope.cancel()

    trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))
    return host


@pytest.mark.parametrize("paced", [True, False], ids=["", "all at once"])
def test_a_few_are_met_at_once_and_the_others_in_time(monkeypatch, paced):
    if not paced:
        monkeypatch.setattr(links, "PAUSE_S", 0.0)
    met = []

    async def scenario(host):
        start_s = trio.current_time()
        for after_s in (2 * DIAL_S, 2.0, 2.0 + 5 * PAUSE_S, 30 * PAUSE_S):
            await trio.sleep_until(start_s + after_s)
            met.append(host.connections())

    play(40, scenario)
    if paced:
        at_once, soon, later, in_the_end = met
        assert at_once >= 2
        assert FEW <= soon <= FEW + 2
        assert soon + 8 <= later <= soon + 12, "two each PAUSE_S"
        assert in_the_end == 40
    else:
        assert met[1] == 40


@pytest.mark.parametrize("mended", [True, False], ids=["", "in turn"])
def test_what_broke_is_made_again_before_the_others_are_met(monkeypatch, mended):
    if not mended:
        monkeypatch.setattr(links, "SETTLED_S", math.inf)
    again = []

    async def scenario(host):
        await trio.sleep(3.0)
        broken = next(peer for _, peer in host.dials)
        seen = len(host.dials)
        host.set_connected(broken, False)
        await trio.sleep(0.5)
        again.append(broken in [peer for _, peer in host.dials[seen:]])

    play(40, scenario)
    assert again == [mended]


def test_those_who_connect_themselves_take_no_turn():
    async def scenario(host):
        await trio.sleep(3.0)
        for number in range(1, 39):
            host.set_connected(peer(number), True)
        await trio.sleep(3 * PAUSE_S)
        assert host.connections() == 40

    play(40, scenario)


def test_who_is_asked_for_does_not_wait_for_those_that_are_gone():
    gone, wanted = {peer(number) for number in range(1, 21)}, [peer(number) for number in range(21, 41)]
    took_s = []

    async def scenario(host):
        await trio.sleep(20 * PAUSE_S)
        assert host.connections() == 40
        host.slow_s = dict.fromkeys(gone, 10.0)
        host.down |= gone
        for one in (*gone, *wanted):
            host.set_connected(one, False)
        await trio.sleep(1.0)
        assert host.connections() < 20, "those that are gone hold up the others"
        began_s = trio.current_time()
        async with trio.open_nursery() as nursery:
            for one in wanted:
                nursery.start_soon(host.links.connect, one)
        took_s.append(trio.current_time() - began_s)

    play(40, scenario)
    assert took_s[0] < 2 * DIAL_S


def test_peers_that_are_down_are_reported_and_do_not_keep_the_others_waiting():
    down = {peer(number) for number in range(1, 41, 2)}
    unreachable: set[PeerId] = set()
    # Peers take turns in any order: all that are down may come before the last of the few.
    turns = (len(down) + FEW) / links.DIALS_AT_ONCE

    async def scenario(host):
        host.links.on_unreachable = unreachable.add
        await trio.sleep(turns * (1 + links.FEW_SHARE) * DIAL_S)
        assert host.connections() >= FEW
        await trio.sleep(40 * PAUSE_S)
        assert {peer for _, peer in host.dials} >= down
        assert host.connections() == 20

    play(40, scenario, down)
    assert unreachable == down


@pytest.mark.parametrize("shared", [True, False], ids=["", "each for itself"])
def test_those_who_ask_for_a_peer_that_is_away_share_an_attempt(monkeypatch, shared):
    """Many parts of a node want the same peer, again and again."""
    if not shared:
        monkeypatch.setattr(links, "ASKED_AGAIN_SHARE", 0.0)
    away, asked = peer(1), []

    async def ask(host):
        while trio.current_time() < 60.0 + start_s[0]:
            with pytest.raises(MeshUnavailable, match="down"):
                await host.links.connect(away)
            asked.append(away)
            await trio.sleep(0.1)

    start_s = []

    async def scenario(host):
        host.slow_s[away] = 0.1
        start_s.append(trio.current_time())
        async with trio.open_nursery() as nursery:
            for _ in range(10):
                nursery.start_soon(ask, host)

    host = play(1, scenario, {away})
    assert len(asked) > 400
    if shared:
        assert len(host.dials) <= 90
    else:
        assert len(host.dials) > 250


def test_who_waits_for_a_peer_has_it_as_soon_as_it_connects_itself():
    took_s = []

    async def scenario(host):
        host.slow_s[peer(1)] = 100.0
        async with trio.open_nursery() as nursery:

            async def ask():
                began_s = trio.current_time()
                await host.links.connect(peer(1))
                took_s.append(trio.current_time() - began_s)

            nursery.start_soon(ask)
            await trio.sleep(1.0)
            host.set_connected(peer(1), True)

    play(1, scenario)
    assert took_s == [pytest.approx(1.0)]


def test_a_peer_behind_nat_is_dialled_again_ever_more_rarely():
    async def scenario(host):
        host.links.bring = host.bring
        await trio.sleep(10 * DIRECT_AGAIN_S)

    times_s = [time_s for time_s, _ in play(1, scenario, {peer(1)}).dials]
    pauses_s = [later - earlier - DIAL_S for earlier, later in itertools.pairwise(times_s)]
    assert pauses_s[:5] == sorted(pauses_s[:5])
    assert len(pauses_s) > 10
    assert all(DIRECT_AGAIN_S / 2 <= pause_s <= DIRECT_AGAIN_S for pause_s in pauses_s[5:])


def test_a_peer_that_was_only_starting_is_soon_connected_directly_and_then_left_alone():
    async def scenario(host):
        host.links.bring = host.bring
        await trio.sleep(2 * DIAL_S)
        assert host.is_relayed(peer(1))
        host.down.clear()
        await trio.sleep(DIRECT_FIRST_S)
        assert not host.is_relayed(peer(1))
        await trio.sleep(3 * DIRECT_AGAIN_S)
        assert len(host.dials) == 2
        host.set_connected(peer(1), False)
        await trio.sleep(0.4)
        assert len(host.dials) == 3, "it is dialled before a neighbour is asked"

    play(1, scenario, {peer(1)})


def test_a_relayed_peer_is_dialled_as_soon_as_it_has_new_addresses():
    async def scenario(host):
        host.links.bring = host.bring
        await trio.sleep(2 * DIRECT_AGAIN_S)
        host.down.clear()
        host.links.set_peers({peer(1): ["/ip4/192.0.2.2/tcp/1"]}, host.nursery)
        await trio.sleep(2 * DIAL_S)
        assert not host.is_relayed(peer(1))

    play(1, scenario, {peer(1)})


@pytest.mark.parametrize("under_way", [True, False], ids=["the last dial is under way", "the last dial is over"])
def test_a_peer_that_came_back_is_reached_by_who_asks_from_then_on(under_way):
    """The last dial began before it listened: that it fails tells nothing."""
    took_s = []

    async def scenario(host):
        host.slow_s[peer(1)] = 1.0
        await trio.sleep(0.5 if under_way else 1.1)
        asked_s = trio.current_time()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(host.links.connect, peer(1))
            await trio.sleep(0.6 if under_way else 0.0)
            host.down.clear()
        took_s.append(trio.current_time() - asked_s)

    play(1, scenario, {peer(1)})
    assert took_s[0] < 1.0 + links.ASKED_AGAIN_MAX_S + 1.0


def test_who_asks_for_a_peer_that_is_away_is_told_after_one_attempt():
    async def scenario(host):
        await trio.sleep(1.0)
        asked_s = trio.current_time()
        with pytest.raises(MeshUnavailable, match="down"):
            await host.links.connect(peer(1))
        assert trio.current_time() - asked_s <= (links.ASKED_AGAIN_SHARE + 2) * DIAL_S

    play(1, scenario, {peer(1)})
