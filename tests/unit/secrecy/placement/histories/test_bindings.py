"""Clusters with a state channel, whole and in virtual time: what two coordinators sign runs before the chain knows of it.

The observer is that of all other histories: a replica has one live binding. A failure names its seed.
"""

from collections import Counter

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
from tests.unit.secrecy.placement.histories.twins import (
    QUICK,
    SEALED_STEPS,
    TWIN_HISTORIES,
    all_ranks_act,
    announces_nothing,
    asks_for,
    caught,
)
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SETTINGS, NoFaults, seeds
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.wire.placement.marks import MarkCountersign
from veil.model.wire.placement.rounds import Accept, Bound, Countersign, Countersignature, Countersigned
from veil.secrecy.placement.log import bindings
from veil.secrecy.placement.settings import LAN
from veil.secrecy.placement.winner.renewals import bound_of

pytestmark = pytest.mark.simulation

SLOW = {"block_s": 12.0, "settings": LAN}
"""Ethereum's blocks, and the times of a cluster on separate machines."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def with_channel(node):
    node.view.channel = True


def pass_s(world, seconds):
    """Let time go by, settled or not."""
    world.run(until_s=world.now - world.began + seconds, settled_s=float("inf"), must_settle=False)


def how_bound(world):
    """How many bindings there are of each kind."""
    held = [binding for node in world.nodes for binding in node.journal.bindings.all() if binding.state == "bound"]
    return Counter(type(bound_of(binding.bound)) for binding in held)


@pytest.mark.long(in_ci=True)
def test_on_slow_blocks_everything_runs_before_one_comes():
    for seed in seeds(6):
        world = World(seed, customise=with_channel, faults=NoFaults(), quiet_at=0, **SLOW)
        pass_s(world, 3)
        assert world.all_settled(), (seed, world.describe())
        assert not world.chain.rows(world.chain.number), "and nothing is in the log"
        assert set(how_bound(world)) == {Countersigned}


@pytest.mark.long(in_ci=True)
def test_what_a_lost_node_ran_does_not_wait_for_a_block_either():
    """Also in the term in which it was placed there."""
    for seed in seeds(3):
        world = World(seed, customise=with_channel, faults=NoFaults(), quiet_at=0, settings=LAN, block_s=60.0)
        pass_s(world, 3)
        lost = max(world.nodes, key=lambda node: len(node.live()))
        world.kill(lost, float("inf"))
        pass_s(world, LAN.lease_s + LAN.renew_s + 5)
        assert all(len(world.holders(key)) == 1 for key in world.keys), (seed, world.describe())


@pytest.mark.long(in_ci=True)
def test_never_two_live_bindings_in_a_hostile_world():
    for seed in seeds(HISTORIES // 10):
        World(seed, customise=with_channel).run()
        World(seed, customise=with_channel, quiet_at=60, **SLOW).run(until_s=400)


@pytest.mark.long(in_ci=True)
def test_drained_and_confidential_workloads_in_a_hostile_world():
    for seed in seeds(HISTORIES // 15):
        World(seed, customise=with_channel, confidential=True, drained=2).run()


def nobody_signs(node):
    with_channel(node)
    node.core.countersigner.on_countersign = lambda sender, request: []


def test_where_no_other_coordinator_signs_the_append_is_the_way_out():
    for seed in seeds(HISTORIES // 15):
        world = World(seed, customise=nobody_signs)
        world.run()
        assert set(how_bound(world)) == {Bound}


def some_sign(node):
    """Three coordinators at once, and most of the time none of the others answers: signatures and appends race."""
    with_channel(node)
    all_ranks_act(node)
    sign, dice = node.core.countersigner.on_countersign, node.world.dice
    node.core.countersigner.on_countersign = lambda sender, request: sign(sender, request) if dice.random() < 0.4 else []


@pytest.mark.long(in_ci=True)
def test_signatures_and_appends_for_one_replica_are_held_apart():
    for seed in seeds(HISTORIES // 10):
        World(seed, customise=some_sign, evaluation_s=QUICK).run(until_s=200)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    "step", [Accept, Countersign, MarkCountersign, Countersignature, Countersigned], ids=lambda step: step.__name__
)
def test_a_stand_in_goes_on_wherever_somebody_died_for_good(step):
    for seed in seeds(max(2, HISTORIES // 20)):
        how = {"falls": asks_for(step), "sealed": SEALED_STEPS.get(step), "faults": NoFaults(lag_s=1.0)}
        world = World(seed, customise=with_channel, nodes=5, committee=4, **how)
        world.run(until_s=200)
        assert world.falls is None, seed


# the log


@pytest.mark.long
def test_what_was_signed_is_appended_together_when_half_of_its_time_is_over(monkeypatch):
    monkeypatch.setattr(bindings, "SIGNED_TERMS", 2)
    for seed in seeds(2):
        world = World(seed, customise=with_channel, faults=NoFaults(), quiet_at=0, replicas=(3, 2, 2, 1), block_s=0.1)
        pass_s(world, 32)
        appended = world.chain.rows(10**9)
        assert len(appended) <= len({(row.shard, row.term) for row in appended}), "one append for a shard in a term"
        assert sum(row.count for row in appended) == len(world.keys)
        assert set(how_bound(world)) == {Bound}


@pytest.mark.long(in_ci=True)
def test_a_cluster_that_gives_its_channel_up_appends_everything_and_stops_nothing():
    for seed in seeds(4):
        world = World(seed, customise=with_channel, faults=NoFaults(), quiet_at=0)
        pass_s(world, 5)
        before = {node.number: node.live() for node in world.nodes}
        for node in world.nodes:
            node.view.channel = False
        pass_s(world, 10)
        assert set(how_bound(world)) == {Bound}
        assert before == {node.number: node.live() for node in world.nodes}


# nodes that are cut off

APPENDED_S = 3.0
"""Until everybody reads that a replica was given to another node: its first renewal, and two blocks."""


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("chain", [True, False], ids=["reads the chain", "reaches nothing"])
def test_a_node_that_is_cut_off_ends_what_others_may_run(chain):
    world, lost = settled(customise=with_channel)
    assert set(how_bound(world)) == {Countersigned}
    world.split([lost])
    if not chain:
        world.chain_cut.add(lost)
    world.pass_s(6 * LEASE_S)
    assert not world.runs[lost]
    assert world.all_run_once()
    assert 0 < max(world.twins.values()) <= PROMISE_S + APPENDED_S


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("accident", [nothing_is_reached, the_chain_is_away, the_committee_is_away, all_processes_restart])
def test_accidents_of_the_whole_cluster_end_nothing(accident):
    world, _ = settled(customise=with_channel)
    accident(world)
    world.pass_s(8 * LEASE_S)
    assert world.ended == []


def forgets_who_fell_silent(node):
    """Leaves the second holder of a replica to the next append, like any other."""
    with_channel(node)
    overdue = node.core.coordinator._binder._unappended.overdue_shards
    node.core.coordinator._binder._unappended.overdue_shards = lambda: node.core.leases.given_up.clear() or overdue()


@pytest.mark.long(in_ci=True)
def test_a_second_holder_that_is_not_appended_at_once_is_found_out():
    world, lost = settled(customise=forgets_who_fell_silent)
    world.split([lost])
    world.pass_s(6 * LEASE_S)
    assert world.runs[lost], "the log does not say that others have its replicas"


# broken twins


def signs_anything(node):
    """Forgets what it has signed."""
    with_channel(node)
    all_ranks_act(node)
    node.journal.signed.sign = lambda term, leaves, **others: True


def takes_silence_of_the_log(node):
    """Takes a log without others' appends for the word that nobody holds anything."""
    announces_nothing(node)
    with_channel(node)
    shards = node.core.coordinator.shards
    may_place = shards.may_place

    def trusting(shard, since_block):
        node.view.channel = False
        try:
            return may_place(shard, since_block)
        finally:
            with_channel(node)

    shards.may_place = trusting


