"""One organisation's whole machine is switched off, and on again."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.machine import processes_of
from tests.e2e.cluster.names import HOME, KIND, SECOND, THIRD
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.own_node, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def without_third(cluster: Cluster) -> Iterator[Cluster]:
    """Each machine has a replica before, and afterwards."""

    def await_replicas() -> None:
        cluster.veil("wait", "workload/spread", "--for=condition=Available", "--timeout", PATIENCE)
        eventually(lambda: all(cluster.all_containers().values()), timeout_s=90, what="a replica on each machine")

    cluster.veil("apply", "-f", "manifests/spread.yaml")
    await_replicas()
    cluster.dev("stop", THIRD)
    yield cluster
    cluster.dev("start", THIRD)
    await_replicas()
    cluster.veil("delete", "workloads", "--all")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def test_nothing_of_it_runs_and_the_others_keep_their_containers(without_third: Cluster) -> None:
    assert not processes_of(without_third.directory / "nodes" / THIRD)
    assert without_third.node(THIRD)["pids"] == {}
    assert [len(without_third.containers(name)) for name in (HOME, SECOND)] == [1, 1]


@pytest.mark.skipif(KIND != "members", reason="anvil goes on without any member: `make test-founded` runs it")
def test_the_doctor_names_the_organisation_that_the_chain_waits_for(without_third: Cluster) -> None:
    def failures() -> str:
        done = without_third.veil("doctor", "--dir", without_third.members[HOME]["directory"], "-o", "json", check=False)
        return json.dumps([check for check in json.loads(done.stdout)["checks"] if check["state"] == "fail"])

    eventually(lambda: THIRD in failures(), timeout_s=60, what="a failing check that names it")


@pytest.mark.xfail(KIND == "members", strict=True, raises=AssertionError, reason="a block needs all of three validators")
def test_the_others_go_on_working(without_third: Cluster, manifest: Callable[..., Path]) -> None:
    applied = without_third.veil("apply", "-f", str(manifest("meanwhile")), check=False)
    assert applied.returncode == 0, applied.stderr
    without_third.veil("wait", "workload/meanwhile", "--for=condition=Available", "--timeout", PATIENCE)
