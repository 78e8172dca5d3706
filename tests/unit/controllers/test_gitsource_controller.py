"""The GitSource controller against an API and repositories in memory: most tests are an accident that others had."""

from collections.abc import AsyncIterator
from copy import deepcopy
from typing import Any

import pytest

from tests.unit.controllers.gitsource_doubles import broken, workload
from tests.unit.controllers.gitsource_world import INTERVAL_S, LONG_S, Killed, World
from veil.base.types import LABEL_GITSOURCE
from veil.errors import FieldError, GitUnavailable, NodeUnavailable

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world() -> AsyncIterator[World]:
    made = World()
    made.api.source()
    yield made
    await made.stop()


async def running(world: World, *objects: Any, **files: Any) -> str:
    """The commit with these objects is applied."""
    commit = world.git.push(*objects, **files)
    world.start()
    await world.pass_by(10)
    assert world.api.condition()[:2] == ("True", "Applied")
    return commit


async def test_follows_a_branch(world: World) -> None:
    first = await running(world, workload("a"), workload("b"))
    assert world.api.workloads() == {"a", "b"}
    assert [one["name"] for one in world.api.status()["inventory"]] == ["a", "b"]
    world.api.requests.clear()
    await world.pass_by()
    assert not [one for one in world.api.requests if one.split()[0] in ("create", "update", "try", "delete")]
    second = world.git.push(workload("a", "busybox:2"), workload("c"))
    await world.pass_by()
    assert (world.api.workloads(), world.api.written) == ({"a", "c"}, {"a": 2, "b": 1, "c": 1})
    status = world.api.status()
    assert (status["lastAppliedCommit"], status["lastAttemptedCommit"]) == (second, second)
    assert (status["applied"], status["removed"], status["skipped"], first == second) == (2, 1, 1, False)
    assert world.api.events() == ["Applied", "Removed", "Applied"]
    assert world.api.notes()[-1] == f"commit {second}: 2 objects written; files and objects left out: 1"


async def test_new_labels_are_synced_at_once(world: World) -> None:
    """They raise the generation, and `veil wait` waits for the conditions to follow it."""
    await running(world, workload("a"))
    source = world.api.objects["GitSource", "shop", "site"]
    world.api.put({**source, "metadata": {**source["metadata"], "labels": {"team": "a"}, "generation": 9}})
    await world.pass_by(5)
    assert {one["observedGeneration"] for one in world.api.status()["conditions"]} == {9}


async def test_a_change_is_sent_as_one_group(world: World) -> None:
    await running(world, *(workload(f"w{number}") for number in range(40)))
    assert 8 <= world.api.most_at_once <= 16


async def test_what_a_workload_names_is_there_before_it(world: World) -> None:
    """Otherwise it begins without its settings, and is replaced by one that has them."""
    named = [
        {"apiVersion": "v1", "kind": kind, "metadata": {"name": "settings"}, "spec": {}}
        for kind in ("ConfigMap", "Secret", "PersistentVolumeClaim")
    ]
    there: set[str] = set()
    world.api.before = lambda request: (
        there.update(kind for kind, _, _ in world.api.objects) if request == "create Workload a" else None
    )
    await running(world, workload("a"), config=named[0], secret=named[1], claim=named[2])
    assert there >= {"ConfigMap", "Secret", "PersistentVolumeClaim"}


async def test_a_broken_file_stops_the_whole_commit(world: World) -> None:
    """Case 1."""
    good = await running(world, workload("a"), workload("b"))
    bad = world.git.push(workload("a", "busybox:2"), b=broken("b.yaml"))
    await world.pass_by()
    assert (world.api.workloads(), world.api.written) == ({"a", "b"}, {"a": 1, "b": 1})
    status, reason, message = world.api.condition()
    assert (status, reason) == ("False", "ManifestInvalid")
    assert "b.yaml:3" in message
    assert world.api.condition("Stalled")[0] == "True"
    assert (world.api.status()["lastAppliedCommit"], world.api.status()["lastAttemptedCommit"]) == (good, bad)
    reads = world.git.reads
    await world.pass_by(LONG_S)
    assert world.api.events() == ["Applied", "ManifestInvalid"], "the same failure is told once"
    assert world.git.reads == reads, "the same commit is not fetched again to fail again"
    world.git.push(workload("a"))
    await world.pass_by()
    assert world.api.workloads() == {"a"}
    assert world.api.condition("Stalled")[0] == "False"


