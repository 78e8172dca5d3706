"""The kinds that are stored as Workloads share their names, and a manifest of one never touches an object of another."""

from itertools import permutations
from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.doubles.manifests import API_VERSIONS, a_pod_owner
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.model.manifest.withheld import WITHHELD, spec_without

SHOWN = {"Pod": "pod", "Job": "job.batch"} | {kind: f"{kind.lower()}.apps" for kind in ("Deployment", "StatefulSet", "DaemonSet")}


def file_of(folder: Path, obj: Obj) -> str:
    path = folder / f"{obj['kind']}.yaml"
    path.write_text(yaml.safe_dump(obj))
    return str(path)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(("there", "other"), list(permutations(API_VERSIONS, 2)))
async def test_another_kind_is_refused_or_not_found(veil: Veil, served: FakeNode, tmp_path: Path, there: str, other: str) -> None:
    own, file = (file_of(tmp_path, a_pod_owner(kind)) for kind in (there, other))
    await veil("apply", "-f", own)
    before = served.store.get("Workload", "default", "db")
    code, _, err = await veil("apply", "-f", file)
    assert code
    assert f'{file}:1: {other} "db" cannot be applied: a {there} has that name' in err
    assert f"`veil delete {there.lower()}/db`" in err
    code, _, err = await veil("delete", "-f", file)
    assert code
    assert f'{other} "db" not found' in err
    assert served.store.get("Workload", "default", "db") == before
    assert (await veil("apply", "-f", own)).out == f"{SHOWN[there]}/db unchanged\n"
    assert (await veil("delete", "-f", own)).out == f"{SHOWN[there]}/db deleted\n"


@pytest.mark.parametrize(
    ("command", "fails"),
    [
        ("apply --force-conflicts -o name -f {file}", True),
        ("apply --prune --all -f {file}", True),
        ("apply --dry-run -f {file}", True),
        ("apply -k {folder}", True),
        ("diff -f {file}", True),
        ("delete -k {folder}", True),
        ("delete deployment/db", True),
        ("delete deployments --all", False),
        ("delete --ignore-not-found -f {file}", False),
    ],
)
async def test_no_command_mistakes_the_kind(veil: Veil, served: FakeNode, tmp_path: Path, command: str, fails: bool) -> None:
    await veil("apply", "-f", file_of(tmp_path, a_pod_owner("StatefulSet")))
    before = served.store.get("Workload", "default", "db")
    file = file_of(tmp_path, a_pod_owner("Deployment"))
    (tmp_path / "kustomization.yaml").write_text("resources: [Deployment.yaml]\n")
    code, out, _ = await veil(*command.format(file=file, folder=tmp_path).split())
    assert (bool(code), out, served.store.get("Workload", "default", "db")) == (fails, "", before)


async def test_a_refused_change_is_named_as_it_was_written(veil: Veil, tmp_path: Path) -> None:
    await veil("apply", "-f", file_of(tmp_path, a_pod_owner("StatefulSet", data="1Gi")))
    file = file_of(tmp_path, a_pod_owner("StatefulSet", storage="1Gi"))
    assert f"{file}:1: spec.volumeClaimTemplates: the claim data cannot be renamed" in (await veil("apply", "-f", file)).err


async def test_a_workload_means_any_of_them(veil: Veil, tmp_path: Path) -> None:
    await veil("apply", "-f", file_of(tmp_path, a_pod_owner("StatefulSet")))
    assert (await veil("apply", "-f", file_of(tmp_path, a_workload("db")))).out == "workload.veil.dev/db configured\n"


@pytest.mark.parametrize("kind", API_VERSIONS)
async def test_a_node_that_cannot_read_the_template_finds_the_kind(
    veil: Veil, served: FakeNode, tmp_path: Path, kind: str
) -> None:
    file = file_of(tmp_path, a_pod_owner(kind))
    await veil("apply", "-f", file)
    live = served.store.get("Workload", "default", "db")
    metadata = {**live["metadata"], "annotations": {WITHHELD: "template"}}
    served.store.put({**live, "metadata": metadata, "spec": spec_without(frozenset({"template"}), live)})
    assert (await veil("delete", "-f", file)).out == f"{SHOWN[kind]}/db deleted\n"


async def test_a_file_that_only_an_earlier_release_accepted_still_deletes_its_object(veil: Veil, tmp_path: Path) -> None:
    await veil("apply", "-f", file_of(tmp_path, a_pod_owner("Deployment")))
    earlier = a_pod_owner("Deployment")
    earlier["metadata"]["annotations"] = {"veil.dev/netwrok": "none"}
    assert (await veil("apply", "-f", file_of(tmp_path, earlier))).code
    assert (await veil("delete", "-f", file_of(tmp_path, earlier))).out == "deployment.apps/db deleted\n"
