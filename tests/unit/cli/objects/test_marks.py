"""`veil apply` heeds the marks of Helm, Argo CD and Flux; the API and `veil delete` accept any."""

from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode
from tests.doubles.manifests import marked
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.client.kinds import WORKLOADS
from veil.model.manifest.validation.validate import validate_object

WEB = marked("Deployment", "web", {})
CLEANUP = marked("Job", "cleanup", {"helm.sh/hook": "pre-delete"})


def written(folder: Path, *objects: Obj) -> str:
    (folder / "chart").mkdir(exist_ok=True)
    (folder / "chart/all.yaml").write_text(yaml.safe_dump_all(objects))
    return str(folder / "chart")


def replicas(served: FakeNode) -> dict[str, int]:
    return {obj["metadata"]["name"]: obj["spec"]["replicas"] for obj in served.store.list("Workload")}


@pytest.mark.parametrize("command", ["apply -f", "apply -k", "diff -f"])
async def test_a_delete_hook_stops_everything(veil: Veil, served: FakeNode, tmp_path: Path, command: str) -> None:
    code, _, err = await veil(*command.split(), written(tmp_path, CLEANUP, WEB))
    assert (bool(code), replicas(served)) == (True, {})
    assert 'all.yaml:5: metadata.annotations["helm.sh/hook"]: pre-delete' in err


@pytest.mark.parametrize("option", ["-f", "-k"])
async def test_a_stored_hook_is_deleted_by_its_file(veil: Veil, served: FakeNode, tmp_path: Path, option: str) -> None:
    async with served.client() as client:
        await client.create(WORKLOADS, validate_object(CLEANUP), "default")
    code, _, _ = await veil("delete", option, written(tmp_path, CLEANUP))
    assert (code, replicas(served)) == (0, {})


@pytest.mark.parametrize(("policy", "expected"), [("Ignore", {"web": 1}), ("IfNotPresent", {"web": 1, "new": 1})])
async def test_what_is_left_out_is_neither_changed_nor_pruned(
    veil: Veil, served: FakeNode, tmp_path: Path, policy: str, expected: dict[str, int]
) -> None:
    await veil("apply", "-f", written(tmp_path, WEB))
    web, new = (marked("Deployment", name, {"kustomize.toolkit.fluxcd.io/ssa": policy}) for name in ("web", "new"))
    web["spec"]["replicas"] = 3
    code, _, err = await veil("apply", "--prune", "--all", "-f", written(tmp_path, web, new))
    assert (code, replicas(served), policy in err) == (0, expected, True)
