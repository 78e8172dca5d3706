"""What Prometheus reads of a node."""

import os
from pathlib import Path

import aiohttp
import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.doubles.api import FakeNode, a_gitsource, a_node, a_workload, an_instance
from veil.api.metrics.exposition import Metrics
from veil.base.monitoring import metrics
from veil.client.kinds import INSTANCES, WORKLOADS
from veil.errors import NotFound


def with_status(obj: dict[str, object], **status: object) -> dict[str, object]:
    return obj | {"status": status}


async def test_objects_are_told_as_figures(served: FakeNode, tmp_path: Path) -> None:
    node = a_node("berlin")
    node["status"]["conditions"] = [
        {"type": "KeysReady", "status": "False"},
        {"type": "ChainSynced", "status": "True"},
        {"type": "Reachable", "status": "Unknown"},
    ]
    node["status"]["mesh"] = "alive"
    served.store.put(node)
    served.store.put(a_node("paris", cordoned=True))
    served.store.put(with_status(a_workload("web"), readyReplicas=1))
    served.store.put(with_status(a_workload("theirs"), conditions=[]))
    served.store.put(an_instance("web-1-0", node="berlin", restarts=4))
    synced = {"conditions": [{"type": "Ready", "status": "False"}], "lastSyncTime": "2026-12-20T09:00:00Z"}
    served.store.put(with_status(a_gitsource("shop"), **synced))
    served.store.put(a_gitsource("new"))
    served.give(lacks=lambda: ["KeysReady: EpochIncomplete"])
    served.give(pids=lambda: {"meshd": os.getpid(), "gone": 1 << 30})
    await served.server.listen_unix(tmp_path / "s")
    async with (
        aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(tmp_path / "s"))) as session,
        session.get("http://node/metrics") as response,
    ):
        assert response.content_type == "text/plain"
        text = await response.text()
    found = {
        (sample.name, *sample.labels.values()): sample.value  # labels come in the order of the alphabet
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }
    assert found.pop(("process_resident_memory_bytes",)) > 1e6
    assert found.pop(("veil_process_resident_memory_bytes", "meshd")) > 1e6
    assert found.pop(("veil_process_cpu_seconds_total", "meshd")) > 0
    assert not any("gone" in key for key in found)
    names = ("veil_ready", "veil_node", "veil_mesh_members", "veil_workload", "veil_instance", "veil_gitsource")
    assert {key: value for key, value in found.items() if key[0].startswith(names)} == {
        ("veil_ready",): 0,
        ("veil_node_condition", "KeysReady", "berlin"): 0,
        ("veil_node_condition", "ChainSynced", "berlin"): 1,
        ("veil_mesh_members", "alive"): 1,
        ("veil_mesh_members", "left"): 1,
        ("veil_workload_replicas", "default", "web"): 2,
        ("veil_workload_ready_replicas", "default", "web"): 1,
        ("veil_workload_replicas", "default", "theirs"): 2,
        ("veil_gitsource_ready", "shop", "default"): 0,
        ("veil_gitsource_last_sync_timestamp_seconds", "shop", "default"): 1797757200,
        ("veil_instances", "Running"): 1,
        ("veil_instance_restarts_total", "web-1-0", "default"): 4,
    }


async def test_answers_are_timed_and_streams_are_not(served: FakeNode) -> None:
    served.store.put(a_workload("web"))
    async with served.client() as client:
        before = counted()
        await client.list(WORKLOADS)
        with pytest.raises(NotFound):
            await client.get(WORKLOADS, "none", "default")
        async for _ in client.watch(WORKLOADS, since=""):
            break
        served.logs.lines["web-1-0"] = [b"hello\n"]
        served.store.put(an_instance("web-1-0"))
        assert [piece async for piece in client.logs(INSTANCES, "web-1-0", "default")] == [b"hello\n"]
    after = counted()
    assert {key: after[key] - before.get(key, 0) for key in after if after[key] != before.get(key, 0)} == {
        ("list", "workloads"): 1,
        ("get", "workloads"): 1,
    }


def counted() -> dict[tuple[str, str], float]:
    return {
        (sample.labels["verb"], sample.labels["resource"]): sample.value
        for family in metrics.API_REQUEST.collect()
        for sample in family.samples
        if sample.name.endswith("_count")
    }


async def test_a_time_that_is_none_leaves_the_other_figures(served: FakeNode) -> None:
    served.store.put(with_status(a_gitsource("shop"), lastSyncTime="soon", conditions=[{"type": "Ready", "status": "True"}]))
    text = (await Metrics(served.store, list, extensions=served.sources.extensions).read()).decode()
    assert 'veil_gitsource_ready{gitsource="shop",namespace="default"} 1.0' in text
