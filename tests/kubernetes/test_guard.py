"""The chart's guard, in Veil's image and with its own Role, beside a heartbeat that the test stops."""

import asyncio
import json

import pytest

from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.image import build_veil, load_veil
from tests.kubernetes.given import GivenNamespace, eventually
from tests.kubernetes.rendered import rendered
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Obj, SystemClock
from veil.features.kubernetes_member.guard.heartbeat import PERIOD_S, LeaseHeartbeat
from veil.features.kubernetes_member.installation import guard_problem
from veil.features.kubernetes_member.kinds import CONTROLLERS, DEPLOYMENTS, JOBS, LEASES, PODS, STATEFULSETS
from veil.features.kubernetes_member.marks import FENCED, GUARD_NAME, LEASE_NAME, ROLE, PodRole
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.room.placeholder import placeholder_pod
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

LONG_LEASE_S = 3600.0
"""While the node is to count as alive, no pause of the test's machine is that long."""
SHORT_LEASE_S = 2 * PERIOD_S


@pytest.fixture(scope="module")
def image(cluster: Kubernetes) -> str:
    return load_veil(cluster, build_veil())


def instance(name: str, *, fenced: bool = True, job: str = "") -> Obj:
    """Returns a server, or a Job that runs the command ``job``."""
    labels = {ROLE: PodRole.INSTANCE.value, "name": name}
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", job or "sleep 3600"]}
    pod = {"containers": [container], "terminationGracePeriodSeconds": 0, "restartPolicy": "Never" if job else "Always"}
    spec = {"template": {"metadata": {"labels": labels}, "spec": pod}}
    spec |= {} if job else {"selector": {"matchLabels": labels}}
    return {"metadata": {"name": name, "labels": labels | ({FENCED: "true"} if fenced else {})}, "spec": spec}


async def running(namespace: KubernetesNamespace, role: PodRole = PodRole.INSTANCE) -> list[str]:
    pods = (await namespace.list(PODS, labels=role.selector))["items"]
    return sorted(pod["metadata"]["labels"].get("name", "") for pod in pods if pod["status"]["phase"] == "Running")


async def until_running(namespace: KubernetesNamespace, names: list[str], role: PodRole = PodRole.INSTANCE) -> None:
    async def is_so() -> bool:
        return await running(namespace, role) == names

    await eventually(f"{role} pods {names}", is_so)


async def test_a_silent_nodes_fenced_instances_stop_and_all_end_with_the_chart(
    image: str, given: GivenNamespace, namespace: KubernetesNamespace
) -> None:
    assert await guard_problem(namespace)
    chart = rendered(given, "guard.yaml", f"image={image}")
    given.apply(*chart)
    await namespace.start_driver()
    alive = LeaseHeartbeat(namespace, SystemClock(), LONG_LEASE_S)
    await alive.sync()
    assert alive.is_heard
    await namespace.create(DEPLOYMENTS, instance("server"))
    await namespace.create(DEPLOYMENTS, instance("unfenced", fenced=False))
    await namespace.create(STATEFULSETS, instance("store"))
    await namespace.create(JOBS, instance("work", job="sleep 3600"))
    await namespace.create(JOBS, instance("done", job="exit 0"))
    await namespace.create(PODS, placeholder_pod("room", NOTHING, KubernetesSettings(image=BUSYBOX_IMAGE)))
    await until_running(namespace, ["server", "store", "unfenced", "work"])
    await until_running(namespace, ["", ""], PodRole.GUARD)
    await eventually("the Job's end", lambda: "Complete" in given.kubectl("get", "job", "done", "--output=json"))
    await eventually("a guard's word", lambda: "watching" in given.kubectl("logs", f"--selector={PodRole.GUARD.selector}"))
    guards = (await namespace.list(PODS, labels=PodRole.GUARD.selector))["items"]
    assert (len({pod["spec"]["nodeName"] for pod in guards}), await guard_problem(namespace)) == (2, "")

    await LeaseHeartbeat(namespace, SystemClock(), SHORT_LEASE_S).sync()
    await until_running(namespace, ["unfenced"])
    await until_running(namespace, [], PodRole.PLACEHOLDER)
    done, work = await namespace.find(JOBS, "done"), await namespace.find(JOBS, "work")
    assert done is not None
    assert work is not None
    assert (done["spec"]["suspend"], work["spec"]["suspend"], work["status"].get("failed", 0)) == (False, True, 0)
    assert "WARNING the guard cannot" not in given.kubectl("logs", f"--selector={PodRole.GUARD.selector}", "--tail=-1")

    await alive.sync()
    lease = await namespace.find(LEASES, LEASE_NAME)
    assert lease is not None
    assert lease["spec"]["holderIdentity"] == PodRole.NODE

    async def restarted() -> bool:
        """A guard that has read the Lease just before may stop it once more."""
        await namespace.patch(DEPLOYMENTS, "server", {"spec": {"replicas": 1}})
        return await running(namespace) == ["server", "unfenced"]

    await eventually("the server's return", restarted)

    given.kubectl("delete", *(f"{obj['kind']}/{obj['metadata']['name']}" for obj in chart))

    async def is_empty() -> bool:
        lists = await asyncio.gather(*(namespace.list(kind) for kind in (PODS, LEASES, *CONTROLLERS.values())))
        return not any(found["items"] for found in lists)

    await eventually("the end of all that the node has made", is_empty)


async def test_the_guard_may_neither_read_secrets_nor_change_what_a_pod_runs(given: GivenNamespace) -> None:
    given.apply(*(obj for obj in rendered(given, "guard.yaml") if obj["kind"] != "Deployment"))
    user = f"system:serviceaccount:{given.config.namespace}:{GUARD_NAME}"

    def may(verb: str, group: str, resource: str) -> bool:
        asked = {"namespace": given.config.namespace, "verb": verb, "group": group, "resource": resource}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview"}
        file = given.cluster.directory / "review.json"
        file.write_text(json.dumps(review | {"spec": {"user": user, "resourceAttributes": asked}}))
        return given.kubectl("create", f"--filename={file}", "--output=jsonpath={.status.allowed}") == "true"

    await eventually("the guard's Role", lambda: may("list", "apps", "deployments"))
    assert not any([may("list", "", "secrets"), may("create", "", "pods"), may("patch", "apps", "deployments")])
