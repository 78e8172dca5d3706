"""A Job that ends on its home node keeps its logs, whichever node coordinates it."""

from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from tests.e2e.cluster.names import HOME
from tests.waiting import eventually
from veil.secrecy.placement.settings import LAN

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.own_node]

JOB = """
apiVersion: batch/v1
kind: Job
metadata:
  name: {name}
  annotations: {{veil.dev/organisations: "{account}"}}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{{name: main, image: "busybox:1.36", command: [sh, -c, "sleep {runs_s}; echo {name}; exit {code}"]}}]
"""

NAMES = [f"ends-{number}" for number in range(6)]
"""They fall into several shards, and each ends at another time between two renewals."""


def test_jobs_that_outlast_the_fast_renewals_keep_their_logs(cluster: Cluster, tmp_path: Path) -> None:
    account = cluster.members[HOME]["operator"]
    beats_s = round(LAN.start_beats[-1][0])
    jobs = [JOB.format(name=name, account=account, runs_s=beats_s + index, code=index % 2) for index, name in enumerate(NAMES)]
    (file := tmp_path / "jobs.yaml").write_text("---".join(jobs))

    def recorded() -> set[str]:
        return {workload["metadata"]["name"] for workload in cluster.get("workloads") if "ended" in workload.get("status", {})}

    try:
        cluster.veil("apply", "-f", str(file))
        eventually(lambda: recorded() >= set(NAMES), timeout_s=PATIENCE_S, what="the chain has the end of each")
        assert [cluster.veil("logs", f"job/{name}", check=False).stdout for name in NAMES] == [f"{name}\n" for name in NAMES]
    finally:
        cluster.veil("delete", "-f", str(file))
