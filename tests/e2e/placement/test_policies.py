"""Policies and the cluster's policy on real parts: real circuits, a real committee, real containers."""

import json
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.full_rounds import IN_A_ROUND, is_checked, place_until
from tests.e2e.cluster.names import HOME
from tests.waiting import eventually

ROOT = Path(__file__).parents[3]


def placed(cluster: Cluster, name: str) -> list[dict[str, object]]:
    return [one for one in cluster.get("instances") if one["spec"]["workload"] == name and one["status"].get("node")]


def with_placement(path: Path, **placement: object) -> str:
    manifest = yaml.safe_load(path.read_text())
    manifest["spec"]["placement"] = placement
    path.write_text(yaml.safe_dump(manifest))
    return str(path)


@pytest.mark.own_node
def test_replicas_that_are_kept_apart_are_on_three_nodes(cluster: Cluster) -> None:
    file = str(ROOT / "manifests" / "spread.yaml")
    cluster.veil("apply", "-f", file)
    cluster.veil("wait", "workload/spread", "--for=condition=Available", "--timeout", PATIENCE)
    assert len({one["status"]["node"] for one in placed(cluster, "spread")}) == 3  # type: ignore[index]
    cluster.veil("delete", "-f", file)


@pytest.mark.own_node
def test_a_fourth_replica_finds_no_node_of_its_own(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    file = with_placement(manifest("four", replicas=4), antiAffinity=True)
    cluster.veil("apply", "-f", file)
    eventually(lambda: len(placed(cluster, "four")) == 3, timeout_s=60.0, what="three of four are placed")
    waiting = eventually(
        lambda: [one for one in cluster.get("instances") if one["status"].get("reason") == "NoNodeFits"],
        timeout_s=60.0,
        what="the fourth says that no node fits",
    )
    assert [one["spec"]["workload"] for one in waiting] == ["four"]
    cluster.veil("delete", "-f", file)


def test_decisions_are_checked_by_more_members_than_needed(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    file = manifest("checked", replicas=2, extra=IN_A_ROUND)
    place_until(cluster, file, lambda: is_checked(cluster, "checked"), what="QuorumAgreed")
    cluster.veil("delete", "workload", "checked")


@pytest.mark.plain
def test_a_profile_that_the_epoch_has_no_circuits_of_places_nothing(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    node = cluster.members[HOME]["directory"]
    admin = str(cluster.directory / "admin.key")

    def policy(*arguments: str) -> str:
        return cluster.veil("policy", *arguments, "--dir", node).stdout

    assert "default" in policy("get")
    policy("set", "--profile", "precise", "--keystore", admin)
    file = str(manifest("profiled", extra=IN_A_ROUND))
    try:
        cluster.veil("apply", "-f", file)
        eventually(
            lambda: [one for one in cluster.get("instances") if one["status"].get("reason") == "EpochMissing"],
            what="the instance says that the epoch has no such circuits",
        )
    finally:
        policy("set", "--profile", "default", "--keystore", admin)
    cluster.veil("wait", "workload/profiled", "--for=condition=Available", "--timeout", PATIENCE)
    cluster.veil("delete", "-f", file)


def counted_decisions(cluster: Cluster) -> int:
    """Returns how many decisions the committee's members have counted against namespaces, all together."""
    total = 0
    for member in cluster.members.values():
        with closing(sqlite3.connect(f"file:{member['directory']}/journal.db?mode=ro", uri=True, timeout=30)) as journal:
            total += journal.execute("SELECT coalesce(sum(count), 0) FROM namespace_rounds").fetchone()[0]
    return total


def trials(cluster: Cluster, node: str) -> list[str]:
    """Returns the trials and their Instances, as ``node`` shows them."""
    return [name for name in cluster.veil("get", "workloads,instances", "-o", "name", at=node).stdout.split() if "/fits-" in name]


@pytest.mark.own_node
def test_questions_are_counted_and_start_nothing(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    files = [
        manifest("small", replicas=2, extra=IN_A_ROUND),
        manifest("huge", memory="200Gi", extra=IN_A_ROUND),
        manifest("four", replicas=4, extra="  placement: {antiAffinity: true}"),
    ]
    containers, counted = set().union(*cluster.all_containers().values()), counted_decisions(cluster)
    done = cluster.veil("fits", *(f"--filename={file}" for file in files), "-o", "json", check=False, timeout_s=400)
    assert done.returncode == 4, done.stdout + done.stderr
    items = json.loads(done.stdout)["items"]
    answers = [(item["name"], item["answer"], item["fitting"]) for item in items]
    assert answers == [("small", "Yes", 2), ("huge", "No", 0), ("four", "Some", 3)]
    assert counted_decisions(cluster) - counted >= sum(item["cost"]["decisions"] for item in items) >= len(items)
    assert set().union(*cluster.all_containers().values()) <= containers
    eventually(lambda: not any(trials(cluster, node) for node in cluster.members), timeout_s=90, what="no trial is left")
