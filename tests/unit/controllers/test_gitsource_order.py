"""Phases, waves, hooks and dependencies, with a new controller after each step: any home node may act next."""

import base64
from collections.abc import AsyncIterator

import pytest

from tests.unit.controllers.gitsource_doubles import workload
from tests.unit.controllers.gitsource_world import Killed, World
from veil.base.types import Obj
from veil.features.gitops.build.units import SyncUnit
from veil.model.manifest.fates.marks import ARGO_HOOK, DELETE_POLICIES, HELM_HOOK, HOOK_WEIGHT, SYNC_WAVE
from veil.model.manifest.validation.editors import is_marked
from veil.model.manifest.withheld import WITHHELD

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world() -> AsyncIterator[World]:
    world = World()
    world.api.source()
    yield world
    await world.stop()


def job(name: str, marks: dict[str, str]) -> Obj:
    obj = workload(name, annotations=marks)
    obj["spec"]["template"]["restartPolicy"] = "Never"
    return obj


async def synced(world: World, **conditions: str) -> str:
    """Gives workloads a true condition, lets a new controller sync, and returns the reason of Ready."""
    await world.stop()
    for name, kind in conditions.items():
        world.api.live(name)["status"] = {"conditions": [{"type": kind, "status": "True", "reason": "Complete"}]}
    world.start()
    await world.pass_by(1)
    return world.api.condition()[1]


def started(world: World) -> list[str]:
    return [request.split()[-1] for request in world.api.requests if request.startswith("create Workload")]


async def test_a_failed_hook_keeps_the_old_version_and_runs_once_for_each_commit(world: World) -> None:
    world.git.push(workload("web"), workload("old"))
    await synced(world)
    files = workload("web", "busybox:2"), job("migrate", {ARGO_HOOK: "PreSync", DELETE_POLICIES[1]: "HookFailed,HookSucceeded"})
    world.git.push(*files)
    assert [await synced(world), await synced(world)] == ["StepWaits"] * 2
    assert [await synced(world, migrate="Failed"), await synced(world)] == ["StepFailed"] * 2
    assert "phase PreSync: Workload shop/migrate has failed" in world.api.condition()[2]
    assert (world.api.written, world.api.workloads()) == ({"web": 1, "old": 1, "migrate": 1}, {"web", "old"})
    world.git.push(*files)
    assert [await synced(world), await synced(world, migrate="Complete")] == ["StepWaits", "Applied"]
    world.git.push(*files)
    assert await synced(world) == "Applied"
    assert (world.api.written, world.api.workloads()) == ({"web": 2, "old": 1, "migrate": 2}, {"web"})


async def test_helms_hooks_go_by_event_weight_and_name(world: World) -> None:
    hooks = [
        job("a", {HELM_HOOK: "pre-install", HOOK_WEIGHT: "10"}),
        job("b", {HELM_HOOK: "pre-install", HOOK_WEIGHT: "10"}),
        job("c", {HELM_HOOK: "pre-install,pre-upgrade,post-upgrade", HOOK_WEIGHT: "9"}),
    ]
    world.git.push(workload("web"), *hooks)
    await synced(world)
    for name in "cab":
        assert started(world)[-1] == name
        await synced(world, **{name: "Complete"})
    world.git.push(workload("web", "busybox:2"), *hooks)
    assert [await synced(world), await synced(world, c="Complete")] == ["StepWaits"] * 2
    assert started(world) == ["c", "a", "b", "web", "c"]
    assert [await synced(world, web="Progressing"), await synced(world, c="Complete")] == ["StepWaits", "Applied"]
    assert started(world)[4:] == ["c", "c"]


async def test_a_wave_waits_and_goes_on_also_when_it_is_overdue(world: World) -> None:
    world.git.units = [SyncUnit(timeout_s=3)]
    world.api.source(request={"at": "now"})
    world.git.push(workload("db", annotations={SYNC_WAVE: "-1"}), workload("web"))
    assert (await synced(world), world.api.status().get("handledRequest")) == ("StepWaits", None)
    await world.pass_by(5)
    assert (world.api.condition()[1], started(world)) == ("StepFailed", ["db"])
    assert (await synced(world, db="Progressing"), started(world)) == ("Applied", ["db", "web"])


async def test_a_unit_waits_only_for_those_that_it_depends_on(world: World) -> None:
    world.git.units += [SyncUnit("web", depends_on=("db",)), SyncUnit("db"), SyncUnit("mail")]
    world.git.push(web__web=workload("web"), db__db=workload("db"), mail__mail=workload("mail"))
    assert (await synced(world), world.api.workloads()) == ("StepWaits", {"db", "mail"})
    assert (await synced(world, db="Progressing"), started(world)[-1]) == ("Applied", "web")


async def test_units_that_wait_for_each_other_are_refused(world: World) -> None:
    world.git.units += [SyncUnit("a", depends_on=("b",)), SyncUnit("b", depends_on=("a",))]
    world.git.push(workload("web"))
    assert (await synced(world), started(world)) == ("ManifestInvalid", [])


