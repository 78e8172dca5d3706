"""What instances use, as `veil top` and `kubectl top pods` read it."""

import asyncio
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.doubles.api import FakeNode, an_instance
from veil.base.types import Obj
from veil.cli.instances.top import top
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.command_line.connection import NodeConnection
from veil.client.kubeconfig import write
from veil.client.requests import Call
from veil.errors import NotFound
from veil.model.wire.peers.use import ContainerFigures, InstanceUse


class FakeUse:
    """Implements UseSource: what runs uses as many millicores and MiB as its replica's number says, in each of two containers.

    The disk of one is not known yet, and the node of the workload `far` does not measure.
    """

    async def used(self, instances: Sequence[Obj]) -> dict[tuple[str, str], InstanceUse]:
        running = [one for one in instances if one["status"]["phase"] == "Running" and one["spec"]["workload"] != "far"]
        return {(one["metadata"]["namespace"], one["metadata"]["name"]): _used(one["spec"]["replica"]) for one in running}

    def is_own(self, instance: Obj) -> bool:
        return instance["spec"]["workload"] == "web"


def _used(figure: int) -> InstanceUse:
    facts: dict[str, Any] = {"cpu_milli": figure, "cpu_ms": 500 * figure, "memory_bytes": figure << 20}
    containers = tuple(ContainerFigures(name=name, **facts) for name in ("log", "web"))
    disk_bytes = None if figure == 4 else figure << 30
    return InstanceUse(object_id=bytes(32), generation=1, replica=figure, disk_bytes=disk_bytes, containers=containers)


@pytest.fixture
async def socket(served: FakeNode, tmp_path: Path) -> Path:
    """One with a source of use: the fake node has none."""
    served.give(use=FakeUse())
    await served.server.listen_unix(tmp_path / "use")
    for name, phase in (("web-1-1", "Running"), ("web-1-20", "Running"), ("web-1-3", "Pending"), ("db-1-4", "Running")):
        served.store.put(an_instance(name, phase))
    return tmp_path / "use"


async def got(path: Path, asked: str) -> Obj:
    async with ApiClient(unix_config(path)) as client:
        return await client.send(Call(method="GET", path=asked))


async def test_kubernetes_tools_find_it_and_read_it(socket: Path) -> None:
    groups = (await got(socket, "/apis"))["groups"]
    assert "metrics.k8s.io" in [group["name"] for group in groups]
    (pods,) = (await got(socket, "/apis/metrics.k8s.io/v1beta1"))["resources"]
    assert (pods["name"], pods["kind"]) == ("pods", "PodMetrics")
    listed = await got(socket, "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods?labelSelector=veil.dev/workload%3Dweb")
    assert [item["metadata"]["name"] for item in listed["items"]] == ["web-1-1", "web-1-20"]
    one = await got(socket, "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods/web-1-1")
    usage = {"cpu": "1m", "memory": "1024Ki"}
    assert one["containers"] == [{"name": "log", "usage": usage}, {"name": "web", "usage": usage}]
    assert one["usage"] == {"storage": f"{1 << 20}Ki"}
    for name in ("web-1-3", "nothing"):
        with pytest.raises(NotFound):
            await got(socket, f"/apis/metrics.k8s.io/v1beta1/namespaces/default/pods/{name}")


async def run_top(path: Path, socket: Path, *words: str) -> None:
    write(path, {"test": unix_config(socket)}, "test")
    await asyncio.to_thread(top.main, list(words), obj=NodeConnection(path, ""), standalone_mode=False)


async def test_the_largest_comes_first(socket: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    await run_top(tmp_path / "config", socket)
    lines = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert lines == [
        ["NAME", "CPU", "MEMORY", "DISK"],
        ["web-1-20", "40m", "40Mi", "20480Mi"],
        ["db-1-4", "8m", "8Mi", "?"],
        ["web-1-1", "2m", "2Mi", "1024Mi"],
    ]
    await run_top(tmp_path / "config", socket, "-A", "-l", "veil.dev/workload=db", "-o", "json")
    assert json.loads(capsys.readouterr().out) == [
        {"namespace": "default", "name": "db-1-4", "cpuMilli": 8, "memoryBytes": 8 << 20, "diskBytes": None}
    ]


async def test_what_runs_without_figures_is_named_and_gets_no_zeros(
    served: FakeNode, socket: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    await run_top(tmp_path / "config", socket)
    assert capsys.readouterr().err == ""
    served.store.put(an_instance("far-1-2", "Running"))
    await run_top(tmp_path / "config", socket)
    printed = capsys.readouterr()
    assert "far-1-2" not in printed.out
    assert "no figures for far-1-2: " in printed.err


async def test_a_node_without_it_is_named_as_the_cause(served: FakeNode, tmp_path: Path) -> None:
    with pytest.raises(NotFound, match="does not report what Pods use"):
        await run_top(tmp_path / "config", served.socket)


async def test_monitoring_reads_what_the_operators_own_use(socket: Path) -> None:
    connector = aiohttp.UnixConnector(str(socket))
    async with aiohttp.ClientSession(connector=connector) as session, session.get("http://node/metrics") as response:
        text = await response.text()
    found = {
        (sample.name, *sample.labels.values()): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
        if sample.name.startswith(("container_", "veil_instance_disk"))
    }
    assert len(found) == 10, found
    assert found["container_cpu_usage_seconds_total", "web", "default", "web-1-20"] == 10
    assert found["container_memory_working_set_bytes", "log", "default", "web-1-1"] == 1 << 20
    assert found["veil_instance_disk_bytes", "web-1-20", "default"] == 20 << 30