async def test_what_the_api_refuses_stops_the_whole_commit_and_is_found_in_its_file(world: World) -> None:
    """Case 1, by the dry run."""
    await running(world, workload("a"), workload("b"))
    wrong = workload("b")
    wrong["spec"]["replicas"] = "many"
    world.git.push(workload("a", "busybox:2"), wrong, workload("c"))
    await world.pass_by()
    assert (world.api.workloads(), world.api.written) == ({"a", "b"}, {"a": 1, "b": 1})
    assert "b.yaml:1" in world.api.condition()[2]
    assert "replicas" in world.api.condition()[2]


async def test_an_object_in_two_files_is_refused(world: World) -> None:
    """Case 23: one names the source's namespace, the other none."""
    await running(world, workload("a"))
    world.git.push(one=workload("a", "busybox:2"), two=workload("a", "busybox:3", namespace="shop"))
    await world.pass_by()
    assert world.api.written == {"a": 1}
    assert "two.yaml:1: Workload shop/a is described in one.yaml:1, too" in world.api.condition()[2]


async def test_the_resolved_commit_is_applied_and_no_other(world: World) -> None:
    """Case 2."""
    five = world.git.push(workload("a"), workload("b"))
    world.start()
    await world.pass_by(0.05)
    world.git.push(workload("c"))
    await world.pass_by(10)
    assert (world.api.workloads(), world.api.status()["lastAppliedCommit"]) == ({"a", "b"}, five)


async def test_removing_everything_waits_for_a_word(world: World) -> None:
    """Case 3."""
    await running(world, workload("a"), workload("b"))
    empty = world.git.push()
    await world.pass_by(LONG_S)
    assert world.api.workloads() == {"a", "b"}
    status, reason, message = world.api.condition()
    assert (status, reason) == ("False", "PruneNeedsConfirmation")
    assert "Workload shop/a, Workload shop/b" in message
    world.change(request={"at": "one", "prune": "0" * 40})
    await world.pass_by(10)
    assert world.api.workloads() == {"a", "b"}, "another commit was meant"
    world.change(request={"at": "two", "prune": empty})
    await world.pass_by(10)
    assert (world.api.workloads(), world.api.status()["inventory"], world.api.status()["handledRequest"]) == (set(), [], "two")


@pytest.mark.parametrize("first", ["a", "b"])
async def test_a_file_that_moves_to_another_source_goes_on_running(world: World, first: str) -> None:
    """Case 4."""
    del world.api.objects["GitSource", "shop", "site"]
    world.api.source("a", path="a")
    world.api.source("b", path="b")
    world.git.push(a__web=workload("web"), a__other=workload("other"))
    world.start()
    await world.pass_by(10)
    uid = world.api.live("web")["metadata"]["uid"]
    world.change("a" if first == "b" else "b", suspend=True)
    world.git.push(b__web=workload("web"), a__other=workload("other"))
    await world.pass_by()
    world.change("a", suspend=False)
    world.change("b", suspend=False)
    await world.pass_by(3 * INTERVAL_S)
    assert world.api.live("web")["metadata"]["uid"] == uid
    assert not [one for one in world.api.requests if one.startswith("delete")]
    assert [one["name"] for one in world.api.status("a")["inventory"]] == ["other"]
    assert [one["name"] for one in world.api.status("b")["inventory"]] == ["web"]
    assert ("HandedOver" in world.api.events()) == (first == "a")


