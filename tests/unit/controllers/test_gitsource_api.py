"""Syncs through the API that a node serves: what it sets, masks and refuses is none of the repository's."""

from collections.abc import AsyncIterator
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_gitsource, a_workload
from tests.doubles.manifests import a_claim, a_pod_owner, with_ending_claims
from tests.doubles.roles import a_binding, asking
from tests.unit.controllers.gitsource_doubles import MemoryGit
from veil.base.types import Obj
from veil.client.kinds import CLAIMS, GITSOURCES, NAMESPACES, STATEFULSETS, WORKLOADS
from veil.client.requests import MERGE
from veil.features.gitops.owned_fields import KEPT_NOTES
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.reports import SyncReport
from veil.features.gitops.sync.syncer import Syncer
from veil.model.manifest.git_sources import FROM_GIT
from veil.model.manifest.validation.editors import AS_EDITOR, is_marked
from veil.model.manifest.validation.pod_security import ENFORCE
from veil.model.manifest.validation.validate import validate_object


class Site:
    """A node whose controllers follow one repository."""

    def __init__(self, node: FakeNode) -> None:
        self.node, self.git = node, MemoryGit()
        self.people, self.controllers = node.client(), node.client(controllers=True)
        self.syncer = Syncer(self.controllers, Cluster(self.people), self.git, lambda: "now")

    async def sync(self, *objects: Obj) -> None:
        self.git.push(*objects)
        for _ in range(2):
            await self.syncer.sync(await self.controllers.get(GITSOURCES, "shop", "default"))
            ready = (await self.people.get(GITSOURCES, "shop", "default"))["status"]["conditions"][0]
            assert (ready["status"], ready["reason"]) == ("True", "Applied"), ready["message"]

    async def ready(self) -> Any:
        """Syncs the newest commit, and returns the condition Ready."""
        await self.syncer.sync(await self.controllers.get(GITSOURCES, "shop", "default"))
        return (await self.people.get(GITSOURCES, "shop", "default"))["status"]["conditions"][0]

    async def live(self, name: str = "hello") -> Any:
        return await self.people.get(WORKLOADS, name, "default")


@pytest.fixture
async def site(tmp_path: Path) -> AsyncIterator[Site]:
    node = FakeNode(tmp_path)
    await node.start()
    made = Site(node)
    async with made.people, made.controllers:
        await made.people.create(GITSOURCES, a_gitsource(url="file:///srv/shop.git"), "default")
        yield made
    await node.close()


def annotated(**annotations: str) -> Obj:
    obj = a_workload()
    obj["metadata"]["annotations"] = annotations
    return obj


async def test_an_exported_manifest_is_applied_again_and_again(site: Site) -> None:
    """The broken twin of this refused it for its resourceVersion, whatever was pushed later."""
    await site.people.create(WORKLOADS, a_workload(), "default")
    exported = await site.live()
    await site.people.patch(WORKLOADS, "hello", {"spec": {"replicas": 5}}, "default")
    await site.sync(exported)
    assert (await site.live())["spec"]["replicas"] == 2
    changed = deepcopy(exported)
    changed["spec"]["replicas"] = 3
    await site.sync(changed)
    assert (await site.live())["spec"]["replicas"] == 3


async def generations(site: Site) -> tuple[int, int]:
    """Returns the generation that Ready speaks of, and the source's."""
    source = await site.people.get(GITSOURCES, "shop", "default")
    return source["status"]["conditions"][0]["observedGeneration"], source["metadata"]["generation"]


async def test_ready_speaks_of_the_generation_that_the_sync_s_own_record_made(site: Site) -> None:
    site.git.push(a_workload())
    await site.syncer.sync(await site.controllers.get(GITSOURCES, "shop", "default"))
    observed, generation = await generations(site)
    assert observed == generation > 1


async def test_ready_does_not_speak_of_a_spec_that_is_not_synced_yet(site: Site) -> None:
    site.git.push(a_workload())
    synced = await site.controllers.get(GITSOURCES, "shop", "default")
    await site.people.patch(GITSOURCES, "shop", {"spec": {"path": "other"}}, "default")
    await site.syncer.sync(synced)
    observed, generation = await generations(site)
    assert observed < generation
    await SyncReport(site.controllers, await site.controllers.get(GITSOURCES, "shop", "default"), str).attempted("c" * 40)
    assert await generations(site) == (observed, generation)


async def test_annotations_go_with_their_lines(site: Site) -> None:
    await site.sync(annotated(a="1", b="2"))
    await site.people.patch(WORKLOADS, "hello", {"metadata": {"annotations": {"theirs": "3"}}}, "default")
    written = len(site.node.writer.applied)
    await site.sync(annotated(b="2"))
    assert (await site.live())["metadata"]["annotations"].keys() == {"b", "theirs", "veil.dev/annotations-from-git"}
    await site.sync(a_workload())
    assert (await site.live())["metadata"]["annotations"].keys() == {"theirs", FROM_GIT}
    workloads = [obj for obj in site.node.writer.applied[written:] if obj["kind"] == "Workload"]
    assert workloads == [], "annotations are the node's own"


