"""The cluster's machines are drained and die. Other members see little of it."""

from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import CHEAPEST, Tenant, copies, on, workload
from tests.kubernetes.stories.waiting import until
from veil.features.kubernetes_member.marks import PodRole


def test_a_drain_moves_the_pod_without_a_new_round(member: ClusterOperator, tenant: Tenant) -> None:
    own, other = member.machines()
    with member.cordoned(own):
        tenant.apply(workload("moved", CHEAPEST))
        before = tenant.until_ready("moved", NAME)
    assert member.machines_of("moved") == [other.name]

    with member.cordoned(other):
        member.drain(other)
        until("the pod runs on the other machine", lambda: member.machines_of("moved") == [own.name])
        fetch = ("exec", "workload/moved", "--", "timeout", "5", "wget", "-qO-", "http://moved:8080/")
        until("its name leads to the new pod", lambda: tenant.veil(*fetch, code=None).strip() == NAME)
        assert tenant.until_ready("moved", NAME)["placement"]["leaf"] == before["placement"]["leaf"]


def test_a_server_outlives_its_machine_and_a_job_goes_to_another_member(member: ClusterOperator, tenant: Tenant) -> None:
    own, other = member.machines()
    with member.cordoned(own):
        tenant.apply(workload("server", CHEAPEST), workload("work", CHEAPEST, restartPolicy="Never"))
        before = tenant.until_ready("server", NAME)
        tenant.until_ready("work", NAME)
    assert member.machines_of("server") == member.machines_of("work") == [other.name]

    other.cut_power()
    try:
        assert not copies("server")
        until("the server runs on the other machine", lambda: member.machines_of("server") == [own.name])
        tenant.until_ready("work", *PLAIN)
        assert tenant.until_ready("server", NAME)["placement"]["leaf"] == before["placement"]["leaf"]
        assert NAME not in copies("work")
    finally:
        other.give_power()
    until("the dead machine's pods are gone", lambda: len(member.pods(PodRole.INSTANCE)) == 1)


def test_the_node_moves_with_its_keys_when_its_own_machine_is_drained(member: ClusterOperator, tenant: Tenant) -> None:
    own, other = member.machines()
    with member.cordoned(own):
        member.drain(own)
        member.until_node_runs()
        assert member.machines()[0] is other
    assert member.grounds.peer in member.veil("node init").out
    tenant.apply(workload("later", on(NAME)))
    tenant.until_ready("later", NAME)