async def test_copied_labels_make_nothing_removable(world: World) -> None:
    """Case 5."""
    await running(world, workload("web"), workload("other"))
    copied = workload("copy", namespace="shop", labels=deepcopy(world.api.live("web")["metadata"]["labels"]))
    assert LABEL_GITSOURCE in copied["metadata"]["labels"]
    world.api.put(copied)
    world.git.push(workload("other"))
    await world.pass_by()
    assert world.api.workloads() == {"copy", "other"}


async def test_a_removed_object_that_is_applied_again_by_hand_stays(world: World) -> None:
    """Case 5: its manifest was exported, with the source's own mark in it."""
    await running(world, workload("web"), workload("other"))
    exported = deepcopy(world.api.live("web"))
    world.git.push(workload("other"))
    await world.pass_by()
    assert world.api.workloads() == {"other"}
    world.api.put(exported)
    world.git.push(workload("other", "busybox:2"))
    await world.pass_by()
    assert world.api.workloads() == {"web", "other"}


async def test_a_source_that_this_node_cannot_read_yet_may_describe_what_another_one_drops(world: World) -> None:
    """The door of those that this node acts for does not show it."""
    world.api.source("b", path="b")
    world.api.source(path="a")
    world.git.push(a__web=workload("web"), a__other=workload("other"))
    world.start()
    await world.pass_by(10)
    await world.stop()
    unread = world.api.objects["GitSource", "shop", "b"]
    unread["metadata"]["annotations"] = {"veil.dev/withheld": "spec"}
    unread["spec"] = {}
    world.git.push(b__web=workload("web"), a__other=workload("other"))
    world.start()
    await world.pass_by()
    assert world.api.workloads() == {"web", "other"}
    assert world.api.condition()[1] == "RemovalWaits"


async def test_a_source_with_another_name_takes_over(world: World) -> None:
    """Case 6."""
    await running(world, workload("web"))
    uid = world.api.live("web")["metadata"]["uid"]
    world.change("two")
    await world.pass_by(10)
    assert "GitSource site" in world.api.condition(name="two")[2]
    await world.delete()
    await world.pass_by()
    assert world.api.live("web")["metadata"]["uid"] == uid
    assert [one["name"] for one in world.api.status("two")["inventory"]] == ["web"]


async def test_a_file_with_another_name_changes_nothing(world: World) -> None:
    """Case 6."""
    await running(world, workload("web"))
    world.git.push(site=workload("web"))
    await world.pass_by()
    assert world.api.written == {"web": 1}


async def test_a_removal_that_failed_is_tried_again(world: World) -> None:
    """Case 7."""
    good = await running(world, workload("a"), workload("b"))
    refusals = ["delete Workload b"]

    def refuse(request: str) -> None:
        if request in refusals:
            refusals.remove(request)
            raise NodeUnavailable("HTTP 500")

    world.api.before = refuse
    world.git.push(workload("a"))
    while refusals:
        await world.pass_by(0.5)
    await world.pass_by(0.5)
    assert world.api.condition()[:2] == ("False", "RemovalFailed")
    assert world.api.status()["lastAppliedCommit"] == good
    assert [one["name"] for one in world.api.status()["inventory"]] == ["a", "b"]
    await world.pass_by(10)
    assert world.api.workloads() == {"a"}
    assert world.api.condition()[:2] == ("True", "Applied")


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("step", range(40))
async def test_killed_between_any_two_requests(world: World, step: int) -> None:
    """Case 8: the next controller applies nothing twice and forgets no removal."""
    await running(world, workload("a"), workload("b"), workload("c"), workload("d"))
    commit = world.git.push(workload("a", "busybox:2"), workload("b"), workload("new"), workload("d"))
    world.api.requests.clear()

    def kill(request: str) -> None:
        if len(world.api.requests) > step:
            raise Killed(request)

    world.api.before = kill
    await world.pass_by()
    world.api.before = lambda request: None
    await world.restart()
    await world.pass_by(10)
    assert (world.api.workloads(), world.api.status()["lastAppliedCommit"]) == ({"a", "b", "d", "new"}, commit)
    assert world.api.written == {"a": 2, "b": 1, "c": 1, "d": 1, "new": 1}
    assert {one["name"] for one in world.api.status()["inventory"]} == {"a", "b", "d", "new"}


