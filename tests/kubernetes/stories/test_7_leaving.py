"""The cluster leaves by the how-to, and comes back as the same node."""

from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import CHEAPEST, Tenant, copies, workload
from tests.kubernetes.stories.waiting import until


def test_an_uninstall_leaves_no_pod_and_keeps_the_keys(member: ClusterOperator, tenant: Tenant) -> None:
    tenant.apply(workload("left", CHEAPEST))
    tenant.until_ready("left", NAME)
    member.follow("Leave", only=2)
    try:
        until("no pod is left", lambda: not member.kubectl("get", "pods", "--output=name"))
        assert not member.kubectl("get", "deployments,services,networkpolicies,secrets", "--output=name")
        tenant.until_ready("left", *PLAIN)
    finally:
        said = member.install()
    assert member.grounds.peer in said


def test_leaving_moves_the_replicas_first(member: ClusterOperator, tenant: Tenant) -> None:
    tenant.apply(workload("last", CHEAPEST))
    tenant.until_ready("last", NAME)
    member.follow("Leave", only=1)
    tenant.until_ready("last", *PLAIN)
    assert NAME not in copies("last")
    assert tenant.node(NAME).get("phase") == "Leaving"