AUTOSCALER = {
    "apiVersion": "veil.dev/v1alpha1",
    "kind": "HorizontalPodAutoscaler",
    "metadata": {"name": "scaler"},
    "spec": {"scaleTargetRef": {"kind": "Workload", "name": "hello"}, "maxReplicas": 9},
}


@pytest.mark.long(in_ci=True)
async def test_a_sync_leaves_the_number_to_an_autoscaler(site: Site) -> None:
    async def synced(*objects: Obj, scaled_to: int | None = None) -> int:
        if scaled_to is not None:
            await site.people.patch(WORKLOADS, "hello", {"spec": {"replicas": scaled_to}}, "default")
        await site.sync(*objects)
        return int((await site.live())["spec"]["replicas"])

    def events() -> set[str]:
        return {event["reason"] for event in site.node.store.list("Event")}

    uncounted, changed = a_workload(), a_workload()
    del uncounted["spec"]["replicas"]
    changed["spec"]["template"]["containers"][0]["image"] = "busybox:2"
    assert await synced(a_workload()) == 2
    assert await synced(uncounted, AUTOSCALER) == 2, "the commit that hands the number over"
    assert await synced(uncounted, AUTOSCALER, scaled_to=7) == 7
    assert events().isdisjoint({"DriftCorrected", "ReplicasIgnored"})
    assert await synced(changed, AUTOSCALER) == 7
    assert (await site.live())["spec"]["template"]["containers"][0]["image"] == "busybox:2"
    assert "ReplicasIgnored" in events()
    assert await synced(a_workload(replicas=0), AUTOSCALER) == 0
    assert await synced(a_workload(), AUTOSCALER) == 2
    assert await synced(uncounted, AUTOSCALER, scaled_to=5) == 5
    assert await synced(uncounted) == 5
    generation = (await site.live())["metadata"]["generation"]
    await site.syncer.sync(await site.controllers.get(GITSOURCES, "shop", "default"))
    assert (await site.live())["metadata"]["generation"] == generation
    assert (await site.syncer.preview(await site.controllers.get(GITSOURCES, "shop", "default"))).changes == {}


async def test_a_commit_replaces_no_object_of_another_kind(site: Site) -> None:
    await site.sync(a_pod_owner("StatefulSet"))
    before = await site.live("db")
    site.git.push(a_pod_owner("Deployment"))
    said = (await site.ready())["message"]
    assert 'db.yaml:1: Deployment "db" cannot be applied' in said
    assert "`veil delete statefulset/db`" in said
    assert await site.live("db") == before
    await site.people.delete(STATEFULSETS, "db", "default")
    assert (await site.ready())["reason"] == "Applied"


async def test_correcting_drift_replaces_no_object_of_another_kind(site: Site) -> None:
    await site.sync(a_pod_owner("Deployment"))
    await site.people.delete(WORKLOADS, "db", "default")
    await site.people.create(STATEFULSETS, a_pod_owner("StatefulSet"), "default")
    assert (await site.ready())["reason"] == "ApplyFailed"
    assert await site.people.find(STATEFULSETS, "db", "default")


async def test_a_claim_outlasts_its_file_and_is_taken_back(site: Site) -> None:
    claim = validate_object(a_claim())
    await site.sync(a_workload(), claim)
    uid = (await site.people.get(CLAIMS, "files", "default"))["metadata"]["uid"]
    await site.sync(a_workload())
    (said,) = (event["message"] for event in site.node.store.list("Event") if event["reason"] == "Kept")
    assert "`veil delete persistentvolumeclaim/files -n default`" in said
    await site.sync(a_workload(), claim)
    assert uid in [one["uid"] for one in (await site.people.get(GITSOURCES, "shop", "default"))["status"]["inventory"]]


@pytest.mark.parametrize(
    ("part", "name", "value", "stays"),
    [
        ("annotations", "kustomize.toolkit.fluxcd.io/prune", "disabled", True),
        ("labels", "kustomize.toolkit.fluxcd.io/prune", "Disabled", True),
        ("annotations", "kustomize.toolkit.fluxcd.io/prune", "enabled", False),
        ("annotations", "argocd.argoproj.io/sync-options", "Validate=false, Prune=false", True),
        ("annotations", "argocd.argoproj.io/sync-options", "PruneLast=true", False),
        ("annotations", "helm.sh/resource-policy", "keep", True),
    ],
)
async def test_the_marks_of_other_tools_keep_an_object(site: Site, part: str, name: str, value: str, stays: bool) -> None:
    marked = a_workload("marked")
    marked["metadata"][part] = {name: value}
    await site.sync(a_workload(), marked)
    await site.sync(a_workload())
    assert bool(await site.people.find(WORKLOADS, "marked", "default")) == stays


