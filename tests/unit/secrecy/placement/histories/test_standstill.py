"""Three founders with a state channel on standby place replicas while their chain stands, and append them afterwards."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.histories.accidents import BIG
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.fencing import FencedWorld
from tests.unit.secrecy.placement.simulator.nodes import FIRST_SEED, HISTORIES, Broken, seeds
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.types import ReplicaKey
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.placement.rounds import Bound, Countersigned
from veil.secrecy.placement import reasons
from veil.secrecy.placement.rules.ranking import Ranking, shard_of
from veil.secrecy.placement.rules.standby import SETTLE_LEASES
from veil.secrecy.placement.settings import LAN
from veil.secrecy.placement.winner.fencing import FENCE_LEASES
from veil.secrecy.placement.winner.renewals import bound_of

pytestmark = pytest.mark.simulation

FOUNDED = {"standby": True, "least": ENDORSEMENTS.since, "sealed": True, "hourly": True, "confidential": True}
SETTINGS = replace(LAN, tick_s=1.0, cover_tick_s=0.0, finality="latest")
NOTICED_S = 15.0
MOVED_S = 60.0
DAY_S = 86_400


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def founded(seed=FIRST_SEED, **more):
    """Returns a cluster on an ordinary day, with replicas on each node."""
    world = FencedWorld(seed, nodes=3, replicas=(3, 3), policy="Spread", capacity=BIG, settings=SETTINGS, **(FOUNDED | more))
    world.pass_s(SETTLE_LEASES * SETTINGS.lease_s + 1)
    assert world.all_run_once()
    assert all(world.runs.values())
    return world


def switch_off(world, number):
    """Returns once the others run all replicas."""
    world.power_off(number)
    world.stand(noticed_s=NOTICED_S)
    world.until(world.all_run_once, MOVED_S)


def switch_on(world, number):
    """Returns once the log has all replicas, none of which may have moved or run twice."""
    before = world.running()
    world.start(number)
    world.stand(False)
    world.until(lambda: proofs(world) == {Bound}, SETTLE_LEASES * SETTINGS.lease_s)
    world.pass_s(SETTINGS.lease_s)
    assert (world.running(), world.ended, dict(world.twins)) == (before, [], {})


def proofs(world):
    return {type(bound_of(binding.bound)) for node in world.nodes for binding in node.journal.bindings.all() if binding.bound}


def scale(world, workload, replicas, within_s=20):
    world.scale(workload, replicas)
    for node in world.nodes:
        world.read(node, node.life)
    world.until(lambda: world.all_run_once() and len(world.running()) == len(world.keys), within_s)


def decisions(world):
    return len(world.watch.evaluated)


def test_while_blocks_come_nothing_is_signed():
    world = founded()
    assert proofs(world) == {Bound}
    assert not any(node.journal.signed.leaves or node.core.local.standby.log_may_lack() for node in world.nodes)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("number", range(3))
def test_the_replicas_of_any_founder_move_within_a_minute_and_are_appended_on_its_return(number):
    for seed in seeds(HISTORIES // 12):
        world = founded(seed)
        switch_off(world, number)
        assert Countersigned in proofs(world)
        world.apply("meanwhile", 2)
        world.until(world.all_run_once, 10)
        switch_on(world, number)


@pytest.mark.long(in_ci=True)
def test_a_founder_that_is_cut_off_ends_what_the_others_run():
    world = founded()
    world.split([2])
    world.stand(noticed_s=NOTICED_S)
    world.until(lambda: not world.runs[2] and world.all_run_once(), (FENCE_LEASES + 1) * SETTINGS.lease_s + 5)
    world.split()
    world.pass_s(SETTINGS.renew_s)
    assert not world.nodes[2].core.coordinator.shards.acting(), "it has yet to learn what the others wrote"
    world.ended.clear()
    world.twins.clear()
    switch_on(world, 2)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("restarts", [False, True])
def test_a_replica_comes_and_goes_although_no_term_ends(restarts):
    world = founded()
    switch_off(world, 2)
    for _ in range(2):
        scale(world, world.workloads[0], 5, within_s=2 * MOVED_S if restarts else 20)
        scale(world, world.workloads[0], 3)
        for number in (0, 1) if restarts else ():
            world.stop(number)
            world.start(number)


@pytest.mark.long(in_ci=True)
def test_a_leaf_whose_append_was_caught_by_the_standstill_is_signed_without_another_decision():
    world = founded()
    world.stands = True
    world.apply("caught", 1)
    world.until(lambda: world.chain.pending, 10)
    before = decisions(world)
    world.stand(noticed_s=10)
    world.until(world.all_run_once, 20)
    assert decisions(world) == before
    switch_on(world, 2)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("is_live", [True, False])
def test_a_holder_that_hears_no_node_goes_on_while_its_idle_chain_could_make_a_block(is_live):
    world = founded()
    world.nodes[0].core.local.chain_is_live = lambda: is_live
    world.block_s = 600
    world.stop(1)
    world.stop(2)
    world.pass_s((FENCE_LEASES + 2) * SETTINGS.lease_s)
    assert bool(world.runs[0]) is is_live


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("says_so", [True, False])
def test_a_founder_without_its_chain_keeps_its_replicas_and_hinders_no_other_if_it_stands_aside(says_so):
    world = founded()
    hindered, kept, read = world.nodes[2], set(world.runs[2]), world.read
    hindered.view.objects = dict(hindered.view.objects)
    world.read = lambda node, *more: None if node is hindered else read(node, *more)
    hindered.core.local.standby._chain_stands = lambda: False
    for node in world.nodes:
        node.stands_aside = lambda peer: says_so and peer == world.peers[2]
    world.stand(noticed_s=NOTICED_S)
    for number in range(6):
        world.apply(f"new-{number}", 1)
    world.pass_s(MOVED_S)
    assert world.all_run_once() is says_so
    world.pass_s((FENCE_LEASES + 1) * SETTINGS.lease_s)
    assert (set(world.runs[2]), world.ended, dict(world.twins)) == (kept, [], {})


def let_stand_aside(world):
    """Returns the set of the peers that stand aside, which begins empty."""
    aside = set()
    for node in world.nodes:
        node.stands_aside = aside.__contains__
    return aside


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("aside_s", [10, MOVED_S])
def test_an_append_that_a_founder_could_not_send_before_it_stood_aside_ends_no_replica(aside_s, caplog):
    caplog.set_level("INFO")
    world = founded()
    hindered, append, aside = world.nodes[2], world.append, let_stand_aside(world)
    world.append = lambda node, effect: None if node is hindered else append(node, effect)
    world.notice = lambda node: setattr(node, "sees_standstill", world.stands and node is not hindered)
    world.stand(noticed_s=0)
    for number in range(6):
        world.apply(f"new-{number}", 1)
    world.pass_s(4)
    assert hindered.core.coordinator._pending.replicas()
    aside.add(hindered.peer)
    world.pass_s(aside_s)
    assert world.all_run_once() or aside_s < MOVED_S
    world.append = append
    aside.clear()
    world.stand(False)
    world.until(world.all_run_once, MOVED_S)
    assert reasons.SUPERSEDED not in caplog.text


@pytest.mark.long(in_ci=True)
def test_a_coordinator_that_acts_again_lets_a_replica_run_that_it_had_retired_and_another_has_placed():
    world = founded()
    aside, workload = let_stand_aside(world), world.workloads[0]
    key = ReplicaKey(workload.id, 1, 2)
    (first,) = (node for node in world.nodes if node.core.coordinator.shards.is_acting(shard_of(workload.id)))
    scale(world, workload, 2)
    assert first.core.coordinator.leases.is_retired(key)
    wanted = world.wanted
    world.wanted = lambda node: [] if node is first else wanted(node)  # its Instances come back only with the renewals
    aside.add(first.peer)
    scale(world, workload, 3, within_s=MOVED_S)
    world.pass_s(SETTINGS.lease_s)
    before = world.running()
    aside.clear()
    for _ in range(int(SETTINGS.lease_s)):
        world.pass_s(1)
        assert world.running() == before


def ranks_only_the_founder(node):
    """The term began before the others joined."""
    node.view.members = (node.world.peers[0],)


@pytest.mark.long(in_ci=True)
def test_reserves_stand_in_where_the_first_ranks_are_of_one_organisation(monkeypatch):
    world = founded(customise=ranks_only_the_founder)
    switch_off(world, 0)
    switch_on(world, 0)
    monkeypatch.setattr(Ranking, "_reserves", lambda *arguments: ())
    with pytest.raises(Broken, match="not within"):
        switch_off(founded(customise=ranks_only_the_founder), 0)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("standby", "together", "why"), [(False, False, "no state channel"), (True, True, "start together")])
def test_what_needs_a_block_says_so_and_costs_no_decision(standby, together, why):
    world = founded(standby=standby)
    world.stand(noticed_s=0)
    world.pass_s(2)
    before = decisions(world)
    world.apply("waiting", 2, together=together)
    world.pass_s(MOVED_S)
    shown = [node.reports.shown[world.keys[-1]][0] for node in world.nodes if world.keys[-1] in node.reports.shown]
    assert {(status.reason, why in status.message) for status in shown} == {(reasons.CHAIN_STANDS, True)}
    assert decisions(world) == before
    world.stand(False)
    world.until(world.all_run_once, 20)


@pytest.mark.long(in_ci=True)
def test_a_node_without_the_ledgers_ends_no_replica_of_a_workload_that_it_does_not_know():
    def loses_replicas(*, knows_it_is_behind):
        def returns_behind(node):
            node.view.objects = known
            node.core.local.has_ledgers = lambda: not knows_it_is_behind

        world = founded()
        known, world.break_it = dict(world.nodes[2].view.objects), returns_behind
        switch_off(world, 2)
        for number in range(8):
            world.apply(f"new-{number}", 1)
        world.until(world.all_run_once, 30)
        world.start(2)
        world.pass_s(15)
        return not world.all_run_once()

    assert not loses_replicas(knows_it_is_behind=True)
    assert loses_replicas(knows_it_is_behind=False)


@pytest.mark.long(in_ci=True)
def test_never_two_live_bindings_while_the_chain_stops_and_goes_in_a_hostile_world():
    for seed in seeds(HISTORIES // 6):
        world, at_s = World(seed, quiet_at=70, **FOUNDED), 0.0
        for turn in range(world.side_dice.choice([5, 6])):
            world.after(at_s, world.stand, turn % 2 == 0)
            at_s += world.side_dice.choice([1, 4, 12, 28])
        world.run(until_s=300)


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_three_days_and_two_thousand_changes_without_a_founder(monkeypatch):
    """The wall clock skips the idle time between two changes."""
    world, changes, skipped_s = founded(), 2000, 0.0
    monkeypatch.setattr(type(world.clock), "now_s", lambda clock: clock.time_s + skipped_s)
    switch_off(world, 0)
    for _ in range(changes):
        workload = world.dice.choice(world.workloads)
        scale(world, workload, world.dice.choice(sorted({1, 2, 3, 4} - {workload.replicas})))
        skipped_s += 3 * DAY_S / changes
    for workload in world.workloads:  # the founder's old replicas beyond the count would be the controller's to remove
        scale(world, workload, 4)
    switch_on(world, 0)
