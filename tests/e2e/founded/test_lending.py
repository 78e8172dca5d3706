"""A lender gets its machine back from a guest that can run nowhere else, and the guest returns to its data."""

import json
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import HOME, SECOND, THIRD
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.founded]

DIARY = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: diary}
spec:
  selector: {matchLabels: {app: diary}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  template:
    metadata: {labels: {app: diary}}
    spec:
      nodeSelector: {kubernetes.io/hostname: LENDER}
      containers:
        - name: main
          image: busybox:1.36
          command: [sh, -c, "trap 'echo stopped >> /data/diary; exit' TERM; echo started >> /data/diary; sleep 1000 & wait"]
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
"""


def test_a_guest_gets_notice_stops_and_returns_to_its_data(cluster: Cluster, tmp_path: Path) -> None:
    lend = ("lend", "--dir", cluster.members[SECOND]["directory"])
    (file := tmp_path / "diary.yaml").write_text(DIARY.replace("LENDER", SECOND))

    def diary() -> list[str]:
        return cluster.veil("exec", "workload/diary", "--", "cat", "/data/diary", check=False).stdout.split()

    try:
        cluster.veil("apply", "-f", str(file))
        cluster.veil("rollout", "status", "workload/diary", "--timeout", PATIENCE)
        notices = json.loads(cluster.veil(*lend, "--to", THIRD, "-o", "json").stdout)["notices"]
        (notice,) = (notice for notice in notices if notice["name"].startswith("diary"))
        assert notice["organisation"] == HOME
        eventually(
            lambda: notice["deadline"] in cluster.veil("why", "workload/diary").stdout, what="the tenant sees the deadline"
        )
        assert "UnderNotice" in {event["reason"] for event in cluster.get("events")}
        cluster.veil(*lend, "--notice", "1s")
        eventually(lambda: not cluster.containers(SECOND), what="the guest has ended")
        cluster.veil(*lend, "--to", "all")
        eventually(lambda: diary() == ["started", "stopped", "started"], timeout_s=60, what="the guest has its data again")
    finally:
        cluster.veil(*lend, "--to", "all", "--notice", "5m")
        cluster.veil("delete", "-f", str(file), check=False)