async def test_a_commit_that_an_earlier_release_applied_is_no_event(world: World) -> None:
    commit = world.git.push(workload("web"), job("migrate", {ARGO_HOOK: "PreSync"}))
    world.api.source()["status"] = {"lastAppliedCommit": commit}
    assert (await synced(world), started(world)) == ("Applied", ["web"])
    world.api.status().pop("units", None)  # as each write through a home node of 0.8.0 does
    world.git.push(workload("web"), job("migrate", {ARGO_HOOK: "PreSync"}))
    assert (await synced(world), started(world)) == ("Applied", ["web"])


async def test_a_hook_deletes_no_server_of_its_name(world: World) -> None:
    world.api.put(workload("web", namespace="shop"))
    world.git.push(job("web", {ARGO_HOOK: "PreSync"}))
    assert (await synced(world), started(world), world.api.workloads()) == ("StepFailed", [], {"web"})


async def test_a_suspended_unit_is_not_pruned(world: World) -> None:
    world.git.units += [SyncUnit("db")]
    world.git.push(workload("web"), db__db=workload("db"))
    await synced(world)
    for is_suspended, left in ((True, {"web", "db"}), (True, {"web", "db"}), (False, {"web"})):
        world.git.units[1] = SyncUnit("db", is_suspended=is_suspended)
        world.git.push(workload("web"))
        assert (await synced(world), world.api.workloads()) == ("Applied", left)


async def test_a_release_below_a_suspended_unit_is_not_pruned(world: World) -> None:
    world.git.units += [SyncUnit("apps"), SyncUnit("db", parent="apps")]
    world.git.push(workload("web"), db__db=workload("db"))
    await synced(world)
    world.git.units[1:] = [SyncUnit("apps", is_suspended=True)]
    world.git.push(workload("web"))
    assert (await synced(world), world.api.workloads()) == ("Applied", {"web", "db"})


async def test_a_new_commit_replaces_a_hook_only_while_that_does_not_run(world: World) -> None:
    for version, running, runs in ((1, 0, 1), (2, 1, 2), (3, 0, 2), (3, 0, 3)):
        world.git.push(workload("web", f"busybox:{version}"), job("migrate", {ARGO_HOOK: "PreSync"}))
        assert (await synced(world), started(world)) == ("StepWaits", ["migrate"] * runs)
        world.api.live("migrate")["status"] = {"active": 1, "readyReplicas": running}


async def test_a_remote_base_that_moves_is_applied_in_order(world: World) -> None:
    world.git.fresh_s = 300
    commit = world.git.push(workload("mail"))
    await synced(world)
    world.git.commits[commit] |= {"a.yaml": workload("db", annotations={SYNC_WAVE: "-1"}), "b.yaml": workload("web")}
    assert (await synced(world), started(world)) == ("StepWaits", ["mail", "db"])


async def test_a_node_that_cannot_read_a_random_value_draws_no_new_one(world: World) -> None:
    def push(password: str, version: str) -> None:
        secret = {"kind": "Secret", "spec": {"data": {"password": password}}}
        world.git.push(workload("db", labels={"version": version}) | secret)

    world.git.random = ((("spec", "data", "password"), "dHdv"),)
    push("b25l", "1")
    assert await synced(world) == "Applied"
    stored = world.api.objects["Secret", "shop", "db"]
    spec, stored["spec"], stored["metadata"]["annotations"][WITHHELD] = stored["spec"], {}, "spec"
    push("bmV3", "2")
    assert (await synced(world), world.api.objects["Secret", "shop", "db"]["spec"]) == ("RenderFailed", {})
    stored["spec"] = spec
    del stored["metadata"]["annotations"][WITHHELD]
    assert (await synced(world), world.api.objects["Secret", "shop", "db"]["spec"]) == ("Applied", spec)


async def test_the_status_says_why_a_hook_has_failed(world: World) -> None:
    world.git.push(job("migrate", {ARGO_HOOK: "PreSync"}))
    await synced(world)
    world.api.live("migrate")["status"] = {"conditions": [{"type": "Failed", "status": "True", "reason": "NodeLost"}]}
    assert await synced(world) == "StepFailed"
    assert "has failed: NodeLost" in world.api.condition()[2]


async def test_a_failure_hook_runs_once_for_each_failed_attempt(world: World) -> None:
    alarm = job("alarm", {ARGO_HOOK: "SyncFail", DELETE_POLICIES[1]: "HookSucceeded"})
    for attempts in (1, 2):
        world.git.push(workload("web"), job("migrate", {ARGO_HOOK: "PreSync"}), alarm)
        assert (await synced(world), world.api.workloads()) == ("StepWaits", {"migrate"})
        for conditions in ({"migrate": "Failed"}, {}, {"alarm": "Complete"}, {}):
            assert await synced(world, **conditions) == "StepFailed"
        assert started(world) == ["migrate", "alarm"] * attempts
    world.git.push(workload("web"), alarm)
    assert (await synced(world), world.api.workloads()) == ("Applied", {"web"})