@pytest.mark.parametrize("by_hand", [False, True])
async def test_what_was_written_by_a_controller_that_died_is_removed_with_its_file(world: World, by_hand: bool) -> None:
    """Case 8: it could not say what it has done."""
    await running(world, workload("a"))
    if by_hand:
        world.api.put(workload("short", "busybox:2", namespace="shop"))

    def kill(request: str) -> None:
        if request.startswith("status") and "lastAppliedCommit" in request:
            raise Killed(request)

    world.api.before = kill
    world.git.push(workload("a"), workload("short"))
    await world.pass_by()
    assert world.api.live("short")["metadata"]["labels"]
    world.api.before = lambda request: None
    world.git.push(workload("a"))
    await world.restart()
    await world.pass_by(10)
    assert world.api.workloads() == {"a"}
    assert [one["name"] for one in world.api.status()["inventory"]] == ["a"]


async def test_the_branch_is_gone_and_comes_back(world: World) -> None:
    """Case 10."""
    commit = await running(world, workload("a"))
    del world.git.heads["file:///srv/shop.git"]
    await world.pass_by()
    assert world.api.condition()[:2] == ("False", "RefNotFound")
    assert "it has next" in world.api.condition()[2]
    assert world.api.workloads() == {"a"}
    world.git.heads["file:///srv/shop.git"] = commit
    await world.pass_by()
    assert world.api.condition()[:2] == ("True", "Applied")


async def test_a_rewritten_history_is_applied_and_told_once(world: World) -> None:
    """Case 14."""
    await running(world, workload("a"))
    world.git.push(workload("a"), workload("b"), force=True)
    await world.pass_by(LONG_S)
    assert world.api.workloads() == {"a", "b"}
    assert world.api.events().count("HistoryRewritten") == 1


async def test_a_stored_source_that_is_wrong_fails_alone(world: World) -> None:
    """Case 15."""
    world.api.source("bad", interval="1d")
    world.api.source("worse").pop("spec")
    await running(world, workload("a"))
    assert world.api.condition(name="bad")[:2] == ("False", "ManifestInvalid")
    assert "interval" in world.api.condition(name="bad")[2]
    assert world.api.condition(name="worse")[:2] == ("False", "ManifestInvalid")


async def test_a_field_that_git_does_not_have_goes(world: World) -> None:
    """Case 16: applied by hand before, and by another node's controller since."""
    by_hand = workload("web", namespace="shop", labels={"old": "1"})
    by_hand["spec"]["template"]["containers"][0]["env"] = [{"name": "OLD", "value": "1"}]
    world.api.put(by_hand)
    await running(world, workload("web"))
    assert set(world.api.live("web")["metadata"]["labels"]) == {LABEL_GITSOURCE}
    assert "env" not in world.api.live("web")["spec"]["template"]["containers"][0]


async def test_drift_is_corrected(world: World) -> None:
    await running(world, workload("web"))
    world.api.live("web")["spec"]["replicas"] = 7
    await world.pass_by()
    assert world.api.live("web")["spec"]["replicas"] == 1
    assert world.api.events() == ["Applied", "DriftCorrected"]


