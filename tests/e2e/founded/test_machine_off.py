"""One organisation's whole machine loses its power, so that the chain stands, and is switched on again.

anvil needs no member, so it is told to stop mining. Afterwards it mines only once a second, which is why this test runs late.
"""

import json
import os
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.machine import processes_of
from tests.e2e.cluster.names import HOME, KIND, SECOND, THIRD
from tests.e2e.manual.sessions import Session
from tests.unit.docs.pages import DOCS
from tests.waiting import eventually
from veil.model.store.names import object_of

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.own_node, pytest.mark.lasting, pytest.mark.timeout(600)]


@contextmanager
def without_third(cluster: Cluster) -> Iterator[None]:
    pids = cluster.node(THIRD)["pids"]
    os.kill(pids["node"], signal.SIGKILL)
    if KIND == "members":
        os.kill(pids["chain"], signal.SIGKILL)
    else:
        cluster.ask_chain("evm_setIntervalMining", 0)
    try:
        cluster.dev("stop", THIRD)
        assert not processes_of(cluster.directory / "nodes" / THIRD)
        yield
    finally:
        if KIND != "members":
            cluster.ask_chain("evm_setIntervalMining", 1)
        cluster.dev("start", THIRD)


def ready(cluster: Cluster, workload: str) -> list[dict[str, Any]]:
    """Returns the statuses of the workload's ready replicas."""
    statuses = [each.get("status", {}) for each in cluster.get("instances") if each["spec"]["workload"] == workload]
    return [status for status in statuses if status.get("ready")]


def nodes_of(cluster: Cluster, workload: str) -> list[str]:
    return [status["node"] for status in ready(cluster, workload)]


def complaints(cluster: Cluster) -> str:
    done = cluster.veil("doctor", "--dir", cluster.members[HOME]["directory"], "-o", "json", check=False)
    return json.dumps([check for check in json.loads(done.stdout)["checks"] if check["state"] != "ok"])


def test_the_others_go_on_working_and_the_chain_gets_it_all(
    cluster: Cluster, manifest: Callable[..., Path], tmp_path: Path
) -> None:
    cluster.veil("apply", "-f", str(manifest("before", replicas=3, extra="  placement: {policy: Spread}")))
    cluster.veil("apply", "-f", str(manifest("deleted", replicas=0)))
    eventually(lambda: len(set(nodes_of(cluster, "before"))) == 3, timeout_s=90, what="a replica on each machine")
    namespace = tmp_path / "namespace.yaml"
    namespace.write_text("{apiVersion: v1, kind: Namespace, metadata: {name: has-to-wait}}")

    session = Session(cluster, tmp_path)
    if KIND == "members":
        session.follow((DOCS / "how-to/run-the-members-chain.md").read_text())

    off_s = time.monotonic()
    with without_third(cluster):
        eventually(lambda: "stands" in complaints(cluster), timeout_s=60, what="the doctor says that the chain stands")
        assert KIND != "members" or THIRD in complaints(cluster)
        refused = cluster.veil("apply", "-f", str(namespace), check=False)
        assert refused.returncode != 0
        assert "stands" in refused.stderr
        cluster.veil("apply", "-f", str(manifest("meanwhile", extra=IN_A_ROUND)))
        cluster.veil("delete", "workload", "deleted")
        eventually(lambda: sum(node != THIRD for node in nodes_of(cluster, "before")) == 3, timeout_s=90, what="it has moved")
        print(f"the lost replica was ready elsewhere after {time.monotonic() - off_s:.0f} s")
        if KIND == "members":
            session.follow((DOCS / "how-to/work-with-a-machine-off.md").read_text(), {"/web": "/meanwhile"})
        else:
            cluster.veil("scale", "workload/meanwhile", "--replicas", "2")
        cluster.veil("rollout", "status", "workload/meanwhile", "--timeout", PATIENCE)
        running = {HOME: cluster.containers(HOME), SECOND: cluster.containers(SECOND), THIRD: set()}

    def appends() -> list[dict[str, Any]]:
        return [status["placement"] for status in ready(cluster, "meanwhile") if status.get("placement", {}).get("sequence")]

    eventually(lambda: len(appends()) == 2, timeout_s=120, what="both placements are in the log")
    audited = cluster.veil("audit", "{shard}-{sequence}-0".format(**appends()[0]), "-o", "json", check=False)
    assert json.loads(audited.stdout)["verdict"] == "agreed", audited.stdout
    at_third = json.loads(cluster.veil("get", "workloads", "-o", "json", at=THIRD).stdout)["items"]
    wanted = {cluster.workload_id("before"): 3, cluster.workload_id("meanwhile"): 2}
    assert {object_of(each): each["spec"]["replicas"] for each in at_third} == wanted
    assert "has-to-wait" not in cluster.veil("get", "namespaces").stdout
    assert cluster.all_containers() == running
    cluster.veil("delete", "workloads", "--all")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