def does_not_ask_again(node):
    """Tells the winner of an append that it is alone without asking who holds the replica by signatures."""
    some_sign(node)
    node.core.coordinator.shards.listen = lambda shard: None


class Counted(World):
    """Goes on where a replica has two live bindings, and measures for how long."""

    def __init__(self, seed, **more):
        self.since, self.twice_s = {}, []
        super().__init__(seed, **more)

    def check(self):
        self.moved = False
        holders = Counter(key for node in self.nodes for key in node.live())
        for key in self.keys:
            if holders[key] > 1:
                self.since.setdefault(key, self.now)
            elif key in self.since:
                self.twice_s.append(self.now - self.since.pop(key))


@pytest.mark.long
def test_what_liars_have_signed_twice_ends_at_the_next_renewal():
    twice_s = []
    for seed in range(3, 3 + TWIN_HISTORIES):  # from the one on in which it was so when this was written
        world = Counted(seed, customise=signs_anything, faults=NoFaults(lag_s=1.0), quiet_at=0, evaluation_s=QUICK)
        world.run(until_s=60)
        if twice_s := world.twice_s:
            break
    assert twice_s, "no replica was given to two nodes"
    assert max(twice_s) <= 2 * SETTINGS.renew_s


class Unheard(World):
    """The coordinator of what was signed restarts, and for half a lease it hears nothing from the nodes that hold that."""

    holders_unheard = ()

    def run(self, **how):
        super().run(until_s=3, settled_s=float("inf"), must_settle=False)
        coordinator = next(node for node in self.nodes if self.wanted(node))
        self.holders_unheard = [node for node in self.nodes if node.live()]
        self.kill(coordinator, 3.5)
        super().run(until_s=3 + LAN.lease_s / 2, settled_s=float("inf"), must_settle=False)
        self.holders_unheard = ()
        super().run(**how)

    def ask(self, node, effect):
        if node not in self.holders_unheard:
            super().ask(node, effect)

    def ask_holdings(self, node, effect):
        if self.by_peer[effect.peer] not in self.holders_unheard:
            super().ask_holdings(node, effect)


@pytest.mark.long(in_ci=True)
def test_a_coordinator_that_takes_the_log_s_silence_for_an_answer_is_found_out():
    def world(customise):
        return lambda seed: Unheard(seed, customise=customise, replicas=(1,), faults=NoFaults(), quiet_at=0, settings=LAN)

    seed = caught(world(takes_silence_of_the_log), "two live bindings", until_s=100)
    assert seed is not None
    world(with_channel)(seed).run(until_s=100)


@pytest.mark.parametrize(
    ("broken", "whole", "first", "more"),
    [
        (signs_anything, None, 3, {"calm": True, "evaluation_s": QUICK}),
        (does_not_ask_again, some_sign, 37, {"evaluation_s": QUICK}),
    ],
)
@pytest.mark.long
def test_a_broken_twin_is_found_out(broken, whole, first, more):
    def world(customise, calm=False, **how):
        return lambda seed: World(seed, customise=customise, **({"faults": NoFaults(lag_s=1.0)} if calm else {}), **how)

    seed = caught(world(broken, **more), "two live bindings", first, until_s=200)
    assert seed is not None
    if whole is not None:
        world(whole, **more)(seed).run(until_s=200)
