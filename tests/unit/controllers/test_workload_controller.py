"""The Workload controller against an API in memory: it comes to rest, alone per Workload, whatever fails on the way."""

import asyncio
import random
from collections.abc import AsyncIterator
from copy import deepcopy
from typing import Any

import pytest

from controllers.workload import (
    CREATED_AT_ONCE,
    FIRST_SWEEP_S,
    ORPHAN_GRACE_S,
    SWEEP_S,
    SWEPT_PER_S,
    WorkloadController,
    WorkloadName,
)
from veil.base.types import Obj, rfc3339
from veil.client.kinds import Resource
from veil.errors import AlreadyExists, Conflict, NodeUnavailable, NotFound
from veil.model.rollout.instance import new_instance

pytestmark = pytest.mark.looptime


KEY = WorkloadName("shop", "web")


class MemoryApi:
    """Workloads and Instances; every call takes a moment, fails on demand and is counted."""

    def __init__(self) -> None:
        self.objects: dict[tuple[str, str, str], Obj] = {}
        self.calls: list[str] = []
        self.failures = 0
        self.changing: dict[str, int] = {}
        self.most_at_once = 0
        self.overlaps = 0
        self._uids = 0

    async def _enter(self, verb: str) -> None:
        self.calls.append(verb)
        await asyncio.sleep(0.01)
        if self.failures > 0:
            self.failures -= 1
            raise NodeUnavailable("the node is away")

    def put(self, kind: str, obj: Obj) -> Obj:
        self._uids += 1
        obj = deepcopy(obj)
        obj["metadata"]["uid"] = f"uid-{self._uids}"
        self.objects[kind, obj["metadata"]["namespace"], obj["metadata"]["name"]] = obj
        return obj

    def workload(self, replicas: int = 2, generation: int = 1, name: str = "web", **metadata: Any) -> None:
        given = {"name": name, "namespace": "shop", "generation": generation, **metadata}
        self.put("Workload", {"kind": "Workload", "metadata": given, "spec": {"replicas": replicas}})

    def instances(self, name: str = "web") -> set[str]:
        return {
            obj["metadata"]["name"]
            for (kind, _, _), obj in self.objects.items()
            if kind == "Instance" and obj["spec"]["workload"] == name
        }

    def ready(self) -> None:
        for (kind, _, _), obj in self.objects.items():
            if kind == "Instance":
                obj["status"] = {"phase": "Running", "ready": True}

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        await self._enter("find")
        return deepcopy(self.objects.get((resource.kind, namespace, name)))

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj:
        await self._enter(f"list {resource.kind}")
        key, _, value = labels.partition("=")
        return {
            "items": [
                deepcopy(obj)
                for (kind, of, _), obj in self.objects.items()
                if kind == resource.kind and namespace in ("", of) and (not key or obj["metadata"]["labels"].get(key) == value)
            ]
        }

    async def create(self, resource: Resource, obj: Obj, namespace: str = "") -> Obj:
        await self._changing(obj["metadata"]["name"], "create")
        if (resource.kind, namespace, obj["metadata"]["name"]) in self.objects:
            raise AlreadyExists("there already")
        return self.put(resource.kind, obj)

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj:
        await self._changing(name, "delete")
        live = self.objects.get((resource.kind, namespace, name))
        if live is None:
            raise NotFound("gone")
        if uid != live["metadata"]["uid"]:
            raise Conflict("another one")
        return self.objects.pop((resource.kind, namespace, name))

    async def _changing(self, name: str, verb: str) -> None:
        self.changing[name] = self.changing.get(name, 0) + 1
        self.most_at_once = max(self.most_at_once, sum(self.changing.values()))
        self.overlaps += self.changing[name] > 1
        try:
            await self._enter(verb)
        finally:
            self.changing[name] -= 1


@pytest.fixture
def api() -> MemoryApi:
    return MemoryApi()


