"""Placeholders under the chart's quota, with Kubernetes' own scheduler."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass, replace

import pytest

from tests.kubernetes.given import GivenNamespace, eventually, give_namespace
from tests.kubernetes.rendered import rendered
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Figures, Generation, Obj, ObjectId, ReplicaKey, SystemClock, together
from veil.client.mirror import Mirror
from veil.errors import Forbidden
from veil.features.kubernetes_member.kinds import PODS, QUOTAS
from veil.features.kubernetes_member.marks import OWNER_NAME, instance_annotations, instance_labels
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.room.capacity import HeldCapacity
from veil.features.kubernetes_member.room.keeper import PERIOD_S, PlaceholderKeeper
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.model.kube_rules.quantity import parse_cpu

GPU = "example.com/gpu"
SETTINGS = KubernetesSettings(image=BUSYBOX_IMAGE, gpu_resource=GPU)
QUOTA = Figures(cpu_milli=1000, memory_bytes=400 << 20, disk_bytes=200 << 20, gpu_count=0)
KEY = ReplicaKey(ObjectId(bytes(32)), Generation(1), 0)
RESERVED_S = 3600.0


def sleeper(name: str, requests: Obj | None = None, **spec: object) -> Obj:
    limits = {name: count for name, count in (requests or {}).items() if name == GPU}
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sleep", "3600"]}
    container |= {"resources": {"requests": requests, "limits": limits}} if requests else {}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0} | spec
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def give_quota(given: GivenNamespace, *values: str) -> None:
    usual = ("quota.cpu=1", "quota.memory=400Mi", "quota.ephemeralStorage=200Mi", f"gpuResource={GPU}")
    given.apply(*rendered(given, "quota.yaml", *usual, *values))


@dataclass(frozen=True, slots=True)
class Member:
    namespace: KubernetesNamespace
    pods: Mirror
    capacity: HeldCapacity
    keeper: PlaceholderKeeper

    async def offers(self, figures: Figures) -> None:
        await eventually(f"an offer of {figures}", lambda: self.capacity.free() == figures)

    async def asks_for(self, figures: Figures) -> None:
        """Waits until all placeholders together ask for that."""
        await eventually("placeholders", lambda: together(one.figures for one in self.capacity.survey.placeholders) == figures)

    async def start(self, figures: Figures) -> None:
        """Accepts an Instance, and makes its pod."""
        assert self.capacity.reserve(KEY, figures, RESERVED_S)
        asked = {"cpu": f"{figures.cpu_milli}m"} | ({GPU: figures.gpu_count} if figures.gpu_count else {})
        pod = sleeper(KEY.text, asked, priorityClassName=SETTINGS.instance_priority)
        pod["metadata"] |= {"labels": instance_labels(KEY), "annotations": instance_annotations(KEY)}
        await self.namespace.create(PODS, pod)

    async def machine_of(self, name: str) -> str:
        """Waits until the pod runs."""
        await eventually(name, lambda: self.pods.objects.get(name, {}).get("status", {}).get("phase") == "Running")
        return str(self.pods.objects[name]["spec"]["nodeName"])


@pytest.fixture
async def member(given: GivenNamespace, namespace: KubernetesNamespace) -> AsyncIterator[Member]:
    def strangers() -> str:
        return given.cluster.kubectl("get", "pods", "--all-namespaces", "--output=name")

    await eventually("the end of earlier tests' pods, which take room", lambda: not strangers())
    given.kubectl("create", "configmap", OWNER_NAME)
    await namespace.start_driver()
    pods, quotas, clock = Mirror(namespace, PODS), Mirror(namespace, QUOTAS), SystemClock()
    capacity = HeldCapacity(clock, SETTINGS, pods=pods, quotas=quotas)
    keeper = PlaceholderKeeper(namespace, capacity, clock, SETTINGS)

    async def keep() -> None:
        while True:
            await keeper.sync()
            await asyncio.sleep(PERIOD_S)

    tasks = [asyncio.create_task(work) for work in (pods.run(), quotas.run(), keep())]
    yield Member(namespace, pods, capacity, keeper)
    assert [task.exception() for task in tasks if task.done()] == []
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


@pytest.fixture
def neighbours(given: GivenNamespace, member: Member) -> Iterator[GivenNamespace]:
    """Another namespace of the same cluster."""
    name = f"beside-{given.config.namespace}"
    yield give_namespace(given.cluster, name)
    given.cluster.kubectl("delete", "namespace", name, "--wait=false")


def phases(neighbours: GivenNamespace) -> dict[str, str]:
    pods = json.loads(neighbours.kubectl("get", "pods", "--output=json"))["items"]
    return {pod["metadata"]["name"]: pod["status"]["phase"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}


async def fill(neighbours: GivenNamespace, machine: str, *, but_milli: int = 0, **spec: object) -> None:
    """Runs a pod, named as the machine, that leaves so much of its CPU."""
    whole = parse_cpu(neighbours.kubectl("get", "node", machine, "--output=jsonpath={.status.allocatable.cpu}"))
    neighbours.apply(sleeper(machine, {"cpu": f"{whole - but_milli}m"}, nodeSelector={"kubernetes.io/hostname": machine}, **spec))
    await eventually("the neighbour's pod", lambda: phases(neighbours)[machine] == "Running")


def machines(given: GivenNamespace) -> list[str]:
    return [node.name for node in given.cluster.nodes]


async def test_the_offer_follows_the_quota_and_the_instances(given: GivenNamespace, member: Member) -> None:
    await eventually("the complaint", lambda: "ResourceQuota" in member.keeper.problem)
    give_quota(given)
    await member.offers(QUOTA)
    assert (member.capacity.total(), len(member.capacity.survey.held_by_machine()), member.keeper.problem) == (QUOTA, 1, "")

    await member.start(replace(NOTHING, cpu_milli=300))
    assert member.capacity.free().cpu_milli == 700
    await member.machine_of(KEY.text)
    await member.asks_for(replace(QUOTA, cpu_milli=700))
    await member.offers(replace(QUOTA, cpu_milli=700))

    give_quota(given, "quota.cpu=400m", "quota.memory=0.1Gi")
    smaller = replace(QUOTA, cpu_milli=100, memory_bytes=(1 << 30) // 10)
    await member.asks_for(smaller)
    await member.offers(smaller)

    member.capacity.off_duty = True
    await member.asks_for(NOTHING)


async def test_in_a_full_cluster_placeholders_give_way_and_no_other_pod_does(
    given: GivenNamespace, member: Member, neighbours: GivenNamespace
) -> None:
    first, second = machines(given)
    given.kubectl("create", "priorityclass", "humble", "--value=-5")
    await fill(neighbours, first, but_milli=750, priorityClassName="humble")
    await fill(neighbours, second, priorityClassName="humble")
    give_quota(given)
    await eventually("what fits", lambda: member.capacity.free().cpu_milli == 750)
    assert not member.capacity.reserve(KEY, replace(NOTHING, cpu_milli=751), RESERVED_S)

    await member.start(replace(NOTHING, cpu_milli=500))
    assert await member.machine_of(KEY.text) == first
    await eventually("the rest", lambda: member.capacity.free().cpu_milli == 250)

    neighbours.apply(sleeper("late", {"cpu": "250m"}))
    await eventually("the later pod", lambda: phases(neighbours)["late"] == "Running")
    await eventually("no offer", lambda: member.capacity.free().cpu_milli == 0)
    assert (phases(neighbours), member.keeper.problem) == (dict.fromkeys((first, second, "late"), "Running"), "")

    neighbours.kubectl("delete", "pod", "late")
    await eventually("the offer's return", lambda: member.capacity.free().cpu_milli == 250)


async def test_a_cordoned_machine_is_not_offered_again_and_can_be_drained(
    given: GivenNamespace, member: Member, neighbours: GivenNamespace
) -> None:
    first, second = machines(given)
    await fill(neighbours, second)
    give_quota(given)
    await member.offers(QUOTA)
    try:
        given.kubectl("cordon", first)
        await member.start(replace(NOTHING, cpu_milli=500))
        await eventually("the placeholders' end", lambda: first not in member.capacity.survey.held_by_machine())
        await member.namespace.delete(PODS, KEY.text)
        member.capacity.release(KEY)
        assert member.capacity.free().cpu_milli == 0

        given.kubectl("uncordon", first)
        await eventually("the offer's return", lambda: member.capacity.free().cpu_milli == QUOTA.cpu_milli)
        given.kubectl("drain", first)
        await eventually("no offer", lambda: member.capacity.free().cpu_milli == 0)
    finally:
        given.kubectl("uncordon", first)


async def test_gpus_are_held_with_cpu_beside_them(given: GivenNamespace, member: Member) -> None:
    _, second = machines(given)

    def advertise(count: str | None) -> None:
        status = json.dumps({"status": {"capacity": {GPU: count}, "allocatable": {GPU: count}}})
        given.kubectl("patch", "node", second, "--subresource=status", "--type=merge", f"--patch={status}")

    advertise("1")
    try:
        give_quota(given, "quota.gpus=2")
        await eventually("the GPU", lambda: member.capacity.free().gpu_count == 1)
        await member.start(replace(NOTHING, cpu_milli=200, gpu_count=1))
        assert await member.machine_of(KEY.text) == second
        await eventually("an offer without", lambda: member.capacity.free().cpu_milli and not member.capacity.free().gpu_count)
    finally:
        advertise(None)


async def test_a_quota_over_all_pods_leaves_the_instance_room_beside_the_placeholders(
    given: GivenNamespace, member: Member
) -> None:
    given.kubectl("create", "quota", "all", "--hard=requests.cpu=1100m")
    given.apply(sleeper("node", {"cpu": "100m"}))
    await member.machine_of("node")
    give_quota(given)
    await member.offers(replace(QUOTA, cpu_milli=500))
    await member.start(replace(NOTHING, cpu_milli=500))
    await member.machine_of(KEY.text)
    await member.asks_for(replace(QUOTA, cpu_milli=250))


async def test_the_charts_own_pods_have_a_quota_apart(given: GivenNamespace, member: Member) -> None:
    give_quota(given)
    await member.offers(QUOTA)
    await member.namespace.create(PODS, sleeper("node", {"cpu": "100m", "memory": "384Mi"}))
    await member.namespace.create(PODS, sleeper("names-nothing"))
    await member.machine_of("node")
    assert member.capacity.total() == QUOTA
    for spec in ({}, {"priorityClassName": SETTINGS.instance_priority}):
        with pytest.raises(Forbidden, match="exceeded quota"):
            await member.namespace.create(PODS, sleeper("large", {"cpu": "2"}, **spec))
