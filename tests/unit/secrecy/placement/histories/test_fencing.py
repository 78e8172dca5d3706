"""No replica runs twice for longer than is promised, whatever can be reached; no accident of the whole cluster ends what runs.

Whole clusters in virtual time. A failure names its seed.
"""

from dataclasses import replace
from pathlib import Path
from random import Random as Dice

import pytest

from tests.unit.secrecy.placement.histories.accidents import (
    LEASE_S,
    PROMISE_S,
    all_processes_restart,
    nothing_is_reached,
    settled,
    the_chain_is_away,
    the_committee_is_away,
)
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, NODE, SETTINGS, seeds
from veil.base.types import ReplicaKey
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body
from veil.secrecy.placement.settings import DEV, LAN, PRESETS, SILENT_LEASES
from veil.secrecy.placement.winner.fencing import FENCE_LEASES, ChainFreshness, Tenure, is_fenced

pytestmark = pytest.mark.simulation


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


# a machine that comes back


def starts_what_it_held(node):
    """As if a binding in the journal were leave to run it."""
    node.core.holdings.permit = lambda key: "start"


def power_cut_and_back_alone(customise=None):
    """25 replicas, a machine without power until others run all of them; it comes back and reaches the chain alone."""
    world, lost = settled(replicas=(10, 8, 7), customise=customise)
    world.power_off(lost)
    world.until(world.all_run_once, 60)
    world.split([lost])
    world.start(lost)
    world.pass_s(4 * LEASE_S)
    return world, lost


@pytest.mark.long
def test_a_machine_that_comes_back_alone_starts_nothing_that_others_have_taken_over():
    world, lost = power_cut_and_back_alone()
    assert not world.runs[lost]
    world.split()
    world.pass_s(10)
    assert world.all_run_once()
    assert not world.twins


@pytest.mark.long
def test_one_that_starts_what_it_held_is_found_out():
    world, _ = power_cut_and_back_alone(starts_what_it_held)
    assert len(world.twins) > 5
    assert max(world.twins.values()) > PROMISE_S


@pytest.mark.long(in_ci=True)
def test_after_a_short_power_cut_a_coordinator_s_word_comes_at_once_and_no_round_is_needed():
    world, lost = settled()
    held, rounds = set(world.runs[lost]), len(world.watch.evaluated)
    world.power_off(lost)
    world.pass_s(3)
    world.start(lost)
    assert world.until(world.all_run_once, 10) <= 3
    assert world.runs[lost] == held
    assert len(world.watch.evaluated) == rounds


@pytest.mark.long(in_ci=True)
def test_after_a_power_cut_of_all_everything_comes_back_where_it_was():
    world, _ = settled()
    before, rounds = {number: set(keys) for number, keys in world.runs.items()}, len(world.watch.evaluated)
    for number in before:
        world.power_off(number)
    world.pass_s(30)
    for number in before:
        world.start(number)
    assert world.until(world.all_run_once, 60) <= 5, "the log has nothing new, so nobody has to listen for a lease"
    assert (world.runs, len(world.watch.evaluated)) == (before, rounds)


def test_a_single_node_comes_back_by_itself():
    world, _ = settled(nodes=1, committee=1, threshold=1)
    world.power_off(0)
    world.pass_s(30)
    world.start(0)
    assert world.until(world.all_run_once, 10) <= 3


# a machine that is cut off


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("chain", [True, False], ids=["reads the chain", "reaches nothing"])
@pytest.mark.parametrize("restarted", [False, True])
def test_a_node_that_is_cut_off_ends_what_others_may_run(chain, restarted):
    world, lost = settled()
    world.split([lost])
    if not chain:
        world.chain_cut.add(lost)
    if restarted:
        world.stop(lost)
        world.pass_s(1)
        world.start(lost)
    world.pass_s(6 * LEASE_S)
    assert not world.runs[lost]
    assert world.all_run_once()
    assert 0 < max(world.twins.values()) <= PROMISE_S
    world.split()
    world.chain_cut.clear()
    world.pass_s(10)
    assert world.all_run_once()


