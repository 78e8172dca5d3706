"""What a cluster offers, and how its placeholders follow, in virtual time."""

import asyncio
import logging
from collections.abc import AsyncIterator
from dataclasses import replace

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.features.kubernetes_member.stored_namespace import StoredNamespace
from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Figures, Generation, Obj, ObjectId, ReplicaKey
from veil.client.mirror import RETRY_MAX_S, Mirror
from veil.errors import Forbidden
from veil.features.kubernetes_member.kinds import PODS, QUOTAS
from veil.features.kubernetes_member.marks import PodRole, instance_annotations, instance_labels
from veil.features.kubernetes_member.room import keeper
from veil.features.kubernetes_member.room.capacity import HeldCapacity
from veil.features.kubernetes_member.room.keeper import ENDED_PAUSE_S, PERIOD_S, TROUBLE_S, UNSCHEDULABLE_S, PlaceholderKeeper
from veil.features.kubernetes_member.room.quotas import DISK_ANNOTATION

pytestmark = pytest.mark.looptime

SETTINGS = KubernetesSettings(image="veil:1", image_pull_secrets=("login",), gpu_resource="amd.com/gpu")
QUOTA = Figures(cpu_milli=2000, memory_bytes=8 << 30, disk_bytes=16 << 30, gpu_count=0)
HARD = {"requests.cpu": "2", "requests.memory": "8Gi"}
FIRST, SECOND = (ReplicaKey(ObjectId(bytes(32)), Generation(1), replica) for replica in range(2))
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
UNSCHEDULABLE = {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}
TTL_S = 1000.0


def cpu(milli: int) -> Figures:
    return replace(NOTHING, cpu_milli=milli)


class Scene:
    def __init__(self) -> None:
        self.namespace, clock = StoredNamespace(), LoopClock()
        self.is_heard = True
        self.mirrors = pods, quotas = Mirror(self.namespace, PODS), Mirror(self.namespace, QUOTAS)
        self.capacity = HeldCapacity(clock, SETTINGS, pods=pods, quotas=quotas, closed=lambda: not self.is_heard, instances_max=3)
        self.keeper = PlaceholderKeeper(self.namespace, self.capacity, clock, SETTINGS)

    def give(self, hard: dict[str, str]) -> None:
        for name in (SETTINGS.instance_priority, SETTINGS.placeholder_priority):
            scope = {"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In", "values": [name]}]}
            metadata = {"name": name, "annotations": {DISK_ANNOTATION: str(QUOTA.disk_bytes)}}
            self.namespace.put(QUOTAS, {"metadata": metadata, "spec": {"hard": hard, "scopeSelector": scope}})

    async def settle(self, for_s: float = 3 * PERIOD_S) -> None:
        for _ in range(round(for_s / PERIOD_S)):
            await asyncio.sleep(PERIOD_S / 2)
            await self.keeper.sync()
            await asyncio.sleep(PERIOD_S / 2)

    @property
    def placeholders(self) -> list[Obj]:
        return self.namespace.all(PODS, PodRole.PLACEHOLDER.selector)

    @property
    def asked_milli(self) -> int:
        return sum(int(pod["spec"]["containers"][0]["resources"]["requests"]["cpu"][:-1]) for pod in self.placeholders)

    @property
    def uids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.placeholders}

    async def run(self, machine: str = "a", count: int | None = None, status: Obj = READY) -> None:
        """Gives waiting placeholders a machine."""
        await self.settle()
        for pod in [pod for pod in self.placeholders if "nodeName" not in pod["spec"]][:count]:
            self.namespace.put(PODS, {"metadata": pod["metadata"], "spec": {"nodeName": machine}, "status": status})
        await self.settle()

    def evict(self, count: int) -> None:
        for pod in self.placeholders[:count]:
            self.namespace.drop(PODS, pod["metadata"]["name"])

    def pod(self, key: ReplicaKey, milli: int, machine: str = "", *, name: str = "", **status: object) -> None:
        metadata = {"name": name or key.text, "labels": instance_labels(key), "annotations": instance_annotations(key)}
        spec = {"containers": [{"resources": {"requests": {"cpu": f"{milli}m"}}}], "nodeName": machine}
        self.namespace.put(PODS, {"metadata": metadata, "spec": spec, "status": status})


@pytest.fixture
async def scene(caplog: pytest.LogCaptureFixture) -> AsyncIterator[Scene]:
    made = Scene()
    made.give(HARD)
    caplog.set_level(logging.DEBUG, "veil.features.kubernetes_member.room")
    tasks = [asyncio.create_task(mirror.run()) for mirror in made.mirrors]
    yield made
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)
    assert not [record for record in caplog.get_records("call") if record.name.startswith("veil.features.kubernetes_member.room")]


