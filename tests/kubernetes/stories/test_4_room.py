"""The node offers only the room that it holds. What does not fit goes to another member at once."""

import json
from collections.abc import Iterator
from contextlib import contextmanager

from bench.kubernetes.daemons import PAUSE_IMAGE
from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, ClusterOperator, requested_milli
from tests.kubernetes.stories.tenant import CHEAPEST, Tenant, copies, workload
from tests.kubernetes.stories.waiting import until
from veil.base.types import Obj
from veil.features.kubernetes_member.marks import PodRole

QUOTA_MILLI = 2000
"""As on the page."""


@contextmanager
def filled(member: ClusterOperator) -> Iterator[None]:
    """Pods of another namespace ask for all processors that only placeholders have, or nobody."""
    needed = [pod for role in (PodRole.NODE, PodRole.GUARD, PodRole.INSTANCE) for pod in member.running(role)]
    pods: list[Obj] = []
    for machine in json.loads(member.kubectl("get", "nodes", "--output=json"))["items"]:
        name = machine["metadata"]["name"]
        taken = sum(requested_milli(pod) for pod in needed if pod["spec"]["nodeName"] == name)
        requests = {"cpu": f"{int(machine['status']['allocatable']['cpu']) * 1000 - taken}m"}
        spec = {
            "nodeSelector": {"kubernetes.io/hostname": name},
            "terminationGracePeriodSeconds": 0,
            "containers": [{"name": "neighbour", "image": PAUSE_IMAGE, "resources": {"requests": requests}}],
        }
        pods.append({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"neighbour-{len(pods)}"}, "spec": spec})
    file = member.kubernetes.directory / "neighbours.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": pods}))
    member.kubernetes.kubectl("apply", f"--filename={file}")
    try:
        member.kubernetes.kubectl("wait", "--for=condition=Ready", "--timeout=240s", f"--filename={file}")
        yield
    finally:
        member.kubernetes.kubectl("delete", f"--filename={file}")


def goes_elsewhere(member: ClusterOperator, tenant: Tenant, name: str, cpu: str) -> None:
    """The cluster is the cheapest node, and never accepts the replica."""
    tenant.apply(workload(name, CHEAPEST, cpu=cpu))

    def is_elsewhere() -> bool:
        status = tenant.status(name)
        assert status.get("node") != NAME
        assert not member.pods_of(name)
        return bool(status.get("ready"))

    until(f"{name} is ready at another member", is_elsewhere)
    assert tenant.status(name)["node"] in PLAIN


def test_neighbours_take_the_room_and_give_it_back(member: ClusterOperator, tenant: Tenant) -> None:
    tenant.apply(workload("early", CHEAPEST))
    tenant.until_ready("early", NAME)
    with filled(member):
        until("no placeholder runs", lambda: member.held_milli() == 0)
        goes_elsewhere(member, tenant, "crowded", "100m")
        assert copies("early") == [NAME]
    until("placeholders hold room again", lambda: member.held_milli() >= QUOTA_MILLI / 2)
    tenant.apply(workload("late", CHEAPEST, cpu="100m"))
    tenant.until_ready("late", NAME)


def test_the_offer_shrinks_with_the_quota(member: ClusterOperator, tenant: Tenant) -> None:
    tenant.apply(workload("within", CHEAPEST, cpu="300m"))
    tenant.until_ready("within", NAME)
    (pod,) = member.pods_of("within")
    member.change(quota={"cpu": "400m", "memory": "4Gi"})
    try:
        until("placeholders hold no more than the quota's rest", lambda: member.held_milli() <= 100)
        goes_elsewhere(member, tenant, "beyond", "300m")
        assert [one["metadata"]["uid"] for one in member.pods_of("within")] == [pod["metadata"]["uid"]]
    finally:
        member.change(quota={"cpu": f"{QUOTA_MILLI}m", "memory": "4Gi"})
    until("placeholders hold more again", lambda: member.held_milli() >= QUOTA_MILLI / 2)
