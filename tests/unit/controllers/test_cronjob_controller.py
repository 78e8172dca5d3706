"""The CronJob controller against an API in memory, in virtual time."""

import asyncio
from collections.abc import Collection
from copy import deepcopy
from typing import Any

import pytest

from controllers.cronjob import LOOK_S, CronJobController
from veil.base.types import Obj
from veil.client.kinds import Resource
from veil.errors import AlreadyExists, ChainUnavailable, NotFound
from veil.model.manifest.ending import WorkOutcome

pytestmark = pytest.mark.looptime

NOON_S = 1_767_268_800


class MemoryApi:
    def __init__(self) -> None:
        self.objects: dict[tuple[str, str], Obj] = {}
        self.begun: list[str] = []
        self.away = False
        self.finds = 0
        self.slow_s = 0.0

    def put(self, kind: str, obj: Obj) -> Obj:
        self.objects[kind, obj["metadata"]["name"]] = deepcopy({"metadata": {}, **obj})
        return obj

    def end(self, name: str, condition: str = "Complete") -> None:
        self.objects["Workload", name]["status"] = {"active": 0, "conditions": [{"type": condition, "status": "True"}]}

    def record(self, name: str, reason: str) -> None:
        self.objects["Workload", name]["status"]["ended"] = WorkOutcome(1, 1, reason, NOON_S).to_status()

    def runs(self) -> Collection[str]:
        return [name for kind, name in self.objects if kind == "Workload"]

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        self.finds += 1
        found = deepcopy(self.objects.get((resource.kind, name)))
        await asyncio.sleep(self.slow_s)
        return found

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj:
        key, _, value = labels.partition("=")
        items = [obj for (kind, _), obj in self.objects.items() if kind == resource.kind]
        return {"items": deepcopy([obj for obj in items if obj["metadata"]["labels"][key] == value])}

    async def create(self, resource: Resource, obj: Obj, namespace: str = "") -> Obj:
        if self.away:
            raise ChainUnavailable("away")
        name = obj["metadata"]["name"]
        if (resource.kind, name) in self.objects:
            raise AlreadyExists("there")
        self.begun.append(name)
        return self.put(resource.kind, {**obj, "metadata": {**obj["metadata"], "uid": name}})

    async def patch(self, resource: Resource, name: str, change: Obj, namespace: str = "", *, subresource: str = "") -> Obj:
        obj = self.objects[resource.kind, name]
        obj["status"] = {**obj.get("status", {}), **change["status"]}
        return obj

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj:
        if (resource.kind, name) not in self.objects:
            raise NotFound("gone")
        return self.objects.pop((resource.kind, name))


class Scene:
    def __init__(self) -> None:
        self.api = MemoryApi()
        self.runs = CronJobController(self.api, self.api, now_s=lambda: NOON_S + asyncio.get_running_loop().time())

    async def begin(self) -> None:
        """Starts a controller as a new process does. Not in a fixture, whose time is another."""
        await self.runs.queue.close()
        self.runs = CronJobController(self.api, self.api, now_s=lambda: NOON_S + asyncio.get_running_loop().time())
        self.runs.queue.start()

    def cronjob(self, **spec: Any) -> Obj:
        job = {"spec": {"template": {"restartPolicy": "Never", "containers": []}}}
        spec = {"schedule": "*/10 * * * *", "workload": job, **spec}
        return self.api.put("CronJob", {"metadata": {"name": "backup", "namespace": "shop"}, "spec": spec})


@pytest.fixture
async def scene() -> Any:
    made = Scene()
    yield made
    await made.runs.queue.close()


async def test_a_run_begins_on_time_and_once(scene: Scene) -> None:
    await scene.begin()
    scene.runs.on_changed(scene.cronjob())
    await asyncio.sleep(599)
    assert scene.api.begun == []
    await asyncio.sleep(3)
    assert scene.api.begun == [f"backup-{(NOON_S + 600) // 60}"]
    await asyncio.sleep(1200)
    assert len(scene.api.begun) == 3


