"""The API server admits Veil's pods under the administrators' LimitRanges and quotas, and `veil doctor` says where not."""

from dataclasses import replace

import pytest

from tests.kubernetes.given import GivenNamespace, eventually
from tests.unit.features.kubernetes_member.objects.instances import HERE, container, pod_of, rendered
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Figures, Obj
from veil.client.command_line.check_results import Level
from veil.errors import Forbidden, InvalidInput
from veil.features.kubernetes_member import runtime_checks
from veil.features.kubernetes_member.kinds import PODS, QUOTAS
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.network.pod_network import pod_network
from veil.features.kubernetes_member.network.trial import trial_pod
from veil.features.kubernetes_member.room.placeholder import placeholder_pod
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

SETTINGS = KubernetesSettings(image=BUSYBOX_IMAGE)
WHOLE = Figures(cpu_milli=500, memory_bytes=1 << 30, disk_bytes=1 << 30, gpu_count=0)
ASKED = {"limits": {"cpu": "500m", "memory": "1Gi"}}
DEFAULT = {"cpu": "200m", "memory": "256Mi"}


def gated(*containers: Obj, **template: object) -> Obj:
    network = pod_network(None, SETTINGS, own=False, gateway="192.0.2.1")
    objects = rendered({"containers": list(containers), **template}, replace(HERE, with_network=network.applied))
    return {"metadata": {"name": "gated"}, "spec": pod_of(objects)}


async def restrict(given: GivenNamespace, namespace: KubernetesNamespace, limits: Obj, hard: Obj) -> None:
    """Returns once the LimitRange and the quota are in force: a pod without figures is then changed, or refused for them."""
    named = {"apiVersion": "v1", "metadata": {"name": "rules"}}
    given.apply(
        named | {"kind": "LimitRange", "spec": {"limits": [{"type": "Container"} | limits]}},
        named | {"kind": "ResourceQuota", "spec": {"hard": {"cpu": "8", "memory": "32Gi"} | hard}},
    )

    async def holds() -> bool:
        if not (await namespace.list(QUOTAS))["items"][0].get("status", {}).get("used"):
            return False
        try:
            bare = {"metadata": {"name": "bare"}, "spec": {"containers": [container()]}}
            return bool((await namespace.create(PODS, bare, dry_run=True))["spec"]["containers"][0]["resources"])
        except (Forbidden, InvalidInput) as error:
            return "limits.cpu" in error.message

    await eventually("the rules", holds)


async def doctor(namespace: KubernetesNamespace) -> dict[str, Level]:
    found = runtime_checks.of_namespace(namespace, namespace.name, SETTINGS)
    return {one.check: one.level async for one in found if one.level is not Level.OK and one.check not in ("owner", "guard")}


@pytest.mark.short
@pytest.mark.parametrize(
    ("limits", "hard", "needs_figures"),
    [
        ({"default": DEFAULT}, {}, False),
        ({"min": {"cpu": "100m", "memory": "128Mi"}}, {}, True),
        ({"max": ASKED["limits"]}, {}, False),
        ({}, {"limits.cpu": "8", "limits.memory": "32Gi"}, True),
    ],
    ids=["default", "min", "max", "quota"],
)
async def test_placeholders_gates_and_trials_are_admitted(
    given: GivenNamespace, namespace: KubernetesNamespace, limits: Obj, hard: Obj, needs_figures: bool
) -> None:
    await restrict(given, namespace, limits, hard)
    two = gated(container(resources=ASKED), container("other", resources=ASKED))
    for pod in (placeholder_pod("room", WHOLE, SETTINGS), two, trial_pod("trial", ["listen"], SETTINGS)):
        await namespace.create(PODS, pod, dry_run=True)
    assert await doctor(namespace) == ({"pods without figures": Level.WARN} if needs_figures else {})


async def test_a_default_limit_bounds_containers_without_figures(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    await restrict(given, namespace, {"default": DEFAULT}, {})
    pod = gated(container(resources=ASKED), container("free"), initContainers=[container("init")])
    spec = (await namespace.create(PODS, pod, dry_run=True))["spec"]
    assert [one["resources"]["limits"] for one in (*spec["initContainers"], *spec["containers"])] == [
        ASKED["limits"],
        DEFAULT,
    ] * 2


async def test_the_doctor_tries_a_whole_placeholder(given: GivenNamespace, namespace: KubernetesNamespace) -> None:
    await restrict(given, namespace, {"max": DEFAULT | {"cpu": "1"}}, {})
    assert await doctor(namespace) == {"placeholders": Level.FAIL}