def wall_s() -> float:
    return 1_700_000_000.0 + asyncio.get_running_loop().time()


@pytest.fixture
async def controller(api: MemoryApi) -> AsyncIterator[WorkloadController]:
    made = WorkloadController(api, now_s=wall_s, wall_s=wall_s)
    made.queue.start()
    yield made
    await made.queue.close()


async def rest(controller: WorkloadController) -> None:
    while not controller.queue.idle:
        await asyncio.sleep(0.001)


async def look(controller: WorkloadController, key: WorkloadName = KEY) -> None:
    controller.queue.add(key)
    await rest(controller)


async def sweep(controller: WorkloadController) -> None:
    await controller.sweep()
    await rest(controller)


async def test_created_scaled_and_deleted(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(2)
    await look(controller)
    assert api.instances() == {"web-1-0", "web-1-1"}
    api.ready()
    api.workload(1)
    await look(controller)
    assert api.instances() == {"web-1-0"}
    controller.workload_changed(api.objects.pop(("Workload", "shop", "web")), gone=True)
    await rest(controller)
    assert api.instances() == set()


async def test_an_old_instance_stays_until_the_new_one_was_ready_for_long_enough(api: MemoryApi) -> None:
    clock = [1_700_000_000.0]
    controller = WorkloadController(api, wall_s=lambda: clock[0])
    controller.queue.start()
    api.workload(1)
    await look(controller)
    api.ready()
    api.workload(1, 2)
    api.objects["Workload", "shop", "web"]["spec"]["minReadySeconds"] = 30
    await look(controller)
    api.ready()
    since = {"type": "Ready", "status": "True", "lastTransitionTime": rfc3339(clock[0])}
    api.objects["Instance", "shop", "web-2-0"]["status"]["conditions"] = [since]
    for later_s, there in ((0, {"web-1-0", "web-2-0"}), (29, {"web-1-0", "web-2-0"}), (1, {"web-2-0"})):
        clock[0] += later_s
        await sweep(controller)
        assert api.instances() == there
    await controller.queue.close()


async def test_nobody_waits_for_the_next_sweep_once_it_was_ready_for_long_enough(
    api: MemoryApi, controller: WorkloadController
) -> None:
    api.workload(1)
    await look(controller)
    api.workload(1, 2)
    api.objects["Workload", "shop", "web"]["spec"]["minReadySeconds"] = 5
    await look(controller)
    api.ready()
    since = {"type": "Ready", "status": "True", "lastTransitionTime": rfc3339(wall_s())}
    api.objects["Instance", "shop", "web-2-0"]["status"]["conditions"] = [since]
    await look(controller)
    await asyncio.sleep(4)
    assert api.instances() == {"web-1-0", "web-2-0"}
    await asyncio.sleep(1.5)
    assert api.instances() == {"web-2-0"}


async def test_a_new_generation_rolls(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(1)
    await look(controller)
    api.ready()
    api.workload(1, 2)
    await look(controller)
    assert api.instances() == {"web-1-0", "web-2-0"}
    api.ready()
    await look(controller)
    assert api.instances() == {"web-2-0"}


async def test_scaling_leaves_the_instances_of_the_template(api: MemoryApi, controller: WorkloadController) -> None:
    uids = set()
    for generation, replicas in enumerate((1, 3, 2, 1), start=4):
        api.workload(replicas, generation, annotations={"veil.dev/template-generation": "4"})
        controller.workload_changed(api.objects["Workload", "shop", "web"], gone=False)
        await rest(controller)
        api.ready()
        assert api.instances() == {f"web-4-{replica}" for replica in range(replicas)}
        uids.add(api.objects["Instance", "shop", "web-4-0"]["metadata"]["uid"])
    assert len(uids) == 1
    api.workload(1, 7, annotations={"veil.dev/template-generation": "7"})
    controller.workload_changed(api.objects["Workload", "shop", "web"], gone=False)
    await rest(controller)
    assert api.instances() == {"web-4-0", "web-7-0"}


async def test_a_workload_that_is_being_deleted_loses_its_instances(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(2)
    await look(controller)
    api.workload(2, deletionTimestamp="2026-01-01T00:00:00Z")
    await look(controller)
    assert api.instances() == set()


async def test_instances_of_a_workload_not_read_yet_are_kept_for_a_while(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(1)
    await look(controller)
    workload = api.objects.pop(("Workload", "shop", "web"))
    await sweep(controller)
    api.objects["Workload", "shop", "web"] = workload
    await asyncio.sleep(ORPHAN_GRACE_S + 1)
    await sweep(controller)
    await look(controller)
    assert api.instances() == {"web-1-0"}
    del api.objects["Workload", "shop", "web"]
    await sweep(controller)
    assert api.instances() == {"web-1-0"}
    await asyncio.sleep(ORPHAN_GRACE_S)
    await sweep(controller)
    assert api.instances() == set()


async def test_the_sweep_repairs_what_no_event_told(api: MemoryApi, controller: WorkloadController) -> None:
    for number in range(5):
        api.workload(2, name=f"w{number}")
    await sweep(controller)
    assert all(len(api.instances(f"w{number}")) == 2 for number in range(5))
    api.calls.clear()
    await sweep(controller)
    assert api.calls == ["list Workload", "list Instance"]


@pytest.mark.parametrize("workloads", [500, 2000])
async def test_sweeps_read_as_many_objects_a_second_at_any_size(
    api: MemoryApi, controller: WorkloadController, workloads: int
) -> None:
    for number in range(workloads):
        api.workload(0, name=f"w{number}")
    controller.queue.add(None)
    await asyncio.sleep(79)
    assert api.calls.count("list Workload") * workloads == 80 * SWEPT_PER_S


async def test_a_new_watch_has_a_missed_deletion_found_without_the_long_pause(
    api: MemoryApi, controller: WorkloadController
) -> None:
    for number in range(2000):
        api.workload(0, name=f"w{number}")
    api.workload(1)
    controller.queue.add(None)
    await asyncio.sleep(1)
    assert api.instances() == {"web-1-0"}
    del api.objects["Workload", "shop", "web"]
    controller.watch_began()
    await asyncio.sleep(FIRST_SWEEP_S + ORPHAN_GRACE_S + 1)
    assert api.instances() == set()


async def test_failures_are_tried_again(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(3)
    api.failures = 4
    await look(controller)
    await asyncio.sleep(0.6)
    assert len(api.instances()) == 3


async def test_failures_are_tried_ever_more_rarely_and_the_sweep_waits_for_no_pause(
    api: MemoryApi, controller: WorkloadController
) -> None:
    api.workload(3)
    api.failures = 1000
    await look(controller)
    await asyncio.sleep(10 * SWEEP_S)
    assert 15 <= api.calls.count("find") <= 21
    api.failures = 0
    await sweep(controller)
    assert len(api.instances()) == 3


async def test_the_sweep_comes_again_whatever_fails(api: MemoryApi, controller: WorkloadController) -> None:
    api.failures = 3
    controller.queue.add(None)
    await asyncio.sleep(1)
    api.workload(1)
    await asyncio.sleep(SWEEP_S - 2)
    assert api.instances() == set()
    await asyncio.sleep(2)
    assert api.instances() == {"web-1-0"}


async def test_one_instance_is_never_changed_twice_at_once_and_bursts_collapse(
    api: MemoryApi, controller: WorkloadController
) -> None:
    api.workload(5)
    for _ in range(25):
        controller.queue.add(KEY)
        await asyncio.sleep(0.001)
    await rest(controller)
    assert (len(api.instances()), api.overlaps) == (5, 0)
    assert api.calls.count("find") == 2


async def test_instances_are_created_several_at_a_time(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(30)
    controller.queue.add(KEY)
    await rest(controller)
    assert (len(api.instances()), api.calls.count("create"), api.most_at_once) == (30, 30, CREATED_AT_ONCE)


async def test_a_twin_without_the_queue_is_caught(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(5)
    await asyncio.gather(*(controller._look(KEY) for _ in range(3)))
    assert api.overlaps > 0


async def test_only_changes_that_matter_are_a_reason_to_look(api: MemoryApi, controller: WorkloadController) -> None:
    api.workload(1)
    workload = api.objects["Workload", "shop", "web"]
    controller.workload_changed(workload, gone=False)
    await rest(controller)
    made = api.objects["Instance", "shop", "web-1-0"]
    controller.instance_changed(made, gone=False)
    await rest(controller)
    api.calls.clear()
    for second in range(20):
        controller.instance_changed({**made, "status": {"observedAt": str(second)}}, gone=False)
        await rest(controller)
        controller.workload_changed({**workload, "status": {"readyReplicas": second}}, gone=False)
        await rest(controller)
    assert api.calls == []
    controller.instance_changed({**made, "status": {"phase": "Running", "ready": True}}, gone=False)
    await rest(controller)
    assert api.calls == [], "with exactly its replicas there, it does not matter how they fare"
    controller.instance_changed({**made, "status": {"phase": "Terminating"}}, gone=False)
    await rest(controller)
    assert api.calls.count("find") == 1
    del api.objects["Instance", "shop", "web-1-0"]
    controller.instance_changed(made, gone=True)
    await rest(controller)
    assert api.instances() == {"web-1-0"}
    del api.objects["Workload", "shop", "web"]
    controller.workload_changed(workload, gone=True)
    await rest(controller)
    assert api.instances() == set()


async def test_a_rollout_goes_on_by_events_after_the_workload_was_steady(api: MemoryApi, controller: WorkloadController) -> None:
    async def tell() -> None:
        for (kind, _, _), obj in list(api.objects.items()):
            (controller.workload_changed if kind == "Workload" else controller.instance_changed)(deepcopy(obj), gone=False)
        await rest(controller)

    api.workload(1)
    await tell()
    await tell()
    api.workload(1, 2)
    await tell()
    await tell()
    assert api.instances() == {"web-1-0", "web-2-0"}
    api.calls.clear()
    api.objects["Instance", "shop", "web-1-0"]["status"] = {"phase": "Running", "ready": True}
    await tell()
    assert "find" in api.calls
    api.ready()
    await tell()
    assert api.instances() == {"web-2-0"}
    await look(controller)
    api.put("Instance", new_instance(api.objects["Workload", "shop", "web"], 2, 2))
    await tell()
    assert api.instances() == {"web-2-0"}, "one that a winner reports is seen though the Workload was steady"


@pytest.mark.parametrize("seed", range(5))
async def test_random_changes_come_to_rest(api: MemoryApi, controller: WorkloadController, seed: int) -> None:
    chance = random.Random(seed)
    generations = dict.fromkeys(["a", "b", "c"], 0)
    for _ in range(40):
        name = chance.choice(sorted(generations))
        generations[name] += 1
        if chance.random() < 0.2:
            api.objects.pop(("Workload", "shop", name), None)
        else:
            api.workload(chance.randrange(5), generations[name], name)
        api.failures = chance.choice([0, 0, 0, 2, 9])
        await look(controller, WorkloadName("shop", name))
        if chance.random() < 0.5:
            api.ready()
    api.failures = 0
    for _ in range(30):
        api.ready()
        await sweep(controller)
        await asyncio.sleep(1)
    for name in generations:
        workload = api.objects.get(("Workload", "shop", name))
        wanted = workload["spec"]["replicas"] if workload else 0
        generation = workload["metadata"]["generation"] if workload else 0
        assert api.instances(name) == {f"{name}-{generation}-{replica}" for replica in range(wanted)}
