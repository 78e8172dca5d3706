"""Simulates a day of a large cluster: ``python -m bench.day --nodes 1000 --workloads 3000 --hours 24 [--json]``.

Every node is a real Core with fake FHE and cheap signatures. :mod:`bench.day` says what is left out. The command fails
if a replica ran twice, or one that fits has no node at the end.
"""

import argparse
import gc
import json
import logging
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from random import Random
from typing import Any

from bench.day.cluster import Cluster
from bench.day.events import NAMESPACES, REPLICAS, SITES, Day
from bench.day.load import count_left_out, measure_home
from bench.day.report import figures
from bench.day.shortcuts import shortcuts

STEPS = 24
"""How often the progress is shown."""


def simulate(*, nodes: int, workloads: int, hours: float, cores: int, seed: int) -> dict[str, Any]:
    """Returns the figures of one day; after Ctrl-C, of the part that ran."""
    began_s, length_s = time.process_time(), 3600 * hours
    home = measure_home(nodes, round(workloads * statistics.mean(REPLICAS) / NAMESPACES))
    with ExitStack() as stack:
        stack.enter_context(shortcuts())
        gc.disable()  # a collection of all nodes' objects would count as the work of one
        stack.callback(gc.enable)
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-day-")))
        cluster = Cluster(Random(f"cluster {seed}"), SITES[0], directory, cores)
        stack.enter_context(cluster.journals)
        day = Day(cluster, Random(seed), nodes=nodes, workloads=workloads, length_s=length_s)
        count_left_out(cluster, home["renewal_cpu_us"] / 1e6)
        with suppress(KeyboardInterrupt):
            for step in range(1, STEPS + 1):
                cluster.timeline.run(step * length_s / STEPS)
                _show_progress(cluster, time.process_time() - began_s)
        given = {"seed": seed, "nodes": nodes, "workloads": workloads, "hours": hours, "member_cores": cores}
        return given | figures(day) | {"home_node": home, "simulation_cpu_s": round(time.process_time() - began_s)}


def _show_progress(cluster: Cluster, cpu_s: float) -> None:
    replicas, decisions = cluster.replicas, sum(map(len, cluster.decisions.values()))
    state = f"{len(replicas.running)} run, {len(replicas.waiting)} wait, {decisions} decisions"
    print(f"{cluster.timeline.now_s / 3600:.2f} h: {state}, {cpu_s:.0f} CPU s", file=sys.stderr)


def main(arguments: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.day", description=__doc__)
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--workloads", type=int, default=3000)
    parser.add_argument("--hours", type=float, default=24.0)
    parser.add_argument("--cores", type=int, default=2, help="of each member's evaluator")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args(arguments)
    if given.nodes < len(SITES) or min(given.workloads, given.hours, given.cores) <= 0:
        parser.error(f"--nodes must be at least {len(SITES)}, and --workloads, --hours and --cores above 0")
    print(f"seed {given.seed}", file=sys.stderr)
    found = simulate(nodes=given.nodes, workloads=given.workloads, hours=given.hours, cores=given.cores, seed=given.seed)
    print(json.dumps(found, indent=None if given.json else 2))
    return int(any(found["faults"].values()))


if __name__ == "__main__":
    logging.getLogger("veil.secrecy.placement.winner.holdings").setLevel(
        logging.ERROR
    )  # a holder whose renewals are left out warns
    sys.exit(main())