@pytest.mark.parametrize(("schedule", "minutes"), [("*/10 * * * *", 20), ("10 * * * *", None)])
async def test_a_run_names_the_next_one_if_that_is_soon(scene: Scene, schedule: str, minutes: int | None) -> None:
    await scene.begin()
    scene.runs.on_changed(scene.cronjob(schedule=schedule))
    await asyncio.sleep(602)
    labels = scene.api.objects["Workload", scene.api.begun[0]]["metadata"]["labels"]
    assert labels.get("veil.dev/next-run") == (minutes and f"backup-{NOON_S // 60 + minutes}")


async def test_a_run_that_is_gone_does_not_begin_again(scene: Scene) -> None:
    """Its time to live was over, or its CronJob keeps none."""
    await scene.begin()
    scene.runs.on_changed(scene.cronjob(successfulJobsHistoryLimit=0))
    await asyncio.sleep(605)
    scene.api.end(scene.api.begun[0])
    await asyncio.sleep(30)
    assert ("Workload", scene.api.begun[0]) not in scene.api.objects
    await scene.begin()
    scene.runs.on_changed(scene.api.objects["CronJob", "backup"])
    await asyncio.sleep(300)
    assert len(scene.api.begun) == 1


@pytest.mark.parametrize(("condition", "reason"), [("Complete", "AllSucceeded"), ("Failed", "ReplicaFailed")])
async def test_a_recorded_run_stays_until_a_later_one_is_recorded(scene: Scene, condition: str, reason: str) -> None:
    await scene.begin()
    scene.runs.on_changed(scene.cronjob(successfulJobsHistoryLimit=1, failedJobsHistoryLimit=1))
    await asyncio.sleep(1805)
    first, second, third = scene.api.begun
    for name in scene.api.begun:
        scene.api.end(name, condition)
    scene.api.record(first, reason)
    await asyncio.sleep(3 * LOOK_S)
    assert scene.api.runs() == [first, third], f"runs like {second}, which may never be recorded, do not pile up"
    scene.api.record(third, reason)
    await asyncio.sleep(3 * LOOK_S)
    assert scene.api.runs() == [third]


async def test_what_was_missed_begins_late(scene: Scene) -> None:
    await scene.begin()
    scene.runs.on_changed(scene.cronjob())
    scene.api.away = True
    await asyncio.sleep(1300)
    scene.api.away = False
    await asyncio.sleep(15)
    assert scene.api.begun == [f"backup-{(NOON_S + 1200) // 60}"]


async def test_a_node_that_takes_over_knows_of_the_runs(scene: Scene) -> None:
    await scene.begin()
    scene.runs.on_changed(scene.cronjob())
    await asyncio.sleep(605)
    scene.api.objects["CronJob", "backup"].pop("status")
    await scene.begin()
    scene.runs.on_changed(scene.api.objects["CronJob", "backup"])
    await asyncio.sleep(60)
    assert len(scene.api.begun) == 1


async def test_nothing_begins_once_it_is_gone_or_another_node_acts(scene: Scene) -> None:
    cronjob = scene.cronjob()
    await scene.begin()
    scene.runs.on_changed(cronjob)
    await asyncio.sleep(605)
    scene.runs.on_gone(cronjob)
    await asyncio.sleep(1200)
    assert len(scene.api.begun) == 1


async def test_a_run_begins_at_its_second_and_looks_are_few(scene: Scene) -> None:
    await scene.begin()
    await asyncio.sleep(3.7)
    scene.runs.on_changed(scene.cronjob())
    await asyncio.sleep(600.05 - 3.7)
    assert len(scene.api.begun) == 1
    assert scene.api.finds <= 600 / LOOK_S + 2


async def test_one_that_appears_while_it_is_not_found_is_followed(scene: Scene) -> None:
    await scene.begin()
    scene.api.slow_s = 1.0
    scene.runs.on_changed({"metadata": {"name": "backup", "namespace": "shop"}})
    await asyncio.sleep(0.5)
    scene.runs.on_changed(scene.cronjob())
    await asyncio.sleep(605)
    assert len(scene.api.begun) == 1
