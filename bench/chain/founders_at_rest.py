"""Compares a founder and its chain at rest with those of a release: ``python -m bench.at_rest RELEASE --founded``.

Both clusters are counted in the same seconds: without replicas, and then with one on each node. Processor time is that of all
processes of a founder, with geth and CometBFT, and without containerd. Traffic is what Linux has counted on the TCP connections
between founders, in both directions and with headers. A connection that ends within the count is left out.
"""

import re
import subprocess
import time
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

import psutil

from bench.footprint import all_processes_of, footprints_by_name
from bench.orchestrators import Demand, VeilOrchestrator
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of

COUNTED_S = 120.0
"""For how long each state is counted. An idle chain's rare blocks are mostly outside of it."""

HEADER_BYTES = 66
"""What Ethernet, IPv4 and TCP with timestamps add to a segment."""

Founders = Mapping[str, Mapping[str, int]]
"""The pids of each founder's processes, by name."""


@dataclass(frozen=True, slots=True)
class Connection:
    """Describes one end of a TCP connection."""

    pid: int
    line_bytes: int


def connections() -> dict[tuple[str, str], Connection]:
    """Returns this machine's established connections, by local and remote address."""
    command = ["ss", "--tcp", "--info", "--numeric", "--processes", "--oneline", "--no-header", "state", "established"]
    ends = {}
    for line in subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines():
        local, remote = line.replace("[::ffff:", "").replace("]", "").split()[2:4]
        figures = Counter({name: int(value) for name, value in re.findall(r"(\w+)[:=](\d+)", line)})
        headers = HEADER_BYTES * (figures["segs_in"] + figures["segs_out"])
        ends[local, remote] = Connection(figures["pid"], figures["bytes_sent"] + figures["bytes_received"] + headers)
    return ends


def bytes_between(
    founders: Founders, before: Mapping[tuple[str, str], Connection], after: Mapping[tuple[str, str], Connection]
) -> int:
    """Returns the bytes that these founders have sent to each other and received from each other, added up."""
    founder_of = {pid: name for name, processes in founders.items() for pid in processes.values()}
    total = 0
    for (local, remote), end in after.items():
        other = after.get((remote, local))
        names = {founder_of.get(end.pid), founder_of.get(other.pid) if other else None}
        if len(names - {None}) == 2:
            total += end.line_bytes - (before[local, remote].line_bytes if (local, remote) in before else 0)
    return total


def _founders_of(layout: Layout) -> Founders:
    founders = {}
    for node in status_of(layout)["nodes"]:
        service = psutil.Process(node["pids"]["chain"])
        programs = {child.name(): child.pid for child in service.children()}
        founders[node["directory"]] = all_processes_of(node) | {"chain service": service.pid} | programs
    return founders


def _count(sides: Mapping[str, Layout], counted_s: float) -> dict[str, dict[str, float]]:
    founders = {side: _founders_of(layout) for side, layout in sides.items()}
    before = connections()
    began_s = time.monotonic()
    footprints = footprints_by_name({name: pids for each in founders.values() for name, pids in each.items()}, counted_s)
    after = connections()
    days = (time.monotonic() - began_s) / 86_400
    figures = {}
    for side, each in founders.items():
        percents: dict[str, float] = {}
        for name in each:
            for process, footprint in footprints[name].items():
                percents[f"{process}_cpu"] = percents.get(f"{process}_cpu", 0.0) + footprint.cpu_percent / len(each)
        mb_per_day = bytes_between(each, before, after) / len(each) / 1e6 / days
        figures[side] = {"cpu": sum(percents.values()), "mb_per_day": mb_per_day, **percents}
    figures["vs_released"] = {name: figures["ours"][name] / figures["released"][name] for name in ("cpu", "mb_per_day")}
    return {side: {name: round(figure, 2) for name, figure in each.items()} for side, each in figures.items()}


def compare_founders(ours: Layout, released: Layout, rest_s: float) -> dict[str, object]:
    """Returns the means of each cluster's founders. Processor time is in percent of a core."""
    sides = {"ours": ours, "released": released}
    time.sleep(rest_s)
    without_replicas = _count(sides, COUNTED_S)
    for layout in sides.values():
        VeilOrchestrator(layout).start(Demand(replicas=len(layout.existing().nodes), cpu_milli=100, apart=True))
    time.sleep(rest_s)
    return {"founder_without_replicas": without_replicas, "founder_with_replicas": _count(sides, COUNTED_S)}
