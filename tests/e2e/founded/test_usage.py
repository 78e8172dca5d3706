"""A lender sees a guest, and counts the same hours as the guest's owner."""

import json
import time
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.names import HOME, NODES
from tests.waiting import eventually
from veil.base.types import LABEL_BORROWER, rfc3339

pytestmark = [pytest.mark.e2e, pytest.mark.founded]

GUEST = """
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: counted}
spec:
  selector: {matchLabels: {app: counted}}
  template:
    metadata: {labels: {app: counted}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - {name: fit, image: "busybox:1.36", command: [sh, -c, "echo begun; sleep 900"], resources: {requests: {cpu: 36m}}}
"""


def test_a_lender_sees_its_guest_and_both_count_its_hours(cluster: Cluster, tmp_path: Path) -> None:
    lender, guests = NODES[-1], ("-A", "-l", f"{LABEL_BORROWER}={HOME},veil.dev/workload=counted", "-o", "json")
    (manifest := tmp_path / "guest.yaml").write_text(GUEST)
    cluster.veil("apply", "-f", str(manifest))
    try:
        (guest,) = eventually(lambda: json.loads(cluster.veil("top", *guests, at=lender).stdout), what="a guest that runs")
        since_s = int(time.time()) - 1  # measuring it has taken a second
        assert cluster.veil("logs", guest["name"], "-n", guest["namespace"], at=lender).stdout == "begun\n"
        period = ("--since", rfc3339(since_s), "--until", rfc3339(since_s + 1), "-o", "json")
        lent, borrowed = (json.loads(cluster.veil("usage", *period, at=node).stdout) for node in (lender, HOME))
    finally:
        cluster.veil("delete", "-f", str(manifest))
    (hours,) = [row["cpuHours"] for row in lent["lent"] if row["organisation"] == HOME]
    assert [row["cpuHours"] for row in borrowed["borrowed"] if row["organisation"] == lender] == [pytest.approx(hours, rel=0.01)]
    assert hours > 0
    eventually(lambda: not json.loads(cluster.veil("get", "pods", *guests, at=lender).stdout)["items"], what="no guest left")
