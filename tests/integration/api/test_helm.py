"""The real Helm against a node's API: what `--wait` and `--atomic` wait for."""

import asyncio
import os
import shutil
import subprocess
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, an_instance
from tests.doubles.roles import a_binding, a_role, a_rule, asking
from tests.unit.docs.proofs import ROOT
from veil.base.types import rfc3339
from veil.model.rollout.status import workload_status
from veil.secrecy.objects import revisions

HELM = shutil.which("helm") or shutil.which("helm", path=str(ROOT / ".setup" / "clients" / "helm" / "bin"))


@pytest.fixture
async def rolled_out(served: FakeNode) -> AsyncIterator[None]:
    """The controllers' part: a moment after a Workload was written all its replicas are ready."""

    async def follow() -> None:
        async for event in served.store.watch("Workload", served.store.resource_version):
            workload = event.object
            name, generation = workload["metadata"]["name"], workload["metadata"]["generation"]
            instances = [an_instance(f"{name}-{generation}-{i}", node="node-1") for i in range(workload["spec"]["replicas"])]
            revisions.keep(served.store, workload)
            status = workload_status(workload, instances, rfc3339(time.time()))
            if event.type != "DELETED" and status != workload.get("status"):
                served.store.put({**workload, "status": status})

    following = asyncio.create_task(follow())
    yield
    following.cancel()
    await asyncio.gather(following, return_exceptions=True)


@pytest.mark.skipif(HELM is None, reason="there is no helm")
@pytest.mark.usefixtures("rolled_out")
async def test_what_is_ready_is_ready_to_helm(served: FakeNode, kubeconfig: Path, tmp_path: Path) -> None:
    """The chart that `helm create` makes: a Deployment and a Service. Its user has `edit` in one namespace."""
    async with asking(served.socket) as api:
        await api.create(a_binding("ada", "edit"))
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig), "HELM_KUBEASUSER": "ada"}

    async def helm(*words: str) -> str:
        command = [str(HELM), *words]
        done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, env=environment, cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        return str(done.stdout)

    is_third = (await helm("version", "--short")).startswith("v3")
    await helm("create", "shop")
    deployment = tmp_path / "shop" / "templates" / "deployment.yaml"
    deployment.write_text(deployment.read_text().replace("spec:\n", "spec:\n  progressDeadlineSeconds: 60\n", 1))
    ways = [["--wait"], ["--atomic"]] if is_third else [["--wait"], ["--wait=legacy"], ["--rollback-on-failure"]]
    for number, way in enumerate(ways):
        await helm("install", f"shop-{number}", "./shop", *way, "--timeout=20s")
        await helm("upgrade", f"shop-{number}", "./shop", "--set=image.tag=2", *way, "--timeout=20s")
        if way[0].startswith("--wait"):
            await helm("rollback", f"shop-{number}", "1", *way, "--timeout=20s")


@pytest.mark.skipif(HELM is None, reason="there is no helm")
async def test_a_chart_with_roles_for_its_service_account_comes_and_goes(
    served: FakeNode, kubeconfig: Path, tmp_path: Path
) -> None:
    roles = [
        a_role("app", a_rule("*", "widgets", "example.org") | {"resourceNames": None}, namespace=one) for one in ("default", "")
    ]
    bindings = [a_binding("app", one, namespace=one["metadata"].get("namespace", ""), kind="ServiceAccount") for one in roles]
    metadata = {"name": "app", "namespace": "default", "labels": {"revision": "r{{ .Release.Revision }}"}}
    (templates := tmp_path / "app" / "templates").mkdir(parents=True)
    (templates.parent / "Chart.yaml").write_text("{apiVersion: v2, name: app, version: 1.0.0}")
    (templates / "roles.yaml").write_text(yaml.safe_dump_all([one | {"metadata": metadata} for one in (*roles, *bindings)]))
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)}
    for line, count in (("install app ./app", 1), ("upgrade app ./app", 1), ("uninstall app", 0)):
        command = [str(HELM), *line.split()]
        done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, env=environment, cwd=tmp_path)
        assert (done.returncode, served.store.count("ClusterRoleBinding")) == (0, count), done.stderr
        assert not count or "containers get no token" in done.stderr
