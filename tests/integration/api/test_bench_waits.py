"""The commands with which bench.apply waits for Veil return only when the API shows all replicas as ready."""

import asyncio
import time
from pathlib import Path

import pytest

from bench.orchestrators import Demand, VeilOrchestrator
from bench.running import Programs
from tests.doubles.api import FakeNode
from tests.doubles.calls import calls
from tests.waiting import until
from veil.cli.dev_cluster.layout import Layout

pytestmark = pytest.mark.usefixtures("kubectl")


class StartedPrograms(Programs):
    def wait(self, argument: str, wanted: int, deadline_s: float, *, but: int | None = None) -> float:
        return time.time()


class ApiOnly(VeilOrchestrator):
    """It has a node's API, and no daemons or containers."""

    def __init__(self, kubeconfig: Path) -> None:
        self.layout = Layout(kubeconfig.parent)
        self.programs = StartedPrograms([])

    def remove(self, demand: Demand) -> None:
        pass

    def wait_calm(self) -> None:
        pass


def show_ready(served: FakeNode, demand: Demand, ready: int) -> None:
    live = served.store.get("Workload", "default", f"w{demand.word}-0")
    counts = {"replicas": demand.replicas, "updatedReplicas": demand.replicas, "readyReplicas": ready}
    served.store.put(live | {"status": counts | {"observedGeneration": live["metadata"]["generation"]}})


@pytest.mark.parametrize("kind", ["Deployment", "Workload"])
async def test_a_start_is_timed_until_all_are_ready(
    kind: str, served: FakeNode, kubeconfig: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    watches = calls(monkeypatch, served.store, "watch")
    demand = Demand(replicas=3, cpu_milli=50, kind=kind)
    timing = asyncio.create_task(asyncio.to_thread(ApiOnly(kubeconfig).time_ready, demand))
    await until(lambda: watches or timing.done())
    assert not timing.done(), timing.result()
    show_ready(served, demand, 3)
    running_s, ready_s = await timing
    assert 0 < running_s < ready_s


async def test_a_rollout_is_timed_until_its_new_template_is_ready(
    served: FakeNode, kubeconfig: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    watches = calls(monkeypatch, served.store, "watch")
    demand = Demand(replicas=3, cpu_milli=50, one_by_one=True)
    timing = asyncio.create_task(asyncio.to_thread(ApiOnly(kubeconfig).time_rollout, demand))
    for template in (1, 2):
        await until(lambda template=template: len(watches) >= template or timing.done())
        assert not timing.done(), timing.result()
        show_ready(served, demand, 3)
    assert await timing > 0
    (container,) = served.store.get("Workload", "default", f"w{demand.word}-0")["spec"]["template"]["containers"]
    assert container["command"] != ["sleep", demand.word]
