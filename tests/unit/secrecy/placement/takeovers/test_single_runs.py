"""A replica that runs at most once gets a second node only if its holder says that it may."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.takeovers.succession import HOME, SuccessionWorld
from veil.base.types import ReplicaKey
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body
from veil.model.wire.placement.rounds import RenewReply
from veil.model.wire.steering import Steering
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee import single_runs

pytestmark = pytest.mark.long


def running(*, once=True, **more):
    world = SuccessionWorld(nodes=5)
    world.settle(workload := world.anchor("task", 1, fields={"steering": Steering(once=once)}, **more))
    ((key, (number, _)),) = world.places(workload).items()
    return world, key, world.nodes[number]


def shown(world, key):
    nodes = (node for node in world.nodes if node.core and key in node.core.coordinator.backlog)
    return {(said[0].phase, said[0].reason) for node in nodes if (said := node.reports.shown.get(key))}


def leaves(world):
    return {one.leaf for node in world.nodes if node.core for one in node.journal.bindings.all()}


def lose(world, holder):
    """All other nodes restart, so that only their journals know anything."""
    for node in world.nodes:
        world.power_off(node.number)
        if node is not holder:
            world.start(node.number)


@pytest.mark.parametrize(("once", "confidential"), [(True, True), (True, False), (False, True)])
def test_it_fails_with_its_node_even_if_all_others_restart(once, confidential):
    world, key, holder = running(once=once, confidential=confidential)
    lose(world, holder)
    world.until(lambda: leaves(world) or ("Failed", reasons.NODE_LOST) in shown(world, key), within_s=300)
    world.pass_s(world.settings.lease_s)
    assert bool(leaves(world)) != once


@pytest.mark.parametrize("has_begun", [True, False])
def test_an_evicted_one_is_placed_again_unless_it_has_begun(has_begun):
    world, key, holder = running()
    before = leaves(world)
    if not has_begun:
        holder.core.renewals.begun.clear()
    world.perform(holder, holder.core.holdings.evict(key, at_once=True))
    world.until(lambda: leaves(world) - before or ("Failed", reasons.NODE_LOST) in shown(world, key), within_s=300)
    assert bool(leaves(world)) != has_begun


@pytest.mark.parametrize(("once", "state"), [(True, "bound"), (False, "superseded")])
def test_a_finished_pod_with_once_keeps_its_binding_and_so_its_logs(once, state):
    world = SuccessionWorld(nodes=5)
    world.settle(workload := world.anchor("task", 1, fields={"steering": Steering(once=True)}))
    world.record_end(workload)
    ((key, (number, _)),) = world.places(workload).items()
    holdings = world.nodes[number].core.holdings
    holdings._put(key, replace(holdings.get(key), template=encode(Body(spec={"template": {"once": once}}))))
    for node in world.nodes:
        holdings.on_renew_reply(key, node.peer, RenewReply(keep=False, reason=reasons.RETIRED))
    assert holdings.get(key).state == state


def test_a_success_outlasts_its_node():
    world, key, holder = running(parallelism=1)
    lose(world, holder)
    world.until(lambda: any(phase != "Pending" for phase, _ in shown(world, key)), within_s=300)
    world.pass_s(3 * world.settings.lease_s)
    assert (shown(world, key), leaves(world)) == ({("Succeeded", "Completed")}, set())


def test_it_does_not_fail_while_the_committee_hears_its_node():
    world, key, holder = running()
    (coordinator,) = [node for node in world.nodes if key in node.core.coordinator.backlog]
    world.cut = {(holder.number, coordinator.number)}
    world.pass_s(5 * world.settings.lease_s)
    assert shown(world, key) == {("Pending", reasons.HELD_ELSEWHERE)}


def test_a_drain_lets_it_run_to_its_end():
    world, key, holder = running()
    before = leaves(world)
    holder.core.renewals.move(frozenset([key]))
    world.pass_s(2 * world.settings.lease_s)
    assert (leaves(world), holder.core.holdings.hindrance(key)) == (before, reasons.HELD_ELSEWHERE)


def test_a_suspended_one_runs_again_when_it_is_resumed():
    world, key, _ = running()
    wanted = world.desired[key.object_id]
    world.desired[key.object_id] = replace(wanted, replicas=0)
    world.until(lambda: not leaves(world), within_s=120)
    world.desired[key.object_id] = wanted
    world.until(lambda: world.phases.get(key) == "Running", within_s=120)
    assert len(leaves(world)) == 1


def test_the_record_ends_with_the_template(monkeypatch):
    monkeypatch.setattr(single_runs, "SWEEP_S", 1.0)
    world, key, holder = running()
    world.perform(holder, holder.core.holdings.evict(key, at_once=True))
    world.pass_s(5)
    assert world.nodes[HOME].journal.single_runs.all()
    world.anchor("task", 1)
    world.until(lambda: world.phases.get(ReplicaKey(key.object_id, 2, 0)) == "Running", within_s=120)
    world.pass_s(2)
    assert not world.nodes[HOME].journal.single_runs.all()
