"""A guest sees the disk that was lent, which the lender changes while the guest runs."""

from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import THIRD
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.founded]

POD = """
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeSelector: {kubernetes.io/hostname: LENDER}
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "busybox:1.36", command: [sleep, "1000"], volumeMounts: [{name: scratch, mountPath: /s}]}]
  volumes: [{name: scratch, emptyDir: {}}]
"""


def test_a_guests_disk_follows_the_share(cluster: Cluster, tmp_path: Path) -> None:
    directory = Path(cluster.members[THIRD]["directory"])
    lend = ("lend", "--dir", str(directory))
    (file := tmp_path / "writer.yaml").write_text(POD.replace("LENDER", THIRD))

    def most_free_mib() -> int:
        rows = cluster.veil("exec", "workload/writer", "--", "df", "-Pm").stdout.splitlines()[1:]
        return max(int(row.split()[3]) for row in rows)

    try:
        cluster.veil("apply", "-f", str(file))
        cluster.veil("wait", "--for=condition=Available", "workload/writer", "--timeout", PATIENCE)
        assert 3072 < most_free_mib() < 4096
        cluster.veil(*lend, "disk=3Gi")
        eventually(lambda: (directory / "share.img").stat().st_blocks * 512 < 3200 << 20, what="the lender has its disk back")
        assert most_free_mib() < 3072
    finally:
        cluster.veil(*lend, "disk=4Gi")
        cluster.veil("delete", "-f", str(file), check=False)
    eventually(lambda: not cluster.containers(THIRD), what="the guest has ended")
