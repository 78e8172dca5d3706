"""The steps of docs/how-to/hold-a-ceremony.md, in a development cluster of three nodes."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.waiting import eventually

HEAD = "apiVersion: veil.dev/v1alpha1\nkind: Committee\nmetadata:\n  name: all\nspec:\n  members:\n"
PLAIN = ("--parameters", "plain")
"""As `veil dev` has it: quicker to make."""

CEREMONY_TIMEOUT_S = 240.0


def key(cluster: Cluster, *arguments: str, at: str = "node-1", check: bool = True) -> subprocess.CompletedProcess[str]:
    return cluster.veil("key", *arguments, "--dir", cluster.members[at]["directory"], check=check, timeout_s=CEREMONY_TIMEOUT_S)


def as_admin(cluster: Cluster, *arguments: str) -> None:
    key(cluster, *arguments, "--keystore", str(cluster.directory / "admin.key"))


def epochs(cluster: Cluster) -> dict[int, Any]:
    return {one["epoch"]: one for one in json.loads(key(cluster, "list", "-o", "json").stdout)}


def own_status(cluster: Cluster, name: str) -> Any:
    """A node's status, asked at the node itself."""
    return json.loads(cluster.veil("get", "node", name, "-o", "json", at=name).stdout)["status"]


def condition(cluster: Cluster, name: str, kind: str) -> str:
    """Its reason, asked at the node itself."""
    return next((entry["reason"] for entry in own_status(cluster, name)["conditions"] if entry["type"] == kind), "")


def committee_of_all(cluster: Cluster, directory: Path, release_of: Callable[[str], Cluster] | None = None) -> Path:
    """Writes a committee file. ``release_of`` gives the command of a node's operator, where the releases differ."""
    entries = [key(release_of(name) if release_of else cluster, "classes", *PLAIN, at=name).stdout for name in cluster.members]
    (directory / "committee.yaml").write_text(HEAD + "".join(entries))
    return directory / "committee.yaml"


def plan_in(directory: Path) -> Path:
    """Writes the plan `small` with the sizes that `veil dev` can place: other tests go on with its keys."""
    text = (ROOT / "manifests" / "keys" / "small.yaml").read_text()
    text = text.replace("cpu: {maximum: 8}", "cpu: {maximum: 32}").replace("memory: {maximum: 32Gi}", "memory: {maximum: 256Gi}")
    assert "maximum: 32}" in text
    (directory / "plan.yaml").write_text(text)
    return directory / "plan.yaml"


def hold(cluster: Cluster, committee: Path, *options: str) -> Any:
    """Holds a ceremony, whose files go beside ``committee``. Returns what the command prints."""
    files = ("--committee", str(committee), "--config", str(plan_in(committee.parent)))
    out = committee.parent / f"epoch-{max(epochs(cluster)) + 1}"
    return json.loads(key(cluster, "ceremony", *files, *PLAIN, *options, "--out", str(out), "-o", "json").stdout)


def switch_to(cluster: Cluster, dealt: Any, *, workloads: int) -> None:
    """Publishes what :func:`hold` made, waits until it is prepared, activates it, and waits until every node uses it."""
    new = dealt["epoch"]
    as_admin(cluster, "publish", dealt["directory"])
    assert [one["state"] for one in epochs(cluster).values()][-2:] == ["Active", "Prepared"]
    eventually(
        lambda: all(condition(cluster, name, "NextKeysReady") == "Prepared" for name in cluster.members),
        timeout_s=90,
        what="all nodes have prepared the next epoch",
    )
    eventually(lambda: epochs(cluster)[new]["demands"] == workloads, timeout_s=60, what="demand for the next epoch")
    as_admin(cluster, "activate", str(new))
    assert [one["state"] for one in epochs(cluster).values()][-2:] == ["Retired", "Active"]
    eventually(
        lambda: all(own_status(cluster, name)["keyEpoch"].get("epoch") == new for name in cluster.members),
        timeout_s=60,
        what=f"all nodes use epoch {new}",
    )