async def test_what_a_node_cannot_read_of_an_object_is_no_drift(world: World) -> None:
    """The node that takes over may have no key to resources that were sealed before it was a home node: to seal them anew would
    replace every container."""
    await running(world, workload("web"), workload("other"))
    for name, part in (("web", "resources"), ("other", "template,resources")):
        live = world.api.live(name)
        live["metadata"]["annotations"] = {"veil.dev/withheld": part}
        del live["spec"]["template"]["containers"][0]["resources"]
    del world.api.live("other")["spec"]["template"]
    await world.restart()
    await world.pass_by()
    assert world.api.written == {"web": 1, "other": 1}
    assert world.api.condition()[:2] == ("True", "Applied")
    world.git.push(workload("web", "busybox:2"), workload("other"))
    await world.pass_by()
    assert world.api.live("web")["spec"]["template"]["containers"][0]["image"] == "busybox:2"
    assert world.api.written == {"web": 2, "other": 1}, "what the new commit leaves as it was is left alone"


async def test_a_path_that_changed_while_nobody_acted_is_no_drift(world: World) -> None:
    world.api.source(driftPolicy="Report", path="a")
    world.git.push(a__web=workload("web"), b__web=workload("web", "busybox:2"), b__more=workload("more"))
    world.start()
    await world.pass_by(10)
    await world.stop()
    world.api.source(path="b")
    world.start()
    await world.pass_by(10)
    assert world.api.condition()[:2] == ("True", "Applied")
    assert world.api.workloads() == {"web", "more"}
    world.api.live("web")["spec"]["replicas"] = 7
    await world.restart()
    await world.pass_by(10)
    assert world.api.condition()[:2] == ("True", "Drifted")


async def test_drift_is_reported_only_when_that_is_asked_for(world: World) -> None:
    world.api.source(driftPolicy="Report")
    await running(world, workload("web"))
    world.api.live("web")["spec"]["replicas"] = 7
    await world.pass_by()
    assert world.api.live("web")["spec"]["replicas"] == 7
    assert world.api.condition()[:2] == ("True", "Drifted")
    world.git.push(workload("web", "busybox:2"))
    await world.pass_by()
    assert world.api.live("web")["spec"]["replicas"] == 1, "a new commit is applied whole"


async def test_a_suspended_source_does_nothing(world: World) -> None:
    await running(world, workload("a"))
    world.change(suspend=True)
    world.git.push(workload("b"))
    world.api.requests.clear()
    await world.pass_by(LONG_S)
    assert world.api.requests == []
    world.change(suspend=False)
    await world.pass_by(10)
    assert world.api.workloads() == {"b"}


async def test_a_source_that_cannot_be_read_yet_is_waited_for(world: World) -> None:
    """Its home node gets the keys after the object."""
    whole = world.api.objects["GitSource", "shop", "site"]
    unread = {**whole, "spec": {}, "metadata": {**whole["metadata"], "annotations": {"veil.dev/withheld": "spec"}}}
    world.api.objects["GitSource", "shop", "site"] = unread
    world.git.push(workload("a"))
    world.start()
    await world.pass_by()
    assert world.api.status() == {}
    world.api.objects["GitSource", "shop", "site"] = whole
    world.controller.on_changed(deepcopy(whole))
    await world.pass_by(5)
    assert world.api.workloads() == {"a"}


async def test_a_request_is_answered_at_once(world: World) -> None:
    world.api.source(interval="1h")
    await running(world, workload("a"))
    world.git.push(workload("b"))
    world.change(request={"at": "now"})
    await world.pass_by(5)
    assert (world.api.workloads(), world.api.status()["handledRequest"]) == ({"b"}, "now")


async def test_one_slow_server_holds_up_no_other(world: World) -> None:
    world.api.source("slow", url="file:///srv/slow.git")
    world.git.wait_s["file:///srv/slow.git"] = LONG_S
    await running(world, workload("a"))
    world.git.push(workload("b"))
    await world.pass_by(INTERVAL_S + 15)
    assert world.api.workloads() == {"a", "b"}
    assert world.api.condition()[1] == "RemovalWaits"
    assert "GitSource slow cannot be read" in world.api.condition()[2]
    world.change("slow", suspend=True)
    await world.pass_by(INTERVAL_S + 15)
    assert world.api.workloads() == {"b"}