@pytest.mark.long(in_ci=True)
def test_what_nobody_has_room_for_runs_on():
    world, lost = settled(replicas=(4, 4), capacity=replace(NODE, cpu_milli=1000))
    held = set(world.runs[lost])
    assert len(held) == 2, "every node is full"
    world.split([lost])
    world.pass_s(10 * LEASE_S)
    assert world.runs[lost] == held
    assert world.ended == []


@pytest.mark.long(in_ci=True)
def test_the_side_that_can_decide_goes_on_and_the_other_yields():
    world, _ = settled(nodes=5, committee=3, replicas=(5, 5))
    world.split([3, 4])
    world.pass_s(8 * LEASE_S)
    assert world.all_run_once()
    assert not any(world.runs[number] for number in (3, 4))
    assert max(world.twins.values()) <= PROMISE_S


def never_ends(node):
    """Runs on whatever it does not know."""
    permit = node.core.holdings.permit
    node.core.holdings.permit = lambda key: "go on" if permit(key) == "end" else permit(key)


@pytest.mark.long(in_ci=True)
def test_one_that_never_ends_anything_is_found_out():
    world, lost = settled(customise=never_ends)
    world.split([lost])
    world.pass_s(6 * LEASE_S)
    assert max(world.twins.values()) > PROMISE_S


@pytest.mark.long(in_ci=True)
def test_a_workload_may_ask_to_run_on():
    world, lost = settled()
    for binding in world.nodes[lost].core.holdings.bindings():
        template = encode(Body(spec={"template": {"fencing": "none"}}))
        world.nodes[lost].journal.bindings.put(replace(binding, template=template))
    held = set(world.runs[lost])
    world.split([lost])
    world.power_off(lost)
    world.start(lost)
    world.pass_s(6 * LEASE_S)
    assert world.runs[lost] == held


# what a home node hears

HOME = 0
"""The simulator's home node of every workload."""


def home_that_was_away(customise=None):
    """Its cable is out while a workload is scaled down; what it shows of that workload a few renewals after it is back."""
    world, _ = settled(replicas=(6,), customise=customise)
    (workload,) = world.workloads
    world.split([HOME])
    world.scale(workload, 1)
    world.pass_s(LEASE_S / 2)
    world.split()
    world.pass_s(3 * SETTINGS.renew_s)
    return {key.replica for key in map(ReplicaKey._make, world.nodes[HOME].reports.shown)}, world


def says_it_once(node):
    node.core.renewals._repeat_ends = lambda now: []


@pytest.mark.long(in_ci=True)
def test_an_end_is_said_until_the_home_node_has_heard_it():
    shown, world = home_that_was_away()
    assert shown == {0}
    assert all(not node.core.renewals._ends for node in world.nodes), "nobody repeats what was heard"
    shown, _ = home_that_was_away(says_it_once)
    assert len(shown) > 1


@pytest.mark.long(in_ci=True)
def test_an_end_that_nobody_hears_is_not_said_for_ever():
    world, _ = settled(replicas=(6,))
    world.stop(HOME)
    world.scale(world.workloads[0], 1)
    world.pass_s((SILENT_LEASES + 1) * LEASE_S)
    assert all(not node.core.renewals._ends for node in world.nodes if node.core is not None)


# accidents of the whole cluster


def a_coordinator_goes_and_others_place_new_workloads(world):
    world.stop(0)
    for index in range(24):
        world.apply(f"new-{index}", 1)
        world.pass_s(2)
    world.start(0)
    world.pass_s(2 * LEASE_S)


def all_lose_what_they_read(world):
    """As an update does that brings another ``store.db``: the whole log comes anew, and the keys take their time."""
    for number in range(4):
        world.stop(number)
    world.deaf_until_s = world.now + 1.25 * LEASE_S
    for number in range(4):
        world.start(number)
        world.chain_cut.add(number)
    blocks, world.chain.blocks = world.chain.blocks, [[]]
    world.pass_s(2)
    world.chain.blocks = blocks
    world.chain_cut.clear()


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    "accident",
    [
        nothing_is_reached,
        the_chain_is_away,
        the_committee_is_away,
        all_processes_restart,
        all_lose_what_they_read,
        a_coordinator_goes_and_others_place_new_workloads,
    ],
)
def test_accidents_of_the_whole_cluster_end_nothing(accident):
    world, _ = settled()
    accident(world)
    world.pass_s(8 * LEASE_S)
    assert world.ended == []


