"""`veil apply` leaves the schema of a single object to the node, and says of a faulty one what a check on this machine says."""

import copy
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
import yaml

from tests.doubles.api import FakeNode
from tests.doubles.manifests import API_VERSIONS, a_pod_owner
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.cli.objects import manifests
from veil.errors import ManifestInvalid

EXAMPLES = Path(__file__).parents[4] / "manifests"
WRONG_VALUES: tuple[Any, ...] = (None, "Not/a name", -1, 10**12, True, [{}], {"unknown": {}})

VALID = {kind: a_pod_owner(kind) for kind in API_VERSIONS} | {
    name: next(yaml.safe_load_all((EXAMPLES / f"{name}.yaml").read_text()))
    for name in ("hello", "cronjob", "service", "networkpolicy", "ingress", "gitsource", "namespace", "autoscaler")
}
VALID["namespace"]["spec"] = {"viewers": ["0x" + "1" * 40]}  # the example has no spec, and so is checked before it is sent
METADATA = {"name": "data", "namespace": "default", "labels": {"app": "web"}, "annotations": {"note": "kept"}}
VALID |= {
    kind: {"apiVersion": "v1", "kind": kind, "metadata": METADATA, **content}
    for kind, content in {
        "ConfigMap": {"data": {"key": "value"}},
        "Secret": {"type": "Opaque", "stringData": {"key": "value"}},
        "PersistentVolumeClaim": {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}},
    }.items()
}


def with_one_fault(value: Any) -> Iterator[Any]:
    """Yields ``value`` with each of its parts replaced by each wrong value, and with an unknown field in each mapping."""
    if isinstance(value, dict):
        yield value | {"unknown": "x"}
    for key in value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ():
        for wrong in (*WRONG_VALUES, *with_one_fault(value[key])):
            changed = copy.copy(value)
            changed[key] = wrong
            yield changed


def file_of(folder: Path, *objects: Obj) -> str:
    (folder / "given.yaml").write_text(yaml.safe_dump_all(objects))
    return str(folder / "given.yaml")


def is_sent_though_invalid(file: str) -> bool:
    if manifests._sole_object(file, Path(file).read_bytes()) is None:
        return False
    try:
        manifests.load_manifests([file])
    except ManifestInvalid:
        return True
    return False


async def test_a_single_object_is_sent_before_its_schema_is_read(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    with patch.object(manifests, "_checked", side_effect=AssertionError):
        assert (await veil("apply", "-f", file_of(tmp_path, VALID["Deployment"]))).out == "deployment.apps/db created\n"


async def test_the_nodes_refusal_gets_the_line_of_the_field(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    file = file_of(tmp_path, VALID["hello"] | {"spec": VALID["hello"]["spec"] | {"unknown": 1}})
    assert is_sent_though_invalid(file)
    line = Path(file).read_text().splitlines().index("  unknown: 1") + 1
    assert f"{file}:{line}: spec.unknown: unknown field" in (await veil("apply", "-f", file)).err


async def test_of_several_objects_none_is_sent_if_one_breaks_its_schema(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    code, _, err = await veil("apply", "-f", file_of(tmp_path, VALID["Deployment"], VALID["hello"] | {"unknown": 1}))
    assert code
    assert "unknown" in err
    assert not served.store.list("Workload")


@pytest.mark.long
@pytest.mark.parametrize("exists", [False, True])
@pytest.mark.parametrize("name", VALID)
async def test_each_fault_is_refused_in_the_same_words(
    veil: Veil, served: FakeNode, tmp_path: Path, name: str, exists: bool
) -> None:
    if exists:
        assert not (await veil("apply", "-f", file_of(tmp_path, VALID[name]))).code
    sent_count = 0
    for faulty in with_one_fault(VALID[name]):
        file = file_of(tmp_path, faulty)
        if is_sent_though_invalid(file):
            sent_count += 1
            assert await veil("apply", "-f", file) == await veil("apply", "-f", file, "--dry-run=client")
    assert sent_count
