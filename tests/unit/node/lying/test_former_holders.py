"""A node whose replica has gone is outside the namespace, although the committee's endorsements of its claim still verify."""

import pytest

from tests.unit.features.task_pools.pool_world import pod_spec
from tests.unit.node.lying.among_liars import RUNNING
from tests.unit.node.lying.false_claims import ENDED
from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import SPACE
from veil.api.kinds import WORKLOAD
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.peers.services import ServicesQuestion
from veil.model.wire.peers.status import STATUS, StatusRecord
from veil.model.wire.placement.rounds import InstanceStatus, Renew
from veil.node.instances import ended_claims
from veil.node.instances.ended_claims import EndedClaims
from veil.node.instances.former_holders import PATIENCE_LEASES, FormerHolders
from veil.secrecy.placement.log.leaves import key_of

pytestmark = [pytest.mark.looptime, pytest.mark.long(in_ci=True)]

UNREADY, STOPPING = InstanceStatus(phase="Running"), InstanceStatus(phase="Terminating")
SERVING = {"NAMES", "connections", "Endpoints"}
GRACE_S = 300


async def held_by_a_liar(world):
    """Returns the claim by which a liar truly holds the workload's only replica."""
    world.set_policy(ENDORSEMENTS.since, has_channel=False)
    await world.turn()
    await world.turn(world.local.settings.lease_s)
    await apply(world, 2)
    claim = world.true_claim(world.liars[0], HELLO, generation=2)
    assert await gifts(world, claim) == SERVING
    return claim


async def apply(world, generation, **spec):
    main = pod_spec()["containers"][0] | {"ports": [{"containerPort": 80}]}
    template = {"containers": [main], "terminationGracePeriodSeconds": GRACE_S}
    await world.apply(WORKLOAD, "hello", {"confidential": True, "template": template, **spec}, generation)


async def roll_out(world, status=RUNNING, **spec):
    await apply(world, 3, **spec)
    new = world.true_claim(world.host, HELLO, generation=3)
    await report(world, new, status)
    return new


async def report(world, claim, status=RUNNING):
    machine = next(machine for machine in world.machines if machine.peer == claim.leaf.peer)
    await world.send(machine, STATUS, world.batch(claim, status))


async def go_on(world, statuses, more_s=0):
    """Lets the holders report for longer than the home node's patience."""
    lease_s = world.local.settings.lease_s
    for _ in range(PATIENCE_LEASES + 2 + int(more_s / lease_s)):
        for claim, status in statuses.items():
            await report(world, claim, status)
        world.node.state.reports.former_holders.review()
        await world.turn(lease_s)


def restart(world):
    """Makes the home node forget what it knows of holders only in memory."""
    reports = world.node.state.reports
    for key in reports.holders.places_of(HELLO):
        reports.holders.remove(key)
    reports.former_holders = FormerHolders(
        world.world.store, reports.holders, reports.ended_claims, world.local.clock, is_home=bool, lease_s=30
    )


async def gifts(world, claim, status=RUNNING):
    world.forget()
    await report(world, claim, status)
    world._note_names()
    await world.send(world.liars[0], "services/3", ServicesQuestion(namespace=SPACE))
    return world.given_to(world.liars) & SERVING


async def test_a_node_that_has_reported_its_stop_cannot_take_that_back(world):
    old = await held_by_a_liar(world)
    await report(world, old, ENDED)
    assert await gifts(world, old) == set()
    record = StatusRecord(number=1, report=Renew(old.bound, RUNNING), endorsements=old.endorsements)
    assert world.node.replicas.placement.admit(old.leaf.peer, record) is None, "nor from a committee member"
    assert EndedClaims(world.world.store, world.world.projection).has(old.leaf), "nor after a restart"
    assert await gifts(world, world.true_claim(world.liars[0], HELLO, generation=2)) == SERVING, "it can win again"


async def test_no_other_node_ends_a_claim(world):
    old = await held_by_a_liar(world)
    await world.send(world.liars[1], STATUS, world.batch(old, ENDED))
    assert await gifts(world, old) == SERVING


@pytest.mark.parametrize("is_silent", [True, False])
async def test_a_rollout_ends_a_replica_whose_node_never_stops_it(world, is_silent):
    old = await held_by_a_liar(world)
    new = await roll_out(world)
    await go_on(world, {new: RUNNING} if is_silent else {new: RUNNING, old: RUNNING})
    await report(world, new, UNREADY)
    assert await gifts(world, old) == set()
    assert not list(world.node.state.reports.holders.held_by(old.leaf.peer)), "so it gets no changed Secret either"


