"""What nodes cost while they do nothing: ``python -m bench.footprint [--dir DIRECTORY] [--seconds 20] [--edge] [--json]``.

Looks at the nodes of a cluster that ``veil dev up`` has started, without touching them. A node is its own processes, without
containerd and the containers. RSS is what ``ps`` and ``top`` show; it counts a page once for each process that has it. PSS shares
it out.

With ``--edge`` it founds a cluster of its own, in which a small member runs one replica behind a slow line (tests/uses/edge.py).
It then counts all bytes on that line and on a founder's, and the small member's memory. That needs root, geth and CometBFT.
"""

import argparse
import asyncio
import json
import os
import statistics
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psutil

from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of
from veil.errors import VeilError
from veil.host.runtime.machine.detached import read_record

if TYPE_CHECKING:
    from tests.uses.edge import EdgeCluster

PROCESSES = ("node", "meshd", "evald", "controllers")
CARRIER = "veil.host.services.carrier.process"

SETTLE_S = 60.0
EDGE_S = 300.0
"""After SETTLE_S, the traffic is counted for so long. The rarest of the regular messages come that often."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Footprint:
    """Of a process, or of several together."""

    cpu_percent: float
    """Of one core."""
    rss_mb: float
    pss_mb: float | None
    """None where this user may not see it: an evaluator's memory is shown to root only."""


def processes_of(node: Mapping[str, Any]) -> dict[str, int]:
    """The pids that count, by name, of one of the nodes that ``veil dev status -o json`` shows."""
    return {name: node["pids"][name] for name in PROCESSES if name in node["pids"]}


def all_processes_of(node: Mapping[str, Any], views: str = "containerd/veil-views/*/answerer.py") -> dict[str, int]:
    """The same, and the processes that serve containers. They outlive the node, so they are found by their arguments."""
    own = {CARRIER, str(Path(node["directory"], "peer.key"))}
    carriers = [one.pid for one in psutil.process_iter(["cmdline"]) if own <= set(one.info["cmdline"] or ())]
    programs = {str(path) for path in map(Path.resolve, Path(node["directory"]).glob(views))}
    answering = [one.pid for one in psutil.process_iter(["cmdline"]) if programs & set(one.info["cmdline"] or ())]
    pids = processes_of(node) | {f"answerer-{number}": pid for number, pid in enumerate(answering)}
    return pids | {f"carrier-{number}" if number else "carrier": pid for number, pid in enumerate(carriers)}


def footprints(nodes: Sequence[Sequence[int]], period_s: float) -> list[Footprint]:
    """Of each node, given its pids, all during the same ``period_s``. Raises psutil.NoSuchProcess when one of them ends."""
    processes = [[psutil.Process(pid) for pid in node] for node in nodes]
    before_s, began_s = [_cpu_s(node) for node in processes], time.monotonic()
    time.sleep(period_s)
    after_s, took_s = [_cpu_s(node) for node in processes], time.monotonic() - began_s
    return [
        Footprint(
            cpu_percent=round(100 * (after - before) / took_s, 2),
            rss_mb=round(sum(process.memory_info().rss for process in node) / 1e6, 1),
            pss_mb=_pss_mb(node),
        )
        for node, before, after in zip(processes, before_s, after_s, strict=True)
    ]


def footprints_by_name(nodes: Mapping[str, Mapping[str, int]], period_s: float) -> dict[str, dict[str, Footprint]]:
    """The same of each process, given the pids by node and name."""
    each = iter(footprints([[pid] for parts in nodes.values() for pid in parts.values()], period_s))
    return {name: {part: next(each) for part in parts} for name, parts in nodes.items()}


def _cpu_s(processes: Sequence[psutil.Process]) -> float:
    times = [process.cpu_times() for process in processes]
    return sum(one.user + one.system for one in times)


def _pss_mb(processes: Sequence[psutil.Process]) -> float | None:
    try:
        return round(sum(process.memory_full_info().pss for process in processes) / 1e6, 1)
    except psutil.AccessDenied:
        return None


