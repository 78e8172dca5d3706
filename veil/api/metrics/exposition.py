"""Serves a node's metrics in Prometheus' format: figures from its objects, and the node's own counters.

Like a status, the metrics reveal no capacity or demand, and give no figure for a single member
(:mod:`veil.base.monitoring.metrics`). They show the resource use of containers only for the operator's own Instances, wherever
these run.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from prometheus_client import CollectorRegistry, ProcessCollector, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from veil.api.extension import ApiExtension
from veil.api.kubernetes.use import UseSource
from veil.api.metrics.processes import processes
from veil.base.monitoring import metrics
from veil.base.types import Obj
from veil.errors import VeilError
from veil.model.manifest.values.standstill import standstill_field
from veil.model.store.objects import ObjectStore
from veil.model.store.rows import MEMBER_STATUSES
from veil.model.wire.peers.use import InstanceUse
from veil.secrecy.objects.nodes import SEEN_BY_ALL

log = logging.getLogger(__name__)

USE_WAIT_S = 6.0
"""How long a scrape waits for other members to report their Instances' use. Prometheus gives up after ten seconds."""

_STATES = {"True": 1, "False": 0}


class Metrics(Collector):
    """Collects a node's metrics.

    ``lacks`` returns the reasons why the node is not ready. ``pids`` returns the IDs of the node's other processes, by name.
    """

    def __init__(
        self,
        store: ObjectStore,
        lacks: Callable[[], Sequence[str]],
        use: UseSource | None = None,
        pids: Callable[[], Mapping[str, int]] = dict,
        extensions: Sequence[ApiExtension] = (),
    ) -> None:
        self._store = store
        self._lacks = lacks
        self._use = use
        self._pids = pids
        self._extensions = extensions
        self._used: Mapping[tuple[str, str], InstanceUse] = {}
        self._registry = CollectorRegistry()
        self._registry.register(self)
        ProcessCollector(registry=self._registry)

    async def read(self) -> bytes:
        """Asks what containers use, then returns :meth:`text`."""
        own = [instance for instance in self._store.list("Instance") if self._use is not None and self._use.is_own(instance)]
        used: Mapping[tuple[str, str], InstanceUse] = {}
        if own and self._use is not None:
            try:
                used = await asyncio.wait_for(self._use.used(own), USE_WAIT_S)
            except (VeilError, TimeoutError) as error:
                log.info("the metrics leave out the containers' resource use: %s", error)
        self._used = used
        return self.text()

    def text(self) -> bytes:
        return generate_latest(self._registry) + generate_latest(metrics.REGISTRY)

    def describe(self) -> Iterable[Metric]:
        """Returns nothing: Prometheus asks at registration, before there is anything to collect."""
        return []

    def collect(self) -> Iterator[Metric]:
        yield GaugeMetricFamily("veil_ready", "Whether the node can do its work, as /readyz says.", value=not self._lacks())
        yield from self._nodes()
        yield from self._workloads()
        yield from self._instances()
        for extension in self._extensions:
            yield from extension.metrics()
        yield from self._containers()
        yield from processes(self._pids())

    def _nodes(self) -> Iterator[Metric]:
        conditions = GaugeMetricFamily(
            "veil_node_condition", "Of this node: 1 for True, 0 for False; none for Unknown.", labels=["node", "condition"]
        )
        members = Counter[str]()
        for node in self._store.list("Node"):
            status = _status(node)
            if status.get("phase") in MEMBER_STATUSES:
                members[status.get("mesh") or "left"] += 1
            states = {entry["type"]: entry["status"] for entry in status.get("conditions") or []}
            is_this_node = bool(states.keys() - SEEN_BY_ALL)
            for kind, value in states.items():
                if is_this_node and value in _STATES:
                    conditions.add_metric([node["metadata"]["name"], kind], _STATES[value])
        yield conditions
        silent = GaugeMetricFamily(
            "veil_chain_silent", "1 for each silent organisation while the chain stands.", labels=["organisation"]
        )
        for name in standstill_field(self._store.list("Node")).get("silent", ()):
            silent.add_metric([name], 1)
        yield silent
        yield _counts("veil_mesh_members", "Members by what SWIM says of them here.", "state", members)

    def _instances(self) -> Iterator[Metric]:
        restarts = CounterMetricFamily(
            "veil_instance_restarts", "Restarts of an instance's containers.", labels=["namespace", "instance"]
        )
        phases = Counter[str]()
        for instance in self._store.list("Instance"):
            status = _status(instance)
            phases[status.get("phase") or "Pending"] += 1
            restarts.add_metric(_names(instance), status.get("restarts") or 0)
        yield _counts("veil_instances", "Instances that this node shows.", "phase", phases)
        yield restarts

    def _workloads(self) -> Iterator[Metric]:
        labels = ["namespace", "workload"]
        wanted = GaugeMetricFamily("veil_workload_replicas", "Replicas that are asked for.", labels=labels)
        ready = GaugeMetricFamily(
            "veil_workload_ready_replicas", "Those that run and are ready; none where this node is not told.", labels=labels
        )
        for workload in self._store.list("Workload"):
            wanted.add_metric(_names(workload), workload["spec"].get("replicas", 1))
            if (count := _status(workload).get("readyReplicas")) is not None:
                ready.add_metric(_names(workload), count)
        yield from (wanted, ready)

    def _containers(self) -> Iterator[Metric]:
        """Yields the containers' resource use under cAdvisor's names, so that existing dashboards can read it."""
        labels = ["namespace", "pod", "container"]
        cpu = CounterMetricFamily("container_cpu_usage_seconds", "Processor time of a container.", labels=labels)
        memory = GaugeMetricFamily("container_memory_working_set_bytes", "Memory of a container.", labels=labels)
        disk = GaugeMetricFamily(
            "veil_instance_disk_bytes", "What an instance holds of the disk, with its data.", labels=["namespace", "instance"]
        )
        for (namespace, pod), use in sorted(self._used.items()):
            for container in use.containers:
                memory.add_metric([namespace, pod, container.name], container.memory_bytes)
                if container.cpu_ms:
                    cpu.add_metric([namespace, pod, container.name], container.cpu_ms / 1000)
            if use.disk_bytes is not None:
                disk.add_metric([namespace, pod], use.disk_bytes)
        yield from (cpu, memory, disk)


def _counts(name: str, text: str, label: str, counts: Counter[str]) -> Metric:
    family = GaugeMetricFamily(name, text, labels=[label])
    for value, count in sorted(counts.items()):
        family.add_metric([value], count)
    return family


def _status(obj: Obj) -> Obj:
    return obj.get("status") or {}


def _names(obj: Obj) -> list[str]:
    return [obj["metadata"]["namespace"], obj["metadata"]["name"]]