async def test_only_running_placeholders_are_offered(scene: Scene) -> None:
    await scene.run(count=2, status={"phase": "Pending"})
    assert (scene.asked_milli, scene.capacity.total(), scene.capacity.free()) == (2000, QUOTA, NOTHING)
    assert not scene.capacity.reserve(FIRST, NOTHING, TTL_S)
    await scene.run(count=4)
    assert scene.capacity.free() == Figures(cpu_milli=1000, memory_bytes=4 << 30, disk_bytes=8 << 30, gpu_count=0)
    assert scene.keeper.problem == ""


@pytest.mark.parametrize(
    "change",
    [
        {"metadata": {"deletionTimestamp": "now"}},
        {"status": {"conditions": [{"type": "Ready", "status": "False"}]}},
        {"status": {"conditions": [{"type": "Ready", "status": "True"}, {"type": "DisruptionTarget", "status": "True"}]}},
    ],
    ids=["leaves", "dead machine", "preempted"],
)
async def test_a_placeholder_in_doubt_holds_nothing(scene: Scene, change: Obj) -> None:
    await scene.run()
    scene.namespace.put(PODS, change | {"metadata": change.get("metadata", {}) | {"name": "veil-room-0"}})
    await scene.settle()
    assert scene.capacity.free().cpu_milli == 1750


async def test_the_largest_instance_is_what_one_machine_holds(scene: Scene) -> None:
    await scene.run("a", 3)
    await scene.run("b", 5)
    assert not scene.capacity.reserve(FIRST, cpu(1251), TTL_S)
    assert scene.capacity.reserve(FIRST, cpu(1250), TTL_S)


async def test_a_promise_is_taken_off_and_its_placeholders_stay(scene: Scene) -> None:
    await scene.run()
    before = scene.uids
    assert scene.capacity.reserve(FIRST, cpu(1500), ttl_s=10.0)
    scene.pod(FIRST, 1500)
    await scene.settle()
    assert (scene.capacity.free().cpu_milli, scene.uids) == (500, before)
    assert not scene.capacity.reserve(SECOND, cpu(501), TTL_S)
    scene.namespace.drop(PODS, FIRST.text)
    await scene.settle(10.0)
    assert scene.capacity.free() == QUOTA


async def test_placeholders_that_were_evicted_for_an_instance_are_not_made_again(scene: Scene) -> None:
    await scene.run()
    assert scene.capacity.reserve(FIRST, cpu(500), TTL_S)
    scene.evict(2)
    scene.pod(FIRST, 500, nominatedNodeName="a", **UNSCHEDULABLE)
    await scene.settle(2 * UNSCHEDULABLE_S)
    assert (scene.asked_milli, scene.capacity.free().cpu_milli) == (1500, 1000)
    scene.pod(FIRST, 500, "a")
    await scene.settle()
    assert (scene.asked_milli, scene.capacity.free().cpu_milli) == (1500, 1500)


async def test_an_instance_that_found_other_room_counts_at_once(scene: Scene) -> None:
    await scene.run()
    assert scene.capacity.reserve(FIRST, cpu(600), TTL_S)
    scene.pod(FIRST, 100, "b")
    await asyncio.sleep(PERIOD_S)
    assert (scene.asked_milli, scene.capacity.free().cpu_milli) == (2000, 1400)
    await scene.run()
    assert (scene.asked_milli, scene.capacity.free().cpu_milli) == (1400, 1400)


async def test_pods_count_without_a_promise_until_they_have_ended(scene: Scene) -> None:
    scene.pod(FIRST, 600, "a")
    scene.pod(FIRST, 600, name="successor")
    await scene.run()
    assert (scene.asked_milli, scene.capacity.free().cpu_milli) == (1400, 800)
    scene.namespace.drop(PODS, "successor")
    scene.pod(FIRST, 600, "a", phase="Succeeded")
    await scene.run()
    assert scene.capacity.free() == QUOTA


async def test_others_who_take_the_room_shrink_the_offer(scene: Scene) -> None:
    await scene.run()
    scene.evict(6)
    await scene.settle(2 * TROUBLE_S)
    assert (scene.asked_milli, scene.capacity.free().cpu_milli, scene.keeper.problem) == (2000, 500, "")


async def test_a_quota_that_shrinks_shrinks_the_offer_before_placeholders_go(scene: Scene) -> None:
    await scene.run()
    scene.give(HARD | {"requests.cpu": "700m"})
    await asyncio.sleep(PERIOD_S)
    assert (scene.asked_milli, scene.capacity.free().cpu_milli) == (2000, 700)
    await scene.settle()
    assert scene.asked_milli == 700


async def test_without_a_quota_nothing_is_held(scene: Scene) -> None:
    await scene.run()
    scene.namespace.drop(QUOTAS, SETTINGS.instance_priority)
    await scene.settle()
    assert (scene.capacity.closed, scene.placeholders, scene.keeper.problem) == (True, [], keeper.NO_QUOTA)


