"""Small members are watched at little cost, and neither their absence nor their word changes what others conclude."""

from collections import Counter

import pytest

from bench.mesh.sim import Network
from veil.base.types import PeerId
from veil.cluster.mesh.messages import Statement, SwimFrame
from veil.cluster.mesh.ports import PeerState
from veil.cluster.mesh.swim.preset import WAN
from veil.cluster.mesh.swim.swim import Effect, SendFrame


class CountingNetwork(Network):
    """Has three founders first, and counts the pings that each member gets. With ``are_small`` the others are small members."""

    def __init__(self, others: int, *, are_small: bool = True) -> None:
        self.pings = Counter[PeerId]()
        super().__init__(3 + others, settled=True)
        for peer, swim in self.swims.items():
            self.carry_out(peer, swim.allow(self.peers, self.now_s, small=self.peers[3:] if are_small else ()))
        self.run(5)

    def carry_out(self, peer: PeerId, effects: list[Effect]) -> None:
        self.pings.update(effect.peer for effect in effects if isinstance(effect, SendFrame) and effect.frame.kind == "ping")
        super().carry_out(peer, effects)


@pytest.mark.parametrize("are_small", [True, False])
def test_two_founders_find_the_third_dead_while_small_members_are_away(are_small: bool) -> None:
    network = CountingNetwork(2, are_small=are_small)
    network.down.update(network.peers[2:])
    assert network.run(40, until=lambda: network.states(network.peers[2]) == {PeerState.DEAD}) is are_small


@pytest.mark.parametrize("are_small", [True, False])
def test_a_small_member_makes_no_other_look_suspect(are_small: bool) -> None:
    network = CountingNetwork(1, are_small=are_small)
    observer, accused, _, accuser = network.peers
    incarnation = network.swims[accused].members()[0].incarnation
    accusation = network.signatories[3].sign(Statement(kind="suspect", peer=accused, incarnation=incarnation))
    network.swims[observer].receive(accuser, SwimFrame(kind="gossip", claims=(accusation,)), network.now_s)
    assert network.seen(observer, accused) is (PeerState.ALIVE if are_small else PeerState.SUSPECT)


def test_a_small_member_without_its_line_suspects_the_others_and_is_found_dead() -> None:
    """Its fencing depends on the first, and the placement of its replicas elsewhere on the second."""
    network = CountingNetwork(1)
    *founders, small = network.peers
    for peer in founders:
        network.carry_out(peer, network.swims[peer].disconnected(small, network.now_s))
        network.carry_out(small, network.swims[small].disconnected(peer, network.now_s))
    network.run(60)
    assert network.states(small) == {PeerState.DEAD}
    assert {network.seen(small, peer) for peer in founders} == {PeerState.SUSPECT}


@pytest.mark.parametrize("count", [1, 6])
def test_all_others_together_probe_a_small_member_as_seldom_as_on_a_wan(count: int) -> None:
    network, duration_s = CountingNetwork(count), 300
    network.pings.clear()
    network.run(duration_s)
    for peer in network.peers[3:]:
        assert network.pings[peer] == pytest.approx(duration_s / WAN.probe_interval_s, rel=0.25)
    assert min(network.pings[peer] for peer in network.peers[:3]) >= duration_s - 5
