"""Placements in which every node takes part.

A round goes on without a node that answers late, as it should. A busy machine does that to some rounds; a fault does it to all.
"""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.waiting import eventually

TRIES = 5

IN_A_ROUND = "  placement: {policy: Spread}"
"""This line of a spec has all nodes asked. BinPack tries the owner's only node first, and that needs no round."""


def place_until(cluster: Cluster, manifest: Path, is_right: Callable[[], object], *, what: str) -> None:
    """Applies the workload that has the file's name, and anew while its placement is not right."""
    name, before = f"workload/{manifest.stem}", set().union(*cluster.all_containers().values())
    for _ in range(TRIES):
        cluster.veil("apply", "-f", str(manifest))
        cluster.veil("wait", name, "--for=condition=Available", "--timeout", PATIENCE)
        if is_right():
            return
        cluster.veil("delete", name)
        eventually(lambda: set().union(*cluster.all_containers().values()) <= before, what="its containers are gone")
    pytest.fail(f"in none of {TRIES} placements: {what}")


def is_checked(cluster: Cluster, name: str) -> bool:
    """True if more members than needed have decrypted the decision on each replica of the workload, and agree."""
    statuses = [one["status"] for one in cluster.get("instances") if one["spec"]["workload"] == name]
    reasons = [{one["type"]: one["reason"] for one in status["conditions"]}["DecryptionChecked"] for status in statuses]
    return set(reasons) == {"QuorumAgreed"}