def measure(layout: Layout, period_s: float) -> dict[str, dict[str, Footprint]]:
    """Each process of each node by name, and ``all`` of a node's together. Raises NotFound without a cluster."""
    nodes = {node["name"]: all_processes_of(node) for node in status_of(layout)["nodes"]}
    wanted = [(name, part, [pid]) for name, parts in nodes.items() for part, pid in parts.items()]
    wanted += [(name, "all", list(parts.values())) for name, parts in nodes.items()]
    found: dict[str, dict[str, Footprint]] = {name: {} for name in nodes}
    for (name, part, _), footprint in zip(wanted, footprints([pids for _, _, pids in wanted], period_s), strict=True):
        found[name][part] = footprint
    return found


def measure_edge(cluster: EdgeCluster, period_s: float) -> dict[str, float]:
    """Returns the figures of a cluster at rest."""
    from tests.uses.edge import line_bytes

    directory, operators = cluster.kiosk.machine.node_directory, {"edge": cluster.kiosk, "founder": cluster.city}
    own = read_record(directory / "node.process")
    assert own is not None
    node = {"directory": directory, "pids": {"node": own.pid, **json.loads((directory / "endpoint.json").read_text())["pids"]}}
    pids = all_processes_of(node, "../containerd/veil-views/*/answerer.py")
    before, began_s = {name: line_bytes(operator) for name, operator in operators.items()}, time.monotonic()
    parts = footprints_by_name({"edge": pids}, period_s)["edge"]
    days = (time.monotonic() - began_s) / 86_400
    traffic = {f"{name}_mb_per_day": (line_bytes(operator) - before[name]) / 1e6 / days for name, operator in operators.items()}
    memory = {f"edge_{name}_mib": (part.pss_mb or 0) * 1e6 / 2**20 for name, part in parts.items()}
    return {name: round(figure) for name, figure in {**traffic, "edge_pss_mib": sum(memory.values()), **memory}.items()}


def found_and_measure_edge(period_s: float) -> dict[str, float]:
    from tests.uses.edge import edge_cluster

    async def prepare(cluster: EdgeCluster) -> None:
        await cluster.found()
        await cluster.admit_kiosk()
        await cluster.founders.types(cluster.clinic, "5. Use it").ends()
        await cluster.run_display()
        await asyncio.sleep(SETTLE_S)

    with redirect_stdout(sys.stderr), edge_cluster() as cluster:
        asyncio.run(prepare(cluster))
        return measure_edge(cluster, period_s)


def show(found: Mapping[str, Mapping[str, Footprint]]) -> None:
    """The table."""
    print(f"{'':12}{'process':14}{'% of a core':>12}{'RSS MB':>9}{'PSS MB':>9}")
    for name, parts in found.items():
        for part, one in parts.items():
            pss = "-" if one.pss_mb is None else f"{one.pss_mb:.0f}"
            print(f"{name:12}{part:14}{one.cpu_percent:12.2f}{one.rss_mb:9.0f}{pss:>9}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.footprint", description="What nodes cost while they do nothing.")
    parser.add_argument("--dir", type=Path, default=Path.home() / ".veil/dev", help="the cluster's directory")
    parser.add_argument("--seconds", type=float, help=f"for how long it counts: 20, or {EDGE_S:.0f} with --edge")
    parser.add_argument("--edge", action="store_true", help="measure a small member, in a cluster of the bench's own")
    parser.add_argument("--json", action="store_true", help="one line: the mean of all nodes")
    arguments = parser.parse_args()
    if arguments.seconds is None:
        arguments.seconds = EDGE_S if arguments.edge else 20.0
    if arguments.seconds <= 0:
        parser.error("--seconds: more than 0")
    if arguments.edge:
        print(json.dumps(found_and_measure_edge(arguments.seconds), indent=None if arguments.json else 1))
        return
    try:
        found = measure(Layout(arguments.dir.expanduser().resolve()), arguments.seconds)
    except VeilError as error:
        parser.error(f"{error.message}: {error.hint}")
    if not arguments.json:
        show(found)
        return
    nodes = [parts["all"] for parts in found.values()]
    figures = {
        "idle_cpu": round(statistics.mean(node.cpu_percent for node in nodes), 2),
        "idle_rss_mb": round(statistics.mean(node.rss_mb for node in nodes)),
        "nodes": len(nodes),
        "seconds": arguments.seconds,
        "load_average": round(os.getloadavg()[0], 2),
    }
    print(json.dumps(figures))


if __name__ == "__main__":
    main()
