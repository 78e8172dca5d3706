"""The committee guards what a node holds, and that keeps no honest change from happening."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.committee.key_requests import decided, told_of_nothing
from tests.unit.secrecy.placement.histories.twins import announces_nothing
from tests.unit.secrecy.placement.lying.held import announce, bound_to
from tests.unit.secrecy.placement.simulator.doubles import MemorySingleRuns, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.fencing import FencedWorld
from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire import compatibility
from veil.model.wire.codec import digest
from veil.model.wire.placement.holders import HELD_MAX, Holding, digest_of
from veil.model.wire.placement.rounds import RenewReply
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee.content_keys import KeyKeeper
from veil.secrecy.placement.committee.holders import LISTEN_RENEWALS, KnownHolders
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import LAN


@pytest.fixture
def holders(table):
    return told_of_nothing(KnownHolders(table.local(0), MemorySingleRuns()))


def test_a_holder_counts_until_it_lets_go_or_falls_silent(table, holders):
    holder, opened = table.peers[3], table.opened(replicas=(0, 1))
    bound = bound_to(table, holder, 1)
    assert (announce(holders, holder, bound), holders.held_before(opened)) == (True, (1,))
    dropped = Holding(whole=False, added=(), dropped=(digest(bound),), digest=digest_of(()))
    assert (holders.on_holding(holder, dropped).agrees, holders.held_before(opened)) == (True, ())
    announce(holders, holder, bound)
    table.clock.time_s += holders.local.settings.holder_silent_s
    assert holders.held_before(opened) == ()


def test_only_a_member_of_the_cluster_with_its_own_appended_leaf_blocks_a_replica(table, holders):
    opened = table.opened(replicas=(0,))
    announce(holders, table.peers[3], bound_to(table, table.peers[3], 0, appended=False))
    assert not announce(holders, table.peers[2], bound_to(table, table.peers[1], 0))
    announce(holders, table.peers[1], bound_to(table, table.peers[1], 0))
    table.view.node_rows[1] = replace(table.view.node_rows[1], status="Gone")
    assert holders.held_before(opened) == ()


def test_a_free_number_needs_no_place_while_a_higher_one_runs_in_its_stead(table, holders):
    announce(holders, table.peers[3], *(bound_to(table, table.peers[3], replica) for replica in (2, 7)))
    assert holders.held_before(table.opened(replicas=(0, 1))) == (1,)


def test_a_member_keeps_a_limited_list_of_each_node(table, holders, monkeypatch):
    assert HELD_MAX >= 4096
    monkeypatch.setattr("veil.secrecy.placement.committee.holders.HELD_MAX", 2)
    assert not announce(holders, table.peers[3], *(bound_to(table, table.peers[3], replica) for replica in range(3)))


def shares(keeper, table, request):
    effects = keeper.on_key_request(table.peers[table.coordinator], request)
    return [sent for fetch in effects for sent in keeper.on_content(fetch.digest, table.workload.blobs[fetch.digest])]


def test_an_old_decision_and_a_new_leaf_get_no_key_while_another_node_holds_the_replica():
    table = Table(confidential=True)
    (proof, (winner, *_)), holders = decided(table), told_of_nothing(KnownHolders(table.local(0), MemorySingleRuns()))
    holder, keeper = next(peer for peer in table.peers if peer != winner), KeyKeeper(holders.local, holders)
    announce(holders, holder, bound_to(table, holder, 0, round=table.round))
    assert shares(keeper, table, proof.key_request(winner, "template", bound_to(table, winner, 0, round=table.round))) == []
    announce(holders, holder)
    assert [sent.peer for sent in keeper.tick()] == [winner]


def test_a_member_that_has_just_begun_gives_no_key_before_all_nodes_had_the_time_to_answer(table):
    (proof, (winner, *_)), local = decided(table), table.local(0)
    holders = KnownHolders(local, MemorySingleRuns())
    keeper = KeyKeeper(local, holders)
    assert [probe.peer for probe in holders.tick()] == table.peers
    assert shares(keeper, table, proof.key_request(winner, "resources")) == []
    table.clock.time_s += LISTEN_RENEWALS * local.settings.renew_s
    assert [sent.peer for sent in keeper.tick()] == [winner]


@pytest.fixture
def guarded(monkeypatch):
    """Returns a function that makes a world whose replicas have run for long enough to be guarded."""
    use_cheap_signatures(monkeypatch)

    def make(seed=1, **more):
        world = FencedWorld(
            seed, nodes=5, replicas=(3,), policy="Spread", hourly=True, least=compatibility.FIRST_HAND.since, **more
        )
        world.until(world.all_run_once, within_s=60)
        world.pass_s(world.settings.lease_s + 3 * world.settings.renew_s)
        return world

    return make


def coordinator_of(world):
    return next(node for node in world.nodes if node.core.coordinator.shards.is_acting(shard_of(world.workloads[0].id)))


def holder_apart(world):
    """Returns the number of a node that runs a replica and does not coordinate it, and that replica."""
    return next((numbers[0], key) for key, numbers in world.running().items() if numbers != [coordinator_of(world).number])


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
def test_failover_takes_at_most_two_seconds_longer_for_it(guarded, seed):
    def failover_s(**more):
        world = guarded(seed, settings=replace(LAN, tick_s=0.5, finality="latest", cover_tick_s=0.0), **more)
        world.power_off(holder_apart(world)[0])
        return world.until(world.all_run_once, within_s=90)

    with_guard_s, without_s = failover_s(), failover_s(customise=announces_nothing)
    print(f"seed {seed}: {with_guard_s} s with the guard, {without_s} s without")
    assert with_guard_s <= without_s + 2


@pytest.mark.long
def test_a_holder_that_only_its_coordinator_does_not_hear_runs_on_and_the_user_is_told(guarded):
    world = guarded()
    (number, key), coordinator, before = holder_apart(world), coordinator_of(world), world.running()
    world.cut = {(number, coordinator.number)}
    world.pass_s(5 * world.settings.lease_s)
    assert (world.running(), coordinator.reports.shown[key][0].reason) == (before, reasons.HELD_ELSEWHERE)


@pytest.mark.long(in_ci=True)
def test_scaling_down_may_end_any_replica(guarded):
    world = guarded()
    world.scale(world.workloads[0], 2)
    world.until(lambda: sum(map(len, world.runs.values())) == 2, within_s=3)


@pytest.mark.long
def test_an_end_that_the_chain_does_not_explain_takes_the_word_of_two_organisations(guarded):
    world = guarded()
    number, key = holder_apart(world)
    holdings = world.nodes[number].core.holdings
    ranks = holdings.local.ranking.coordinators(shard_of(key.object_id), holdings.local.ranking.term())
    first, second, *_ = (peer for peer in ranks if peer != holdings.local.peer)
    for peer, state in ((first, "bound"), (first, "bound"), (second, "superseded")):
        holdings.on_renew_reply(key, peer, RenewReply(keep=False, reason=reasons.RETIRED))
        assert holdings._held[key].state == state
