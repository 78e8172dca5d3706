"""Whether the committee can decide without anybody whom a node sees."""

import pytest

from tests.doubles.clocks import HandClock
from tests.unit.secrecy.placement.simulator.doubles import StaticView, identity_of, key_epoch_of
from veil.cluster.mesh.ports import Member, PeerState
from veil.model.wire.compatibility import WORK_AT_HOME
from veil.secrecy.placement.cut_off import CutOff

PATIENCE_S = 5.0


class Mesh:
    def __init__(self, peers):
        self.peer_id = peers[0]
        self.states = dict.fromkeys(peers, PeerState.ALIVE)

    def members(self):
        return [Member(peer=peer, state=state, incarnation=0) for peer, state in self.states.items()]


@pytest.fixture
def seen():
    """Four nodes, three of them the committee, of which two decide; this one is in it."""
    peers = [identity_of(number).peer_id for number in range(4)]
    mesh, clock = Mesh(peers), HandClock(1_000_000.0)
    view = StaticView(peers, key_epoch=key_epoch_of(peers[:3], 2))
    return mesh, clock, view, CutOff(mesh, view, clock, patience_s=PATIENCE_S)


def later(clock, seconds, cut_off):
    cut_off()
    clock.time_s += seconds
    return cut_off()


@pytest.mark.parametrize("state", [PeerState.SUSPECT, PeerState.DEAD])
def test_who_does_not_answer_may_decide_elsewhere(seen, state):
    mesh, clock, _, cut_off = seen
    peers = list(mesh.states)
    mesh.states[peers[3]] = mesh.states[peers[1]] = state
    assert not later(clock, PATIENCE_S, cut_off), "one of the committee is too few"
    mesh.states[peers[2]] = state
    assert not later(clock, PATIENCE_S - 1, cut_off), "a busy moment"
    assert later(clock, PATIENCE_S, cut_off)
    mesh.states[peers[1]] = PeerState.ALIVE
    assert not later(clock, PATIENCE_S, cut_off)


def test_without_a_key_epoch_anybody_may_decide(seen):
    mesh, clock, view, cut_off = seen
    view.epoch = None
    assert cut_off()
    mesh.states = {mesh.peer_id: PeerState.ALIVE}
    assert not later(clock, 1, cut_off)


@pytest.mark.parametrize(
    ("nodes", "committee", "threshold", "is_alone"),
    [(2, (0, 1), 2, True), (2, (1,), 1, False), (2, (0,), 1, False), (3, (0, 1), 2, False)],
)
def test_one_of_two_is_left_alone_only_where_both_decide_together(nodes, committee, threshold, is_alone):
    peers = [identity_of(number).peer_id for number in range(nodes)]
    mesh, clock = Mesh(peers), HandClock(1_000_000.0)
    view = StaticView(peers, key_epoch=key_epoch_of([peers[number] for number in committee], threshold))
    asked = CutOff(mesh, view, clock, patience_s=PATIENCE_S).is_left_alone
    mesh.states[peers[1]] = PeerState.SUSPECT
    assert not later(clock, PATIENCE_S - 1, asked), "a busy moment"
    assert later(clock, 1, asked) == is_alone
    mesh.states[peers[1]] = PeerState.ALIVE
    assert not later(clock, 1, asked)


def before_the_first_keys(nodes, *, least=WORK_AT_HOME.since, has_read_chain=True):
    peers = [identity_of(number).peer_id for number in range(nodes)]
    mesh, clock = Mesh(peers), HandClock(1_000_000.0)
    view = StaticView(peers, key_epoch=key_epoch_of(peers[:1], 1))
    view.epoch, view.least = None, least
    return mesh, clock, view, CutOff(mesh, view, clock, patience_s=PATIENCE_S, has_read_chain=lambda: has_read_chain)


@pytest.mark.parametrize(
    ("nodes", "silent", "is_cut_off"), [(1, 0, False), (2, 1, False), (3, 0, False), (3, 1, False), (3, 2, True)]
)
def test_before_the_first_keys_the_other_side_is_one_that_can_declare_this_node_dead(nodes, silent, is_cut_off):
    mesh, clock, _, cut_off = before_the_first_keys(nodes)
    mesh.states |= dict.fromkeys(list(mesh.states)[nodes - silent :], PeerState.SUSPECT)
    assert not later(clock, PATIENCE_S - 1, cut_off), "a busy moment"
    assert later(clock, 1, cut_off) == is_cut_off


def test_a_node_is_cut_off_while_keys_may_exist_or_the_cluster_has_no_work_at_home():
    assert before_the_first_keys(3, least=(0, 9, 0))[-1]()
    assert before_the_first_keys(3, has_read_chain=False)[-1]()
    _, _, view, cut_off = before_the_first_keys(3)
    view.active_epoch = object
    assert cut_off(), "the chain has an epoch that this node has not loaded"