async def test_a_workload_that_would_end_its_claims_goes_only_when_a_person_agrees(site: Site) -> None:
    await site.sync(a_workload(), with_ending_claims(a_pod_owner("StatefulSet", data="1Gi")))
    commit = site.git.push(a_workload())
    ready = await site.ready()
    assert (ready["reason"], "its claims would end with it" in ready["message"]) == ("PruneNeedsConfirmation", True)
    assert await site.live("db")
    await site.people.patch(GITSOURCES, "shop", {"spec": {"request": {"at": "2026-01-01T00:00:00Z", "prune": commit}}}, "default")
    assert (await site.ready())["reason"] == "Applied"
    assert not await site.people.find(WORKLOADS, "db", "default")


async def test_a_deleted_source_takes_no_data_along(site: Site) -> None:
    await site.sync(a_workload(), with_ending_claims(a_pod_owner("StatefulSet", data="1Gi")), validate_object(a_claim()))
    await site.syncer.remove_all(await site.controllers.get(GITSOURCES, "shop", "default"))
    assert [obj["metadata"]["name"] for obj in site.node.writer.deleted] == ["hello"]


async def test_a_source_has_the_pod_security_of_the_user_who_chose_its_repository(site: Site) -> None:
    async def edit(change: Obj) -> None:
        assert await api.code("PATCH", GITSOURCES.path("default", "shop"), change, user="eve", form=MERGE) == 200

    def with_host_pid(name: str) -> Obj:
        return a_workload(name, template=a_workload()["spec"]["template"] | {"hostPID": True})

    async with asking(site.node.socket) as api:
        await api.create(a_binding("eve", "edit"))
        await edit({"spec": {"suspend": False, "interval": "2m"}})
        await site.sync(*(kept := [with_host_pid("hello"), a_gitsource("inner")]))
        await edit({"spec": {"ignore": ["*.md"]}})
        await edit({"metadata": {"labels": {AS_EDITOR: None}}})
    await site.sync(*kept)
    assert is_marked(await site.people.get(GITSOURCES, "inner", "default"))
    written = len(site.node.writer.applied)
    await site.ready()
    assert len(site.node.writer.applied) == written, "the label is no drift"
    site.git.push(*kept, with_host_pid("eve"))
    assert "violates PodSecurity" in (await site.ready())["message"]
    await site.people.patch(NAMESPACES, "default", {"metadata": {"labels": {ENFORCE: "privileged"}}})
    assert (await site.ready())["status"] == "True"
    assert not is_marked(await site.live("eve"))
    await site.people.patch(NAMESPACES, "default", {"metadata": {"labels": {ENFORCE: None}}})
    await site.people.delete(WORKLOADS, "eve", "default")
    assert "violates PodSecurity" in (await site.ready())["message"], "a commit that was read before is judged again"


def with_variables(*names: str, container: str = "main", **spec: Any) -> Obj:
    obj = a_workload(**spec)
    del obj["spec"]["replicas"]
    obj["spec"]["template"]["metadata"] = {"annotations": {}}
    obj["spec"]["template"]["containers"][0] |= {"name": container, "env": [{"name": name, "value": "1"} for name in names]}
    return obj


@pytest.mark.parametrize("has_list", [True, False], ids=["after a change of node", "written by 0.8.0"])
async def test_a_sync_owns_what_git_says(site: Site, has_list: bool) -> None:
    await site.sync(with_variables("A", "B"))
    stored = deepcopy(site.node.store.get("Workload", "default", "hello"))
    del stored["metadata"]["managedFields"]
    if not has_list:
        del stored["metadata"]["annotations"][FROM_GIT]
    stored["spec"]["replicas"] = 4
    stored["spec"]["template"]["metadata"] = restarted = {"annotations": dict.fromkeys(KEPT_NOTES, "1")}
    stored["spec"]["template"]["containers"][0]["env"].append({"name": "THEIRS", "value": "1"})
    site.node.store.put(stored)
    await site.sync(with_variables("B"))
    spec = (await site.live())["spec"]
    assert [entry["name"] for entry in spec["template"]["containers"][0]["env"]] == ["B"] + ["THEIRS"] * has_list
    assert (spec["replicas"], spec["template"]["metadata"]) == (4, restarted)
    await site.sync(with_variables("B", container="renamed"))
    assert [container["name"] for container in (await site.live())["spec"]["template"]["containers"]] == ["renamed"]
    assert "DriftCorrected" not in {event["reason"] for event in site.node.store.list("Event")}


async def test_the_number_of_nodes_that_run_a_workload_is_no_drift(site: Site) -> None:
    await site.sync(a_workload(everyNode=True, replicas=1))
    stored = site.node.store.get("Workload", "default", "hello")
    site.node.store.put({**stored, "spec": {**stored["spec"], "replicas": 3}})
    assert not (await site.syncer.preview(await site.controllers.get(GITSOURCES, "shop", "default"))).changes


async def test_veil_apply_overrules_a_sync_until_the_next_one(site: Site) -> None:
    await site.sync(a_workload())
    assert (await site.people.apply(WORKLOADS, a_workload(replicas=3), manager="veil"))["spec"]["replicas"] == 3
    await site.ready()
    assert (await site.live())["spec"]["replicas"] == 2