# storms


@pytest.mark.long
def test_storms_of_cuts():
    """Power, processes, ways between nodes and to the chain: whatever goes, nothing runs twice for longer than is promised."""
    for seed in seeds(max(4, HISTORIES // 10)):
        storm(seed)


def storm(seed):
    world, _ = settled(seed, nodes=5, committee=3)
    dice = Dice(seed)
    for _ in range(6):
        one, other = dice.sample(range(5), 2)
        fault = dice.choice(["power", "process", "alone", "halves", "chain", "both"])
        if fault == "power":
            world.power_off(one)
        if fault == "process":  # it has to run to end anything: it comes back in a second
            world.split()
            world.stop(one)
            world.pass_s(1)
            world.start(one)
        if fault in ("alone", "both"):
            world.split([one])
        if fault == "halves":
            world.split([one, other])
        if fault in ("chain", "both"):
            world.chain_cut.add(one)
        world.pass_s(dice.choice([1, LEASE_S, 5 * LEASE_S]))
        if dice.random() < 0.7:
            world.split()
        world.start(one)
        world.pass_s(dice.choice([1, 2 * LEASE_S]))
        world.chain_cut.clear()
    world.split()
    world.until(world.all_run_once, 20 * LEASE_S)
    assert max(world.twins.values(), default=0) <= PROMISE_S, f"seed {seed}: {world.twins}"
    assert not [end for end in world.ended if not end.excused], f"seed {seed}: ended, and nobody can have taken it over"


# one replica


def test_a_word_clears_what_was_appended_before_it():
    tenure = Tenure(fenced=True, cleared=0, alone_s=100.0)
    assert tenure.permit == "go on"
    tenure.update(1, 115.0, 115.0, 10.0)
    assert tenure.permit == "go on"
    tenure.confirm(1, 114.0, 10.0)
    assert tenure.permit == "start"
    tenure.update(1, 200.0, 200.0, 10.0)
    tenure.update(1, 219.0, 200.0, 10.0)
    assert tenure.permit == "start", "until then the log had nothing new"
    tenure.update(1, 220.0, 200.0, 10.0)
    assert tenure.permit == "end"
    tenure.confirm(1, 220.0, 10.0)
    assert tenure.permit == "start"


def test_the_first_blocks_after_a_gap_are_old_ones():
    sight = ChainFreshness(0.0, gap_s=10.0, settle_s=2.0)
    sight.update(1, 1.0)
    assert sight.read_s < 0
    sight.update(2, 3.0)
    assert sight.read_s == 3.0
    sight.update(3, 60.0)
    assert sight.read_s < 0
    sight.update(4, 62.0)
    assert sight.read_s == 62.0


def test_the_page_says_how_long():
    page = (Path(__file__).parents[5] / "docs" / "concepts" / "placement.md").read_text()
    for names, settings in ((("dev",), DEV), (("lan", "wan"), LAN)):
        row = [", ".join(f"`{name}`" for name in names), f"{settings.lease_s:g} s", f"{FENCE_LEASES * settings.lease_s:g} s"]
        assert f"| {' | '.join(row)} |" in page
    assert PRESETS == {"dev": DEV, "lan": LAN, "wan": LAN}


@pytest.mark.parametrize(
    ("template", "fenced"),
    [
        (encode(Body(spec={"template": {"containers": []}})), True),
        (encode(Body(spec={"template": {"fencing": "lease"}})), True),
        (encode(Body(spec={"template": {"fencing": "none"}})), False),
        (b"garbage", True),
    ],
)
def test_only_a_workload_that_says_so_is_not_fenced(template, fenced):
    assert is_fenced(template) is fenced
