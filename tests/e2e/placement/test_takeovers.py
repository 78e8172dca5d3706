"""Real nodes give a successor the place of its predecessor, and small workloads the places of one pool."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.names import IS_FOUNDED
from tests.e2e.cluster.own_node import set_own_node
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e]

LABEL = "takeovers"


def workload(name: str, command: list[str], **spec: Any) -> dict[str, Any]:
    container = {"name": "main", "image": "veil.dev/busybox:1", "command": command}
    template = {"terminationGracePeriodSeconds": 1, "containers": [container], **spec.pop("template", {})}
    metadata = {"name": name, "labels": {"test": LABEL}}
    return {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": metadata, "spec": {"template": template, **spec}}


def apply(cluster: Cluster, path: Path, *objects: dict[str, Any]) -> None:
    path.write_text("\n---\n".join(map(json.dumps, objects)))
    cluster.veil("apply", "-f", str(path))


def instances(cluster: Cluster, phase: str, generation: int = 1) -> list[str]:
    own = [one for one in cluster.get("instances") if one["metadata"]["labels"].get("test") == LABEL]
    found = [one for one in own if (one.get("status", {}).get("phase"), one["spec"]["generation"]) == (phase, generation)]
    return sorted(one["metadata"]["name"] for one in found)


def checks_of(cluster: Cluster, instance: str) -> dict[str, str]:
    report = json.loads(cluster.veil("audit", instance, "-o", "json", check=False).stdout)
    return {one["check"]: one["state"] for one in report["checks"]}


def decisions(cluster: Cluster) -> set[str]:
    directories = (Path(member["directory"]) / "transcripts" for member in cluster.members.values())
    return {path.stem for directory in directories for path in directory.glob("*.member")}


@pytest.fixture(autouse=True)
def _nothing_stays(cluster: Cluster) -> Iterator[None]:
    yield
    cluster.veil("delete", "workloads", "-l", f"test={LABEL}")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def test_a_new_template_takes_the_place_of_the_last_and_can_be_audited(cluster: Cluster, tmp_path: Path) -> None:
    for generation in (1, 2):
        web = workload("heir", ["/bin/sleep", str(1000 + generation)], confidential=True, strategy={"type": "Recreate"})
        before = decisions(cluster)
        apply(cluster, tmp_path / "heir.yaml", web)
        eventually(lambda generation=generation: instances(cluster, "Running", generation), what="it runs")
    assert decisions(cluster) == before
    assert checks_of(cluster, "heir-2-0") == dict.fromkeys(("log", "leaves", "leaf", "takeover"), "ok")


def test_a_job_s_replicas_follow_each_other_in_one_place(cluster: Cluster, tmp_path: Path) -> None:
    job = workload("chain", ["/bin/true"], replicas=3, parallelism=1, template={"restartPolicy": "Never"})
    apply(cluster, tmp_path / "job.yaml", job)
    eventually(lambda: len(instances(cluster, "Succeeded")) == 3, timeout_s=60, what="all have succeeded")
    assert ["takeover" in checks_of(cluster, name) for name in instances(cluster, "Succeeded")] == [False, True, True]


@pytest.fixture
def _away_from_home(cluster: Cluster) -> Iterator[None]:
    """The owner's only node would take each workload without a decision."""
    set_own_node(cluster, is_open=False)
    yield
    set_own_node(cluster, is_open=not IS_FOUNDED)


@pytest.mark.usefixtures("_away_from_home")
def test_small_workloads_of_one_file_share_decisions_and_no_pool_is_shown(cluster: Cluster, tmp_path: Path) -> None:
    names, before = {f"small-{number}" for number in range(20)}, decisions(cluster)
    apply(cluster, tmp_path / "small.yaml", *(workload(name, ["/bin/sleep", "1000"]) for name in sorted(names)))

    def all_run() -> bool:
        assert not [one for one in cluster.get("workloads") if "pool" in one["metadata"]["name"]]
        return len(instances(cluster, "Running")) == len(names)

    eventually(all_run, timeout_s=90, what="all run", every_s=0.5)
    assert 0 < len(decisions(cluster) - before) < len(names)
