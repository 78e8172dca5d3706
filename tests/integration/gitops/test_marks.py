"""A sync heeds the marks of Helm, Argo CD and Flux, from the push through the child process to a node's API."""

import base64
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, a_gitsource
from tests.doubles.manifests import marked
from tests.integration.gitops.git_servers import Work
from tests.integration.gitops.real_programs import KEY, PATH, SECRET, encrypted, needs_programs
from tests.unit.features.gitops.memory_commit import flux
from veil.base.types import Obj
from veil.client.kinds import GITSOURCES, WORKLOADS
from veil.errors import StepWaits
from veil.features.gitops.fetch.repositories import Repositories
from veil.features.gitops.sync.cluster import Cluster, resource_of
from veil.features.gitops.sync.syncer import Syncer

RECONCILE = "kustomize.toolkit.fluxcd.io/reconcile"


class Site:
    """A node that follows one repository."""

    def __init__(self, node: FakeNode, work: Work, git: Repositories) -> None:
        self.node, self.work = node, work
        self.people, self.controllers = node.client(), node.client(controllers=True)
        self.syncer = Syncer(self.controllers, Cluster(self.people), git, lambda: "now")

    def push(self, *objects: Obj) -> str:
        self.work.text("all.yaml", yaml.safe_dump_all(objects))
        return self.work.push()

    async def sync(self) -> str:
        """Returns the message of the condition Ready."""
        await self.syncer.sync(await self.controllers.get(GITSOURCES, "shop", "default"))
        return str((await self.people.get(GITSOURCES, "shop", "default"))["status"]["conditions"][0]["message"])

    def replicas(self) -> dict[str, int]:
        return {obj["metadata"]["name"]: obj["spec"]["replicas"] for obj in self.node.store.list("Workload")}

    def warnings(self) -> list[str]:
        return [event["message"] for event in self.node.store.list("Event") if event["reason"] == "MarksIgnored"]


def web(replicas: int, marks: dict[str, str] | None = None) -> Obj:
    obj = marked("Deployment", "web", marks or {})
    obj["spec"]["replicas"] = replicas
    return obj


@pytest.fixture
async def site(tmp_path: Path, work: Work, scratch_base: Path) -> AsyncIterator[Site]:
    node, git = FakeNode(tmp_path), Repositories(scratch_base, local=[tmp_path])
    await node.start()
    made = Site(node, work, git)
    async with made.people, made.controllers:
        await made.people.create(GITSOURCES, a_gitsource(url=f"file://{work.bare}"), "default")
        made.push(web(1))
        assert "is applied" in await made.sync()
        yield made
    await git.close()
    await node.close()


async def test_the_old_version_stays_while_a_migration_runs(site: Site) -> None:
    site.push(marked("Job", "migrate", {"argocd.argoproj.io/hook": "PreSync"}), web(2))
    assert "phase PreSync: Workload default/migrate is awaited" in await site.sync()
    assert site.replicas() == {"web": 1, "migrate": 1}


async def test_hooks_of_a_removal_and_of_a_failure_wait_for_their_events(site: Site) -> None:
    before, failure = {"helm.sh/hook": "pre-delete"}, {"argocd.argoproj.io/hook": "SyncFail"}
    hooks = [marked(kind, name, marks) for kind in ("Job", "ConfigMap") for name, marks in (("dump", before), ("alarm", failure))]
    site.push(web(1), *hooks, marked("Deployment", "sorry", failure), marked("Job", "odd", before) | {"kind": "Unknown"})
    for _ in range(2):
        assert "is applied" in await site.sync()
    assert (site.replicas(), len(site.warnings()), len(site.node.store.list("ConfigMap"))) == ({"web": 1}, 2, 1)
    assert "DriftCorrected" not in [event["reason"] for event in site.node.store.list("Event")]
    for kind in ("ConfigMap", "Workload", "Workload"):
        with pytest.raises(StepWaits, match=f"pre-delete: {kind} default/dump is awaited"):
            await site.syncer.remove_all(await site.controllers.get(GITSOURCES, "shop", "default"))
    assert site.replicas() == {"web": 1, "dump": 1}
    dump = await site.controllers.get(WORKLOADS, "dump", "default")
    complete = {"type": "Complete", "status": "True", "observedGeneration": dump["metadata"]["generation"]}
    site.node.store.put(dump | {"status": {"conditions": [complete]}})
    await site.syncer.remove_all(await site.controllers.get(GITSOURCES, "shop", "default"))
    assert not any(site.node.store.list(kind) for kind in ("Workload", "ConfigMap", "Secret"))


async def test_a_bare_replica_set_runs_as_a_deployment_and_a_site_may_begin_at_its_root(site: Site) -> None:
    metadata = {"name": "web", "annotations": {"nginx.ingress.kubernetes.io/app-root": "/"}}
    spec = {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}
    site.push(
        web(2) | {"kind": "ReplicaSet"},
        {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec},
    )
    assert "is applied: 2 objects" in await site.sync()
    assert (site.replicas(), "as a Deployment" in site.warnings()[0]) == ({"web": 2}, True)