@pytest.mark.parametrize(("status", "spec"), [(UNREADY, {}), (RUNNING, {"paused": True}), (RUNNING, {"minReadySeconds": 3000})])
async def test_an_old_replica_serves_for_as_long_as_its_rollout_keeps_it(world, status, spec):
    old = await held_by_a_liar(world)
    new = await roll_out(world, status, **spec)
    await go_on(world, {new: status, old: RUNNING})
    assert await gifts(world, old) >= {"NAMES", "connections"}


async def test_a_replica_that_stops_has_its_grace_period_and_no_more(world):
    old = await held_by_a_liar(world)
    statuses = {await roll_out(world): RUNNING, old: STOPPING}
    await go_on(world, statuses)
    assert await gifts(world, old, STOPPING) == {"NAMES"}
    await go_on(world, statuses, GRACE_S)
    assert await gifts(world, old, STOPPING) == set()


async def test_a_replica_that_was_scaled_away_is_outside_until_it_is_wanted_again(world):
    old = await held_by_a_liar(world)
    await apply(world, 2, replicas=0)
    await go_on(world, {old: RUNNING})
    assert await gifts(world, old) == set()
    await apply(world, 2, replicas=1)
    assert await gifts(world, old) == SERVING


async def test_work_that_has_ended_gets_no_names_and_no_connections(world):
    old = await held_by_a_liar(world)
    assert await gifts(world, old, InstanceStatus(phase="Succeeded")) == set()


async def test_the_record_is_bounded_and_goes_with_its_workload(world, monkeypatch):
    await held_by_a_liar(world)
    monkeypatch.setattr(ended_claims, "STOPPED_MAX", 2)
    record = world.node.state.reports.ended_claims
    leaves = [world.leaf(world.host, HELLO, generation=2) for _ in range(3)]
    for leaf in leaves:
        record.note_stop(leaf)
    assert list(map(record.has, leaves)) == [False, True, True]
    world.world.anchor("Workload", HELLO, b"", generation=3)
    world.node.state.reports.former_holders.review()
    assert world.world.store.list(ended_claims.KIND) == []


async def test_a_replica_that_scaling_removed_does_not_push_the_kept_one_out(world):
    old = await held_by_a_liar(world)
    kept = world.true_claim(world.host, HELLO, generation=2, replica=1)
    await apply(world, 2, replicas=2)
    await report(world, kept)
    await report(world, old, UNREADY)
    await apply(world, 2, replicas=1)
    world.node.state.reports.former_holders.review()
    await go_on(world, {old: RUNNING, kept: RUNNING})
    assert await gifts(world, old) == set()
    assert list(world.node.state.reports.holders.places_of(HELLO)) == [key_of(kept.leaf)]
    await report(world, kept, UNREADY)
    world.node.state.reports.former_holders.review()
    await go_on(world, {old: RUNNING, kept: RUNNING})
    assert await gifts(world, old) == set(), "nor does one unready report of the kept one"
    restart(world)
    await go_on(world, {old: RUNNING, kept: RUNNING})
    assert await gifts(world, old) == set(), "nor does a restart of the home node"


@pytest.mark.parametrize("was_outside", [True, False])
async def test_a_former_holder_that_fills_a_gap_makes_way_for_the_successor(world, was_outside):
    first = await held_by_a_liar(world)
    former = world.true_claim(world.liars[0], HELLO, generation=2, replica=1)
    if was_outside:
        await report(world, former)
    await report(world, first, ENDED)
    await report(world, former)
    successor = world.true_claim(world.host, HELLO, generation=2)
    await report(world, successor)
    assert key_of(successor.leaf) in world.node.state.reports.holders.places_of(HELLO)
    await go_on(world, {former: RUNNING, successor: RUNNING})
    assert await gifts(world, former) == set()


async def test_a_replica_serves_on_while_no_coordinator_begins_its_rollout(world):
    old = await held_by_a_liar(world)
    await apply(world, 3, ordered=True)
    await go_on(world, {old: RUNNING})
    assert await gifts(world, old) == SERVING


async def test_a_restart_of_the_home_node_ends_no_grace_period_and_no_rollout(world):
    old = await held_by_a_liar(world)
    await roll_out(world)
    restart(world)
    world.node.state.reports.former_holders.review()
    assert await gifts(world, old, STOPPING) == {"NAMES"}


async def test_a_replica_that_was_scaled_away_in_its_nodes_absence_stays_outside(world):
    old = await held_by_a_liar(world)
    kept = world.true_claim(world.host, HELLO, generation=2, replica=1)
    await report(world, kept)  # it comes before the new count, which must not count against it later
    await apply(world, 2, replicas=2)
    await go_on(world, {kept: RUNNING})
    await apply(world, 2, replicas=1)
    assert await gifts(world, old) == set()
    await go_on(world, {old: RUNNING, kept: RUNNING})
    assert list(world.node.state.reports.holders.places_of(HELLO)) == [key_of(kept.leaf)]
