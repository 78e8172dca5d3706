"""Members admit rounds before candidates spend a pad, so overload is a queue. A failure names its seed."""

import os
import re
from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.load import LoadWorld, watch_rounds
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from veil.model.wire import compatibility
from veil.model.wire.codec import encode
from veil.model.wire.placement.admission import RoundAdmission, RoundQueue
from veil.model.wire.placement.rounds import Open
from veil.secrecy.placement.effects import Send
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.simulation

SEED = int(os.environ.get("VEIL_SIM_SEED", "0"))
SETTINGS = replace(LAN, tick_s=0.5, renew_s=10.0, reserve_s=10.0, cover_tick_s=0.0, finality="latest")
DECISIONS = 12


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


class BurstWorld(LoadWorld):
    """Far more workloads come at once than the committee decides in the time. ``slow`` has a factor for some members."""

    def __init__(self, evaluation_s, *, coordinators=8, workloads=40, slow=None, least=compatibility.ENDORSEMENTS.since, **more):
        self.opened, self.slow = set(), slow or {}
        some = {"faults": NoFaults(), "settings": SETTINGS, "least": least, "sealed": True, "hourly": True}
        super().__init__(SEED, evaluation_s=evaluation_s, arrivals=[1.0] * workloads, coordinators=coordinators, **some, **more)

    def perform(self, node, effects):
        for effect in effects:
            if isinstance(effect, Send) and b"veil/open." in effect.message.body[:20]:
                message = open_any(node.peer, encode(effect.message), CLUSTER)[0]
                self.opened |= {message.round} if isinstance(message, Open) else set()
        super().perform(node, effects)

    def after(self, delay_s, action, *arguments):
        super().after(delay_s * (self.slow.get(arguments[0].number, 1) if action == self.evaluate else 1), action, *arguments)

    def share_of_best(self, evaluation_s):
        """Runs for the time of DECISIONS, and returns the part of the best rate that was reached after the first."""
        self.run_for((DECISIONS + 1) * evaluation_s)
        decided_s = sorted(self.decided_s.values())
        if len(decided_s) < 2:
            return 0.0
        return (len(decided_s) - 1) * evaluation_s / (max(decided_s[-1], self.now - evaluation_s) - decided_s[0])

    def lately(self, evaluation_s, seconds=36):
        """Returns the part of the best rate that was reached in the last seconds."""
        return sum(at_s > self.now - seconds for at_s in self.decided_s.values()) * evaluation_s / seconds

    @property
    def refused(self):
        """Returns how many rounds have spent pads and ended without a decision."""
        return len(self.given_up_s.keys() - self.decided_s.keys())


def burst(monkeypatch, evaluation_s, coordinators=8, **more):
    watch_rounds(monkeypatch, coordinators)
    return BurstWorld(evaluation_s, coordinators=coordinators, **more)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("evaluation_s", "coordinators"), [(2.0, 4), (0.5, 8), (6.0, 8), (12.0, 8), (2.0, 1)])
def test_a_burst_is_decided_at_the_best_rate_and_no_round_is_refused(monkeypatch, evaluation_s, coordinators):
    world = burst(monkeypatch, evaluation_s, coordinators)
    assert world.share_of_best(evaluation_s) >= 0.9, f"seed {SEED}"
    assert (world.refused, world.useless, world.wasted) == (0, 0, 0), f"seed {SEED}"


@pytest.mark.long
def test_without_admission_the_same_burst_spends_pads_in_vain(monkeypatch):
    world = burst(monkeypatch, 12.0, least=compatibility.DRAWS.since)
    world.share_of_best(12.0)
    assert world.refused > 3 * DECISIONS


def answers(admitted):
    """Member 0 admits every round at once, or none."""

    def customise(node):
        if node.number == 0:
            node.core.admissions.on_queue = lambda sender, told: [
                node.core.local.send(sender, RoundAdmission(number=told.number, admitted=admitted(sender, node), before=(10**6,)))
            ]

    return customise


def is_mute(node):
    if node.number == 0:
        node.core.admissions.on_queue = lambda sender, told: []


@pytest.mark.long
@pytest.mark.parametrize(
    "lie",
    [answers(lambda *_: True), answers(lambda *_: False), answers(lambda sender, node: sender == node.peer), is_mute],
    ids=["admits all", "admits none", "admits itself", "mute"],
)
@pytest.mark.parametrize("evaluation_s", [2.0, 12.0])
def test_a_member_that_lies_about_the_order_changes_nothing(monkeypatch, lie, evaluation_s):
    world = burst(monkeypatch, evaluation_s, customise=lie)
    assert world.share_of_best(evaluation_s) >= 0.9, f"seed {SEED}"
    assert world.refused == 0, f"seed {SEED}"
    assert len({shard_of(of) % 8 for of in world.placed_s}) == 8, f"seed {SEED}: each coordinator had a turn"


