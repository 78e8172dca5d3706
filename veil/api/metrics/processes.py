"""These metrics show what the node's other processes take of the machine. The main one has Prometheus' own metrics."""

from collections.abc import Iterator, Mapping

import psutil
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric


def processes(pids: Mapping[str, int]) -> Iterator[Metric]:
    """Yields the processor time and the memory of ``pids``, by name. One that has ended meanwhile is left out."""
    cpu = CounterMetricFamily("veil_process_cpu_seconds", "Processor time of a process of the node.", labels=["process"])
    memory = GaugeMetricFamily("veil_process_resident_memory_bytes", "Memory of a process of the node.", labels=["process"])
    for name, pid in sorted(pids.items()):
        try:
            process = psutil.Process(pid)
            with process.oneshot():
                times = process.cpu_times()
                resident = process.memory_info().rss
        except psutil.NoSuchProcess, psutil.AccessDenied:
            continue
        cpu.add_metric([name], times.user + times.system)
        memory.add_metric([name], resident)
    yield from (cpu, memory)