async def test_an_error_nobody_foresaw_is_told_without_its_words_and_tried_again(world: World) -> None:
    """The broken twin of this left Ready as it was and did nothing for five minutes."""
    await running(world, workload("a"))
    resolve, asked = world.git.resolve, 0

    async def broken_client(source: Any) -> Any:
        nonlocal asked
        asked += 1
        raise LookupError("https://bot:s3cr3t@git.example.org")

    world.git.resolve = broken_client  # type: ignore[method-assign]
    await world.pass_by()
    assert world.api.condition()[:2] == ("False", "InternalError")
    assert "LookupError" in world.api.condition()[2]
    assert "s3cr3t" not in str(world.api.objects)
    assert world.api.condition("Stalled")[0] == "False"
    asked = 0
    await world.pass_by(LONG_S)
    assert 5 <= asked <= 14
    world.git.resolve = resolve  # type: ignore[method-assign]
    await world.pass_by(300)
    assert world.api.condition()[:2] == ("True", "Applied")
    assert world.api.events() == ["Applied", "InternalError"]


@pytest.mark.parametrize("request_", ["create Workload b", "delete Workload a", "status", "find GitSource"])
async def test_an_error_nobody_foresaw_ends_no_loop(world: World, request_: str) -> None:
    await running(world, workload("a"), workload("c"))
    failures = 3

    def fail(request: str) -> None:
        nonlocal failures
        if request.startswith(request_) and failures:
            failures -= 1
            raise TypeError("a bug")

    world.api.before = fail
    world.git.push(workload("b"), workload("c"))
    await world.pass_by(2 * INTERVAL_S)
    assert (world.api.workloads(), failures) == ({"b", "c"}, 0)
    assert world.api.condition()[:2] == ("True", "Applied")


async def test_a_warning_that_replaces_another_gives_one_event(world: World) -> None:
    world.git.fresh_s = INTERVAL_S
    world.git.warnings = (FieldError("", "a version is skipped"),)
    await running(world, workload("a"))
    world.git.warnings = (FieldError("", "HTTP 429"),)
    await world.pass_by(5 * INTERVAL_S)
    await world.restart()
    await world.pass_by()
    assert ["429" in note for note in world.api.notes() if "commit" not in note] == [False, True]


async def test_failures_are_asked_less_and_less_often(world: World) -> None:
    asked = 0

    async def resolve(source: Any) -> Any:
        nonlocal asked
        asked += 1
        raise GitUnavailable("no route")

    world.git.resolve = resolve  # type: ignore[method-assign]
    world.start()
    await world.pass_by(INTERVAL_S)
    assert 4 <= asked <= 6
    asked = 0
    await world.pass_by(LONG_S)
    assert asked <= 14
    assert world.api.condition()[:2] == ("False", "GitUnavailable")
    assert world.api.condition("Stalled")[0] == "False"


async def test_a_source_that_another_node_acts_for_now_was_not_deleted(world: World) -> None:
    """Its watch says DELETED to this node's controller in both cases."""
    world.api.source(deletionPolicy="Delete")
    await running(world, workload("a"))
    world.controller.on_gone(deepcopy(world.api.objects["GitSource", "shop", "site"]))
    await world.pass_by()
    assert world.api.workloads() == {"a"}


@pytest.mark.parametrize("kind", ["Workload", "Namespace"])
async def test_nothing_outside_of_its_namespace_is_written(world: World, kind: str) -> None:
    """The account that applies a source may write more than whoever wrote the source."""
    await running(world, workload("a"))
    namespace = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "other"}, "spec": {}}
    world.git.push(workload("a"), workload("b"), workload("c", namespace="other") if kind == "Workload" else namespace)
    await world.pass_by(LONG_S)
    status, reason, message = world.api.condition()
    assert (status, reason, "outside of its own" in message) == ("False", "ManifestInvalid", True)
    assert world.api.workloads() == {"a"}