async def test_what_is_left_out_is_not_started_and_not_pruned(site: Site) -> None:
    site.push(marked("Job", "check", {"helm.sh/hook": "test"}), web(2, {"argocd.argoproj.io/hook": "Skip"}))
    for _ in range(2):
        assert "is applied: 1 object; left alone" in await site.sync()
    assert (site.replicas(), len(site.warnings())) == ({"web": 1}, 2)


async def test_a_commit_that_an_earlier_release_applied_stays_in_force(site: Site) -> None:
    hook = {"helm.sh/hook": "pre-remove"}
    commit = site.push(web(1, hook), marked("Job", "cleanup", hook), marked("Deployment", "lost", {}))
    await site.controllers.patch(GITSOURCES, "shop", {"status": {"lastAppliedCommit": commit}}, "default", subresource="status")
    assert "is applied" in await site.sync()
    assert site.replicas() == {"web": 1, "lost": 1}
    assert "refused in the next commit" in site.warnings()[0]


async def test_a_hot_fix_stays_as_long_as_its_mark(site: Site) -> None:
    fix = {"metadata": {"labels": {RECONCILE: "disabled"}}, "spec": {"replicas": 5}}
    await site.people.patch(WORKLOADS, "web", fix, "default")
    site.push(web(2))
    assert ("left alone" in await site.sync(), site.replicas()) == (True, {"web": 5})
    await site.people.patch(WORKLOADS, "web", {"metadata": {"labels": {RECONCILE: None}}}, "default")
    assert ("left alone" in await site.sync(), site.replicas()) == (False, {"web": 2})


async def test_an_object_that_is_only_created_comes_back_once_deleted(site: Site) -> None:
    site.push(web(2, {"kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent"}))
    await site.sync()
    assert site.replicas() == {"web": 1}
    await site.people.delete(WORKLOADS, "web", "default")
    await site.sync()
    assert site.replicas() == {"web": 2}


RANDOM = """{{ $password := randAlphaNum 16 }}
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: "{{ $password }}", url: "{{ $password }}@HOST", token: "{{ .Values.data }}"}
"""


@needs_programs
async def test_a_random_password_stays_and_a_decrypted_one_is_not_shown(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", PATH)
    await site.people.patch(GITSOURCES, "shop", {"spec": {"credentials": {"ageKey": KEY}}}, "default")
    site.work.text("Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}")
    site.work.text("values.yaml", encrypted(f"data: {SECRET}"))
    password = ""
    for host in ("first", "second"):
        site.work.text("templates/db.yaml", RANDOM.replace("HOST", host))
        site.work.push()
        source = await site.controllers.get(GITSOURCES, "shop", "default")
        site.syncer.forget(source["metadata"]["uid"])
        shown = repr(await site.syncer.preview(source))
        assert "is applied" in await site.sync()
        data = site.node.store.get("Secret", "default", "db")["spec"]["data"]
        texts = {name: base64.b64decode(value).decode() for name, value in data.items()}
        password = password or texts["password"]
        assert texts == {"password": password, "url": f"{password}@{host}", "token": SECRET}
        shown += repr([await site.people.get(GITSOURCES, "shop", "default"), site.node.store.list("Event")])
        assert not [text for text in (KEY, *data.values(), *texts.values()) if text in shown]


@needs_programs
async def test_a_delete_hook_gets_the_random_password_that_is_in_use(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", PATH)
    hook = marked("Job", "dump", {"helm.sh/hook": "pre-delete"})
    hook["spec"]["template"]["spec"]["containers"][0]["args"] = ["{{ $password }}"]
    site.work.text("Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}")
    site.work.text("templates/db.yaml", f"{RANDOM}---\n{yaml.safe_dump(hook)}")
    site.work.push()
    for _ in range(2):
        assert "is applied" in await site.sync()
        source = await site.controllers.get(GITSOURCES, "shop", "default")
        site.syncer.forget(source["metadata"]["uid"])
    with pytest.raises(StepWaits):
        await site.syncer.remove_all(source)
    password = base64.b64decode(site.node.store.get("Secret", "default", "db")["spec"]["data"]["password"]).decode()
    assert site.node.store.get("Workload", "default", "dump")["spec"]["template"]["containers"][0]["args"] == [password]


async def test_a_variable_of_the_namespace_counts_without_a_new_commit(site: Site) -> None:
    own, variables = {"kind": "GitRepository", "name": "shop"}, {"substituteFrom": [{"kind": "ConfigMap", "name": "sizes"}]}
    site.work.text(".app/web.yaml", yaml.safe_dump(web(77)).replace("77", "${COUNT}"))
    site.work.text(".app/namespace.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: default}}")
    site.push(yaml.safe_load(flux("Kustomization", "app", path=".app", sourceRef=own, postBuild=variables, interval="1ms")))
    assert "ConfigMap sizes is neither" in await site.sync()
    for count in (2, 3):
        sizes = {"metadata": {"name": "sizes", "namespace": "default"}, "spec": {"data": {"COUNT": str(count)}}}
        await site.people.apply(resource_of("ConfigMap"), sizes, manager="veil")
        assert "is applied" in await site.sync()
        assert site.replicas() == {"web": count}
