"""Honest holders get the committee's proof, and keep their replicas through restarts, updates and new committees."""

from unittest.mock import Mock

import pytest

from tests.unit.secrecy.placement.lying.held import announce, bound_to
from tests.unit.secrecy.placement.simulator.doubles import MemorySingleRuns, key_epoch_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.fencing import FencedWorld
from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire.compatibility import ENDORSEMENTS, FIRST_HAND
from veil.model.wire.placement.holders import EndorsedHolding, Holding
from veil.secrecy.placement import local
from veil.secrecy.placement.committee.endorser import Endorser
from veil.secrecy.placement.committee.holders import JUDGED_AGAIN_MAX, KnownHolders
from veil.secrecy.placement.rules.ranking import shard_of

pytestmark = pytest.mark.simulation


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def cluster(least=ENDORSEMENTS.since, **more):
    return FencedWorld(1, nodes=5, replicas=(3,), policy="Spread", hourly=True, least=least, **more)


def leaves(world):
    return {binding.leaf for node in world.nodes for binding in node.journal.bindings.all()}


def settle(world):
    """Returns the leaves once the home node has admitted the node that runs each replica."""
    world.until(world.all_run_once, within_s=30)
    world.pass_s(3 * world.settings.renew_s)
    assert world.nodes[0].reports.holders == {key: world.peers[number] for key, (number,) in world.running().items()}
    return leaves(world)


@pytest.mark.long(in_ci=True)
def test_a_replica_starts_only_with_endorsements_and_is_placed_again_without_them(monkeypatch):
    with monkeypatch.context() as forgetful:
        forgetful.setattr(Endorser, "grant", lambda *arguments: None)
        world = cluster()
        world.pass_s(world.settings.lease_s)
        first = leaves(world)
        assert len(first) == 3
        assert not any(world.runs.values())
    assert settle(world).isdisjoint(first)


@pytest.mark.long(in_ci=True)
def test_the_proof_outlasts_a_restart_of_all_nodes():
    world = cluster()
    before = settle(world)
    for node in world.nodes:
        world.stop(node.number)
        node.reports.holders.clear()
        world.start(node.number)
    world.pass_s(2 * world.settings.lease_s)
    assert settle(world) == before


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("pause_s", [0, 5])
def test_replicas_of_an_older_release_stay_when_the_least_version_is_raised(pause_s):
    def is_older(node):
        node.core.holders.endorse = list

    world = cluster(FIRST_HAND.since, customise=is_older)
    before = settle(world)
    assert not any(binding.endorsements for node in world.nodes for binding in node.journal.bindings.all())
    world.break_it = lambda node: None
    for node in world.nodes:
        node.crash()
        node.start()
    world.pass_s(pause_s)
    for node in world.nodes:
        node.view.least = ENDORSEMENTS.since
    world.pass_s(2 * world.settings.lease_s)
    assert settle(world) == before


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("is_moving", [False, True])
def test_a_new_committee_endorses_what_the_last_one_has(monkeypatch, is_moving):
    monkeypatch.setattr(local, "RETIRED_COMMITTEE_S", 5.0)
    world = cluster()
    before = settle(world)
    for node in world.nodes:
        node.capacity.closed = True
        node.core.renewals.move(frozenset(world.keys if is_moving else ()))
        node.adopt(key_epoch_of(world.peers[2:], 2, epoch=2))
    world.pass_s(world.settings.lease_s)
    assert settle(world) == before


@pytest.mark.long(in_ci=True)
def test_a_former_holder_that_reports_only_to_the_home_node_gives_way_to_its_successor():
    world = FencedWorld(1, nodes=5, replicas=(1,), hourly=True, least=ENDORSEMENTS.since)
    (key,), ranks = (
        world.keys,
        world.nodes[0].core.local.ranking.ranks(shard_of(world.keys[0].object_id), world.nodes[0].view.term()),
    )
    home = world.by_peer[ranks[-1]]
    former = next(node for node in world.nodes[3:] if node is not home)
    for node in world.nodes:
        node.view.home_peers, node.capacity.closed = {key.object_id: (home.peer,)}, node is not former
    world.until(world.all_run_once, within_s=30)
    record = former.core.renewals.record_for(home.peer, former.core.holdings.get(key))
    announced = EndorsedHolding(True, (record.report.bound,), (), bytes(32), endorsements=(record.endorsements,))
    world.power_off(former.number)
    world.nodes[1].capacity.closed = False
    for _ in range(int(4 * world.settings.lease_s)):
        home.core.receive_status(former.peer, [record])
        for member in world.nodes[:3] if world.runs[1] else ():
            member.core.on_holding(former.peer, announced)
        world.pass_s(1)
    assert home.reports.holders == {key: world.peers[1]}


def test_false_claims_cost_a_member_little_after_their_first_announcement():
    table = Table()
    table.view.least, liar = ENDORSEMENTS.since, table.peers[3]
    member = KnownHolders(table.local(0), MemorySingleRuns())
    announce(member, liar, *(bound_to(table, liar, replica) for replica in range(3 * JUDGED_AGAIN_MAX)))
    member._has_ground = Mock(wraps=member._has_ground)
    member.on_holding(liar, Holding(whole=False, added=(), dropped=(), digest=bytes(32)))
    assert member.endorse() == []
    assert member._has_ground.call_count == JUDGED_AGAIN_MAX


def test_an_old_decision_grants_nothing():
    table = Table()
    endorser, opened, leaf = Endorser(table.local(0)), table.opened(), bound_to(table, table.peers[3], 0).leaf
    endorser.grant(opened, leaf.peer)
    assert endorser.has_granted(leaf)
    table.clock.time_s += 3600
    endorser.tick()
    endorser.grant(opened, leaf.peer)
    assert not endorser.has_granted(leaf)
