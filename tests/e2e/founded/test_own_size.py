"""A guest without limits has the size of the share, by the kernel's word and by Veil's."""

import json
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.total_memory import PRINT_TOTAL
from tests.waiting import eventually
from veil.host.lending.stored import read_terms

pytestmark = [pytest.mark.e2e, pytest.mark.founded]

READ = f"echo $VEIL_NODE $MEMORY; {PRINT_TOTAL}; grep -c ^processor /proc/cpuinfo; cat /proc/diskstats; ls /sys/block"


def test_a_guest_without_limits_reads_the_share(cluster: Cluster, tmp_path: Path) -> None:
    told = {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory"}}}
    container = {"name": "main", "image": "busybox:1.36", "command": ["sleep", "1000"], "env": [told]}
    spec = {"template": {"terminationGracePeriodSeconds": 0, "containers": [container]}}
    workload = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "sized"}, "spec": spec}
    (file := tmp_path / "sized.json").write_text(json.dumps(workload))
    cluster.veil("apply", "-f", str(file))
    try:
        cluster.veil("wait", "workload/sized", "--for=condition=Available", "--timeout", PATIENCE)
        node, *figures = cluster.veil("exec", "workload/sized", "--", "sh", "-c", READ).stdout.split()
    finally:
        cluster.veil("delete", "workload", "sized")
        eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
    share = read_terms(cluster.directory / "nodes" / node).share
    assert share is not None
    assert list(map(int, figures)) == [share.memory_bytes, share.memory_bytes // 4096 * 4096, -(-share.cpu_milli // 1000)]
