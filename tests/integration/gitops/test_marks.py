"""A sync heeds the marks of Helm, Argo CD and Flux, from the push through the child process to a node's API."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, a_gitsource
from tests.doubles.manifests import marked
from tests.integration.gitops.git_servers import Work
from veil.client.kinds import GITSOURCES, WORKLOADS
from veil.gitops.cluster import Cluster
from veil.gitops.fetch.repositories import Repositories
from veil.gitops.sync import Syncer
from veil.types import Obj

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
