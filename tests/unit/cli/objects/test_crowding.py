"""A workload whose replicas cannot all start is refused with the way out. One that is stored can still be changed."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.doubles.api import FakeNode, an_instance
from tests.unit.cli.invocation import Veil
from tests.unit.model.manifest.kubernetes.charts import HOST, ORGANISATION, REGION, TOGETHER, avoiding, manifest, on, spread, term
from veil.base.types import Obj
from veil.model.manifest.validation.crowding import OWN_STORAGE
from veil.model.manifest.validation.validate import default, validate_object

CLAIM = {"volumes": [{"name": "tmp", "emptyDir": {}}, {"name": "shared", "persistentVolumeClaim": {"claimName": "checkpoints"}}]}
APART = avoiding(term(HOST))
PORT = {"containers": [{"name": "a", "image": "b", "ports": [{"containerPort": 80, "hostPort": 8080}]}]}
AT_LAB = {"nodeSelector": {ORGANISATION: "lab"}}
AT_TWO = on([(HOST, "In", ["lab"])], [(HOST, "In", ["city", "lab"])])


def apart_at(nodes: Obj) -> Obj:
    return {"affinity": APART["affinity"] | nodes["affinity"]}


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "web.yaml"


def saved(file: Path, obj: Obj) -> str:
    file.write_text("# the first line\n" + yaml.safe_dump(obj))
    return str(file)


def store(served: FakeNode, obj: Obj) -> None:
    served.store.put(default(validate_object(obj)))


@pytest.mark.parametrize("dry_run", ["none", "server", "client"])
@pytest.mark.parametrize(
    ("written", "said"),
    [
        (manifest(CLAIM | APART, replicas=2), "spec.template.spec.volumes[1].persistentVolumeClaim: the claim checkpoints is on"),
        (manifest(CLAIM | APART, "StatefulSet", replicas=2), OWN_STORAGE),
        (manifest(CLAIM | APART, "Job", TOGETHER, completions=3, parallelism=3), "needs 3 nodes for 3 replicas"),
        (manifest(CLAIM | APART, "CronJob", completions=2, parallelism=2), OWN_STORAGE),
        (validate_object(manifest(CLAIM | APART, replicas=2)), "spec.template.volumes[1].persistentVolumeClaim"),
        (manifest(CLAIM | avoiding(term(ORGANISATION)), replicas=2), "needs 2 organisations"),
        (manifest(CLAIM | avoiding(term(REGION)), replicas=2), "needs 2 regions"),
        (manifest(CLAIM | PORT, replicas=2), "remove the hostPort"),
        (manifest(CLAIM, "DaemonSet"), "let one Pod serve the claim"),
        (manifest(AT_LAB | avoiding(term(ORGANISATION)), replicas=2), "the workload selects 1: select more"),
        (manifest(apart_at(AT_TWO), "Job", completions=3, parallelism=3), "spec.completions: the anti-affinity needs 3 nodes"),
        (manifest(PORT | {"nodeSelector": {HOST: "lab"}}, replicas=2), "the hostPort needs 2 nodes"),
    ],
)
async def test_it_is_refused(veil: Veil, served: FakeNode, file: Path, written: Obj, said: str, dry_run: str) -> None:
    ran = await veil("apply", "-f", saved(file, written), f"--dry-run={dry_run}")
    assert (ran.code, served.writer.applied) == (1, [])
    assert said in ran.err
    assert f"{file}:" in ran.err


@pytest.mark.parametrize(
    "written",
    [
        manifest(CLAIM | APART, replicas=1),
        manifest(CLAIM, replicas=3),
        manifest(APART, replicas=3),
        manifest(CLAIM | avoiding(preferred=term(HOST)), replicas=3),
        manifest(CLAIM | spread(HOST, maxSkew=3), replicas=3),
        manifest(CLAIM | PORT, "Job", completions=3, parallelism=1),
        manifest(AT_LAB | APART, replicas=3),
        manifest(apart_at(AT_TWO), replicas=2),
        manifest(apart_at(on([(HOST, "In", ["lab"])], [(HOST, "NotIn", ["city"])])), replicas=3),
        manifest(PORT | {"nodeSelector": {HOST: "lab"}}, "DaemonSet"),
    ],
)
async def test_what_can_start_is_accepted(veil: Veil, file: Path, written: Obj) -> None:
    ran = await veil("apply", "-f", saved(file, written))
    assert (ran.code, "replicas" in ran.err) == (0, False), ran.err


async def test_spreading_that_a_claim_overrules_is_warned_of(veil: Veil, file: Path) -> None:
    ran = await veil("apply", "-f", saved(file, manifest(CLAIM | spread(ORGANISATION), replicas=2)))
    assert (ran.code, "on the node of checkpoints, so they are not spread" in ran.err) == (0, True), ran.err


async def test_scaling_into_it_is_refused(veil: Veil, served: FakeNode) -> None:
    store(served, manifest(CLAIM | APART, replicas=1))
    ran = await veil("scale", "workload/web", "--replicas", "2")
    assert (ran.code, OWN_STORAGE in ran.err) == (1, True), ran.err


async def test_a_stored_one_can_be_changed_and_deleted_but_gets_no_further_cause(
    veil: Veil, served: FakeNode, file: Path
) -> None:
    store(served, manifest(CLAIM | APART, replicas=3))
    edited = manifest(CLAIM | APART | {"containers": [{"name": "a", "image": "newer"}]}, replicas=3)
    ran = await veil("apply", "-f", saved(file, edited), "--force-conflicts")
    assert (ran.code, "keeps replicas from starting" in ran.err) == (0, True), ran.err
    assert (await veil("scale", "workload/web", "--replicas", "2")).code == 0
    ran = await veil("apply", "-f", saved(file, manifest(CLAIM | APART | PORT, replicas=2)), "--force-conflicts")
    assert (ran.code, "remove the hostPort" in ran.err) == (1, True), ran.err
    assert (await veil("delete", "-f", str(file), "--no-wait")).code == 0


async def advice(veil: Veil, served: FakeNode, reason: str, pod: Obj, **spec: Any) -> str:
    store(served, manifest(pod, **spec))
    waiting = an_instance("web-1-1", "Pending", conditions=[{"type": "Placed", "status": "False", "reason": reason}])
    served.store.put({**waiting, "spec": waiting["spec"] | {"workload": "web"}})
    return str(json.loads((await veil("why", "web-1-1", "-o", "json")).out)[0]["todo"])


@pytest.mark.parametrize("reason", ["NoNodeFits", "NoRoomForGroup", "NoPlaceApart", "DataStays"])
async def test_why_gives_the_way_out_for_a_stored_one(veil: Veil, served: FakeNode, reason: str) -> None:
    todo = await advice(veil, served, reason, CLAIM | APART, replicas=2)
    assert (OWN_STORAGE in todo, "add a node" in todo.lower()) == (True, False)


@pytest.mark.parametrize(("pod", "helps"), [(AT_TWO, False), (AT_LAB, True), ({}, True)])
async def test_why_advises_a_node_only_if_the_workload_could_select_it(
    veil: Veil, served: FakeNode, pod: Obj, helps: bool
) -> None:
    assert ("add a node" in await advice(veil, served, "NoNodeFits", pod)) == helps
