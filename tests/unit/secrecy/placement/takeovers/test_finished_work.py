"""Once the chain has the end of a Job, its replicas cost less, and none of them is lost or placed again."""

import pytest

from tests.unit.secrecy.placement.takeovers.succession import HOME, SuccessionWorld
from veil.model.wire.placement.rounds import RenewReply
from veil.secrecy.placement import reasons

pytestmark = pytest.mark.long(in_ci=True)


def finished_job():
    world = SuccessionWorld(nodes=5)
    world.settle(workload := world.anchor("job", 1, parallelism=1))
    ((key, (number, _)),) = world.places(workload).items()
    return world, workload, key, number


@pytest.mark.parametrize("is_recorded", [True, False])
def test_a_finished_replica_is_placed_again_after_its_nodes_loss_only_without_the_record(is_recorded):
    world, workload, key, number = finished_job()
    if is_recorded:
        world.record_end(workload)
    world.power_off(number)
    shown_reasons = set()
    for _ in range(round(5 * world.settings.lease_s)):
        world.pass_s(1)
        shown_reasons |= {node.reports.shown[key][0].reason for node in world.nodes if key in node.reports.shown}
    holders = [node.number for node in world.nodes if node.journal.bindings.all()]
    assert (holders == [number]) == is_recorded
    assert not is_recorded or reasons.NODE_LOST not in shown_reasons


@pytest.mark.parametrize(("steering", "stays"), [({}, True), ({"deleted_at": 9, "stopping": True}, False), (None, False)])
def test_it_keeps_its_logs_when_a_coordinator_reads_the_record_before_it_hears_the_end(steering, stays):
    world, workload, key, _ = finished_job()
    if steering is not None:
        world.record_end(workload, **steering)
    del world.phases[key], world.desired[workload.id]  # the controller removes the Instance
    world.pass_s(2 * world.settings.lease_s)
    assert (key in world.places(workload)) == stays
    assert world.coordinator_of(workload).core.leases.is_retired(key) != stays


@pytest.mark.parametrize(("reason", "state"), [(reasons.RETIRED, "bound"), (reasons.SUPERSEDED, "superseded")])
def test_a_late_answer_to_a_renewal_from_before_the_end_removes_nothing(reason, state):
    world, workload, key, number = finished_job()
    world.record_end(workload)
    holdings = world.nodes[number].core.holdings
    holdings.on_renew_reply(key, world.coordinator_of(workload).peer, RenewReply(keep=False, reason=reason))
    assert holdings.get(key).state == state


def test_it_is_renewed_half_as_often_and_keeps_its_lease():
    world, workload, key, _ = finished_job()
    home = world.nodes[HOME].core

    def renewals():
        before = home.statuses.renewals_heard
        world.pass_s(20 * world.settings.renew_s)
        return home.statuses.renewals_heard - before

    assert renewals() == 20
    world.record_end(workload)
    world.pass_s(2 * world.settings.renew_s)
    assert renewals() == 10
    assert home.statuses.gate.has_live_holder(key)
