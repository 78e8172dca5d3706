"""stern follows Pods that begin after it, and a container over its restart."""

import pytest

from tests.e2e.cluster.dev_cluster import ROOT
from tests.programs.desk import Desk
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

pytestmark = pytest.mark.timeout(900)

SCRIPT = "echo run $(cat /proc/sys/kernel/random/uuid); sleep 8; exit 1"


def test_it_prints_each_run_of_each_replica(desk: Desk) -> None:
    runs: dict[str, set[str]] = {}
    with desk.start(ROOT / ".setup/stern/bin/stern", "--selector", "app=talker", "--color", "never") as stern:
        try:
            desk.run(
                "kubectl", "create", "deployment", "talker", "--replicas=2", "--image", BUSYBOX_IMAGE, "--", "sh", "-c", SCRIPT
            )
            for line in stern.stdout or ():
                print(line, end="")
                match line.split():
                    case [pod, "busybox", "run", name]:
                        runs.setdefault(pod, set()).add(name)
                if sum(len(names) > 1 for names in runs.values()) == 2:
                    break
        finally:
            stern.kill()
    assert sorted(runs) == desk.run("kubectl", "get", "pods", "-o", "jsonpath={.items[*].metadata.name}").split()
    assert all(len(names) > 1 for names in runs.values())