async def test_a_node_that_is_out_of_touch_offers_nothing_and_changes_nothing(scene: Scene) -> None:
    await scene.run()
    scene.namespace.set_away(True)
    await scene.settle()
    assert (scene.capacity.closed, scene.capacity.free(), "API server" in scene.keeper.problem) == (True, NOTHING, True)
    scene.namespace.set_away(False)
    scene.is_heard = False
    scene.evict(1)
    await scene.settle(2 * RETRY_MAX_S)
    assert (scene.capacity.closed, scene.asked_milli) == (True, 1750)
    scene.is_heard = True
    assert scene.capacity.free().cpu_milli == 1750


async def test_outside_its_hours_it_holds_only_what_is_promised(scene: Scene) -> None:
    await scene.run()
    assert scene.capacity.reserve(FIRST, cpu(300), TTL_S)
    scene.capacity.off_duty = True
    await scene.settle()
    assert (scene.capacity.free(), scene.asked_milli) == (NOTHING, 300)


@pytest.mark.parametrize(("hard", "most"), [({}, 3), ({"pods": "2"}, 2)])
async def test_the_operator_and_the_quota_bound_the_number_of_instances(scene: Scene, hard: dict[str, str], most: int) -> None:
    scene.give(HARD | hard)
    await scene.run()
    assert sum(scene.capacity.reserve(number, NOTHING, TTL_S) for number in range(9)) == most
    assert (scene.capacity.full, len(scene.placeholders)) == (True, 2 if hard else 8)


async def test_the_machine_with_a_gpu_is_offered_first(scene: Scene) -> None:
    scene.give(HARD | {"requests.amd.com/gpu": "1"})
    await scene.run("with", 1)
    await scene.run("without")
    first = scene.placeholders[0]["spec"]
    assert (first["containers"][0]["resources"]["limits"], first["imagePullSecrets"]) == (
        first["containers"][0]["resources"]["requests"] | {"amd.com/gpu": "1"},
        [{"name": "login"}],
    )
    assert (scene.capacity.free().gpu_count, scene.capacity.free().cpu_milli) == (1, 250)


async def test_placeholders_that_an_instance_cannot_replace_are_made_anew_once(scene: Scene) -> None:
    await scene.run("small", 1)
    small = {pod["metadata"]["uid"] for pod in scene.placeholders if "nodeName" in pod["spec"]}
    await scene.run("cordoned")
    before = scene.uids
    scene.pod(FIRST, 500, **UNSCHEDULABLE)
    await scene.settle(UNSCHEDULABLE_S - 1)
    assert scene.uids == before
    await scene.settle(2 * PERIOD_S)
    after = scene.uids
    assert before & after == small
    await scene.run("other")
    await scene.settle(3 * UNSCHEDULABLE_S)
    assert scene.uids == after


async def test_a_lasting_refusal_is_reported_without_its_words(scene: Scene) -> None:
    def refuse(verb: str, _: str) -> None:
        if verb == "create":
            raise Forbidden("exceeded quota: requests.cpu=1234m")

    scene.namespace.before = refuse
    await scene.settle(TROUBLE_S - 1)
    assert scene.keeper.problem == ""
    await scene.settle()
    assert scene.keeper.problem == keeper.REFUSED
    scene.namespace.before = lambda *_: None
    await scene.settle()
    assert scene.keeper.problem == ""


async def test_an_image_that_cannot_be_pulled_is_reported(scene: Scene) -> None:
    await scene.run(status={"containerStatuses": [{"state": {"waiting": {"reason": "ImagePullBackOff"}}}]})
    await scene.settle(TROUBLE_S)
    assert scene.keeper.problem == keeper.NOT_STARTING


async def test_placeholders_that_keep_ending_are_replaced_slowly_and_reported(scene: Scene) -> None:
    for _ in range(round(2 * TROUBLE_S / (6 * PERIOD_S))):
        await scene.run(status={"phase": "Failed"})
    assert 2 <= scene.namespace.requests.count(("create", "veil-room-0")) <= 2 * TROUBLE_S / ENDED_PAUSE_S
    assert scene.keeper.problem == keeper.NOT_STARTING
    await scene.settle(2 * ENDED_PAUSE_S)
    assert (scene.asked_milli, scene.keeper.problem) == (2000, "")


async def test_a_view_that_is_a_moment_old_makes_no_placeholder_twice(scene: Scene) -> None:
    await asyncio.sleep(PERIOD_S)
    for hard, milli in ((HARD, 2000), (HARD | {"requests.cpu": "1100m"}, 1100)):
        scene.give(hard)
        await asyncio.sleep(PERIOD_S)
        await scene.keeper.sync()
        made = scene.uids
        await scene.keeper.sync()
        assert (scene.asked_milli, scene.uids) == (milli, made)
    await scene.settle(2 * TROUBLE_S)
    assert scene.keeper.problem == ""
