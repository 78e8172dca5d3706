"""A workload that lists only its owner runs without the committee, and keeps running when its list is widened."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import HOME, SECOND
from tests.e2e.cluster.rotation import key
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.own_node]

MANIFEST = """
apiVersion: v1
kind: Secret
metadata: {name: at-home}
stringData: {WORD: okapi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: at-home
  annotations: {veil.dev/organisations: "ORGANISATIONS"}
spec:
  selector: {matchLabels: {app: at-home}}
  template:
    metadata: {labels: {app: at-home}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: busybox:1.36
          command: [sh, -c, "echo $WORD; sleep 900"]
          envFrom: [{secretRef: {name: at-home}}]
"""


def instances(cluster: Cluster) -> list[dict[str, Any]]:
    return [instance for instance in cluster.get("instances") if instance["spec"]["workload"] == "at-home"]


def demands(cluster: Cluster) -> int:
    """Returns how many workloads the committee can place."""
    epochs = json.loads(key(cluster, "list", "-o", "json", at=HOME).stdout)
    return sum(epoch["demands"] for epoch in epochs if epoch["state"] == "Active")


def test_it_runs_without_a_round_and_a_wider_list_restarts_nothing(cluster: Cluster, tmp_path: Path) -> None:
    def apply(*organisations: str) -> None:
        accounts = ",".join(cluster.members[name]["operator"] for name in organisations)
        file.write_text(MANIFEST.replace("ORGANISATIONS", accounts))
        cluster.veil("apply", "-f", str(file))
        cluster.veil("rollout", "status", "workload/at-home", "--timeout", PATIENCE)

    file = tmp_path / "at-home.yaml"
    try:
        apply(HOME)
        (instance,) = instances(cluster)
        reasons = {condition["type"]: condition["reason"] for condition in instance["status"]["conditions"]}
        assert (instance["status"]["node"], reasons["DecryptionChecked"]) == (HOME, "NoDecision")
        eventually(lambda: cluster.veil("logs", "workload/at-home").stdout == "okapi\n", what="it has read its Secret")

        audit = json.loads(cluster.veil("audit", instance["metadata"]["name"], "-o", "json").stdout)
        assert {check["check"]: check["state"] for check in audit["checks"]} == dict.fromkeys(
            ("log", "leaves", "leaf", "home"), "ok"
        )
        checks = json.loads(cluster.veil("doctor", "-o", "json", check=False).stdout)["checks"]
        assert not [check for check in checks if check["check"] == "WorkAtHome" and "/at-home" in check["message"]]

        containers, before = cluster.containers(HOME), demands(cluster)
        apply(HOME, SECOND)
        eventually(lambda: demands(cluster) > before, what="the committee has its shares")
        (kept,) = instances(cluster)
        assert (kept["metadata"]["uid"], kept["status"].get("restarts", 0)) == (instance["metadata"]["uid"], 0)
        assert cluster.containers(HOME) == containers
    finally:
        cluster.veil("delete", "-f", str(file), "--ignore-not-found")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