async def test_an_overdue_step_starts_the_failure_hooks_of_the_units_above(world: World) -> None:
    world.git.units += [SyncUnit("db", timeout_s=3, is_awaited=True)]
    world.git.push(job("alarm", {ARGO_HOOK: "SyncFail"}), db__db=workload("db"))
    assert (await synced(world), started(world)) == ("StepWaits", ["db"])
    await world.pass_by(200)
    assert started(world) == ["db", "alarm"]


async def install_release(world: World, events: str = "pre-delete") -> None:
    """Applies a release with a delete hook, which the next commit drops."""
    world.git.units += [SyncUnit("db")]
    world.git.push(workload("web"), db__db=workload("db"), db__dump=job("dump", {HELM_HOOK: events}))
    assert await synced(world) == "Applied"
    world.git.units = [SyncUnit()]


def secrets(world: World) -> list[tuple[str, str, str]]:
    return [identity for identity in world.api.objects if identity[0] == "Secret"]


async def test_delete_hooks_run_around_the_removal_of_their_release(world: World) -> None:
    await install_release(world, "pre-delete,post-delete")
    assert started(world) == ["web", "db"]
    world.git.push(workload("web"))
    for hook, has_db in (("dump-pre-delete", True), ("dump-post-delete", False)):
        assert (await synced(world), started(world)[-1], "db" in world.api.workloads()) == ("StepWaits", hook, has_db)
        await synced(world, **{hook: "Complete"})
    assert (await synced(world), len(started(world)), world.api.workloads(), secrets(world)) == ("Applied", 4, {"web"}, [])


async def test_a_failed_delete_hook_keeps_the_objects_until_a_person_skips_it(world: World) -> None:
    await install_release(world)
    world.git.push(workload("web"))
    await synced(world)
    assert (await synced(world, dump="Failed"), "db" in world.api.workloads()) == ("StepFailed", True)
    [secret] = secrets(world)
    assert f"veil delete secret/{secret[2]}" in world.api.condition()[2]
    del world.api.objects[secret]
    assert (await synced(world), "db" in world.api.workloads()) == ("Applied", False)


async def test_a_removal_after_a_revert_runs_the_hook_again(world: World) -> None:
    for runs in (1, 2):
        await install_release(world)
        world.git.push(workload("web"))
        assert (await synced(world), started(world).count("dump")) == ("StepWaits", runs)


@pytest.mark.parametrize("unit", ["db", "renamed"])
async def test_no_delete_hook_runs_while_its_objects_stay(world: World, unit: str) -> None:
    await install_release(world)
    world.git.units += [SyncUnit(unit)]
    commit = world.git.push(workload("web"))
    world.git.commits[commit][f"{unit}/db.yaml"] = workload("db")
    assert (await synced(world), started(world), secrets(world)) == ("Applied", ["web", "db"], [])
    assert ("MarksIgnored" in world.api.events()) == (unit == "renamed")


async def test_a_stored_hook_stays_in_its_namespace_and_within_an_editors_rights(world: World) -> None:
    await install_release(world)
    data = world.api.objects[secrets(world)[0]]["spec"]["data"]
    for key in data.keys() - {"unit"}:
        data[key] = base64.b64encode(base64.b64decode(data[key]).replace(b'"shop"', b'"other"')).decode()
    world.git.push(workload("web"))
    await synced(world)
    assert is_marked(world.api.live("dump"))


@pytest.mark.parametrize("last", ["delete Workload web", "create Workload b", "delete Secret", "delete Workload b", "patch"])
async def test_a_deleted_source_runs_each_hook_once_wherever_its_node_dies(world: World, last: str) -> None:
    def die(request: str) -> None:
        if request.startswith(last) and not deaths:
            deaths.append(request)
            raise Killed

    deaths: list[str] = []
    world.api.source(deletionPolicy="Delete")
    world.git.push(workload("web"), job("a", {ARGO_HOOK: "PreDelete"}), job("b", {ARGO_HOOK: "PostDelete"}))
    await synced(world)
    await world.stop()
    world.git.heads.clear()
    await world.delete()
    for _ in range(4):
        await world.restart()
        world.api.before = die
        await world.pass_by(1)
        for name in world.api.workloads():
            world.api.live(name)["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}
    assert (len(deaths), world.api.written) == (1, {"web": 1, "a": 1, "b": 1})
    assert ("GitSource", "shop", "site") not in world.api.objects


async def test_a_unit_that_is_never_pruned_keeps_no_delete_hooks(world: World) -> None:
    world.git.push(workload("web"), job("wipe", {HELM_HOOK: "pre-delete", "kustomize.toolkit.fluxcd.io/prune": "disabled"}))
    assert (await synced(world), started(world), secrets(world)) == ("Applied", ["web"], [])
