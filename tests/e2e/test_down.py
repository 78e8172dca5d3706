"""`veil dev down` leaves nothing: a cluster of one node is taken down while it runs a container."""

import os
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster, new_cluster
from tests.e2e.cluster.machine import cgroups_of, processes_of
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]


@pytest.fixture
def lonely() -> Iterator[Cluster]:
    """One node, which is its own committee."""
    with new_cluster("--nodes", "1") as running:
        yield running


def test_a_running_cluster_is_removed_without_a_trace(lonely: Cluster, manifest: Callable[..., Path]) -> None:
    lonely.veil("apply", "-f", str(manifest("left", replicas=2)))
    lonely.veil("wait", "workload/left", "--for=condition=Available", "--timeout", PATIENCE)
    started, groups = {one.pid for one in processes_of(lonely.directory)}, cgroups_of(lonely.directory)
    if lonely.runtime == "containerd":
        started |= set(lonely.task_pids("node-1").values())
        assert groups, "the containers are in no cgroup: the check below proves nothing"
    born = {pid: psutil.Process(pid).create_time() for pid in started if psutil.pid_exists(pid)}
    assert len(born) >= 6, "fewer processes than a node has"

    lonely.veil("dev", "down", "--dir", str(lonely.directory))

    def living() -> list[int]:
        return [
            pid
            for pid, created_s in born.items()
            if psutil.pid_exists(pid)
            and psutil.Process(pid).create_time() == created_s
            and psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
            and pid != os.getpid()
        ]

    eventually(lambda: not living(), timeout_s=10, what="no process of the cluster")
    assert str(lonely.directory) not in Path("/proc/self/mountinfo").read_text()
    assert not lonely.directory.exists()
    assert not [group for group in groups if group.exists()]