@pytest.mark.long
def test_a_slow_member_sets_the_pace_and_stops_nothing(monkeypatch):
    world = burst(monkeypatch, 2.0, slow={1: 5})
    assert world.share_of_best(10.0) >= 0.9, f"seed {SEED}"
    assert world.refused == 0, f"seed {SEED}"


def never_answers(node):
    if node.number == 1:
        node.core.member.on_release_request = node.core.relays.on_passed = lambda *arguments: []
        node.core.admissions.on_queue = lambda sender, told: []


@pytest.mark.long
@pytest.mark.parametrize("evaluation_s", [2.0, 4.0, 12.0])
def test_rounds_wait_out_a_silent_member_side_by_side(monkeypatch, evaluation_s):
    world = burst(monkeypatch, evaluation_s, workloads=70, customise=never_answers)
    world.run_for(130)
    assert world.lately(evaluation_s, 90) >= 0.9, f"seed {SEED}"
    assert world.refused == 0, f"seed {SEED}"


@pytest.mark.long
def test_a_coordinator_that_states_rounds_that_it_does_not_have_stops_nobody(monkeypatch):
    world = burst(monkeypatch, 2.0, workloads=60)
    liar = world.nodes[7]
    liar.core.coordinator.queue.report = lambda *arguments: []

    def lie(number):
        told = RoundQueue(number=number, rounds=tuple(b"%016d" % (8 * (number // 20) + one) for one in range(8)), waiting=9)
        world.perform(liar, [liar.core.local.send(peer, told) for peer in world.peers[:3]])
        world.after(1.0, lie, number + 1)

    lie(1)
    world.run_for(60)
    assert world.lately(2.0) >= 0.8, f"seed {SEED}"


def states_rounds_in_turn(step):
    """Each speaks only once the members have forgotten it."""
    return {step // 24 % 2: {"rounds": (b"%016d" % step,), "waiting": 0}} if step % 24 == 0 else {}


def holds_its_turns(step):
    return {liar: {"rounds": (b"%015d%d" % (step // 30, liar),), "waiting": 1} for liar in range(2)}


@pytest.mark.long
@pytest.mark.parametrize("lie", [states_rounds_in_turn, holds_its_turns], ids=lambda lie: lie.__name__)
def test_an_organisation_with_several_coordinators_stops_nobody(monkeypatch, lie):
    world = burst(monkeypatch, 2.0, workloads=60)
    liars, peers = world.nodes[6:8], world.peers[6:8]
    for node in world.nodes:
        node.view.node_rows = [replace(row, origin="liar") if row.peer in peers else row for row in node.view.node_rows]
    for liar in liars:
        liar.core.coordinator.queue.report = lambda *arguments: []

    def speak(step):
        for number, fields in lie(step).items():
            told = RoundQueue(number=step, **fields)
            world.perform(liars[number], [liars[number].core.local.send(peer, told) for peer in world.peers[:3]])
        world.after(0.5, speak, step + 1)

    speak(0)
    world.run_for(80)
    assert world.lately(2.0) >= 0.8, f"seed {SEED}"


def test_an_admission_that_is_handed_back_was_a_turn(monkeypatch):
    world = burst(monkeypatch, 2.0)
    admissions, (first, second, honest) = world.nodes[0].core.admissions, sorted(world.peers[1:4])
    for number, (peer, waiting) in enumerate([(first, 1), (second, 1), (honest, 1), (first, 0), (first, 1), (second, 0)]):
        sent = admissions.on_queue(peer, RoundQueue(number=number, rounds=(), waiting=waiting))
    assert [one.peer for one in sent] == [honest]


@pytest.mark.long(in_ci=True)
def test_a_waiting_replica_says_how_many_workloads_are_ahead(monkeypatch):
    world = burst(monkeypatch, 13.0, coordinators=4, workloads=9)
    world.run_for(12)
    said = [status.message for status, _ in world.nodes[0].reports.shown.values()]
    ahead = [int(found[1]) for message in said if (found := re.search(r"committee: (\d+) workloads? (is|are) ahead", message))]
    assert sorted(ahead) == list(range(1, 8)), said
