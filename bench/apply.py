"""From a user's command to running containers: ``python -m bench.apply [--beside kubernetes swarm] [--rows three] [--json]``.

Three nodes of ``veil dev up`` with production keys get Deployments by ``veil apply``; what runs is read from the kernel. A
Kubernetes with two nodes gets the same file by ``kubectl apply``, and a Docker Swarm runs as many replicas by ``docker service
create``. Every replica has a network of its own. All are up on this machine together and take turns, so that they meet the same
noise; each has cleaned up before the next begins. Times are medians, and a ratio is that of the medians.

A start is also timed until ``kubectl wait`` has seen all replicas ready, and a rollout until ``kubectl rollout status`` returns.

For the rows ``founded_…``, a cluster of ``veil dev up --founded`` with its members' chain takes the plain one's place.

:mod:`bench.busy` says what a busy machine is, and :mod:`bench.at_rest` how memory is counted.
"""

import argparse
import json
import os
import shutil
import signal
import statistics
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path
from typing import Any

from bench import at_rest, swarm
from bench.busy import scheduled_by
from bench.kubernetes import cluster as kubernetes
from bench.kubernetes.machine import SEARCH_PATH
from bench.mesh.wires import wires
from bench.orchestrators import (
    Demand,
    KubectlOrchestrator,
    KubernetesOrchestrator,
    Orchestrator,
    SwarmOrchestrator,
    VeilOrchestrator,
)
from bench.rounds import PRODUCTION_KEYS, Cluster
from veil.cli.dev_cluster.layout import Layout

PEERS = {"kubernetes": kubernetes.unavailable, "swarm": swarm.unavailable}

# Each node of three offers a third of the machine, and all replicas must fit.
THREE = Demand(replicas=3, cpu_milli=100)
THREE_OWN = Demand(replicas=3, cpu_milli=50)
"""A founded node lends half of its third. On two cores the rest holds these, but only two of THREE: the last has to borrow."""
THIRTY = Demand(replicas=30, cpu_milli=50)
BURST = Demand(workloads=20, replicas=3, cpu_milli=20)
ROLLOUT = Demand(replicas=30, cpu_milli=5, one_by_one=True)
"""It asks for about as much as THREE_OWN."""


@dataclass(frozen=True, slots=True)
class Row:
    """One thing that is timed."""

    title: str
    demand: Demand
    busy: bool = False
    kills: bool = False
    founded: bool = False

    @property
    def is_long(self) -> bool:
        """A long row has half as many runs, and Swarm takes no part in it."""
        return self.busy or self.demand.workloads > 1 or self.demand.one_by_one


ROWS = {
    "three": Row("3 replicas", THREE),
    "thirty": Row("30 replicas", THIRTY),
    "burst_20x3": Row("20 workloads of 3", BURST),
    "busy_three": Row("3 replicas, busy machine", THREE, busy=True),
    "busy_thirty": Row("30 replicas, busy machine", THIRTY, busy=True),
    "killed": Row("a killed container", THREE, kills=True),
    "founded_three": Row("3 replicas, founded", THREE_OWN, founded=True),
    "founded_borrowing": Row("3 replicas, one borrows", THREE, founded=True),
    "founded_rollout": Row("a rollout of 30, founded", ROLLOUT, founded=True),
}
"""A row NAME gives the fields NAME_s, and for each peer NAME_PEER_s and NAME_vs_PEER. A start gives them for NAME_ready too."""

READY = "_ready"

IDLE = "idle"


def in_turn(runs: int, *works: Callable[[], float]) -> list[list[float]]:
    """Returns the times of each, taken in the order A B A B …"""
    taken = [[round(work(), 3) for work in works] for _ in range(runs)]
    return [list(column) for column in zip(*taken, strict=True)]


def fields_of(row: str, times: Mapping[str, Sequence[float]]) -> dict[str, float]:
    """Returns a row's fields, given its times by orchestrator."""
    peers = {name: round(statistics.median(taken), 3) for name, taken in times.items()}
    ours_s = peers.pop("veil")
    fields = {f"{row}_s": ours_s}
    for name, theirs_s in peers.items():
        fields |= {f"{row}_{name}_s": theirs_s, f"{row}_vs_{name}": round(ours_s / theirs_s, 2)}
    return fields


def time_once(row: Row, orchestrator: Orchestrator, options: argparse.Namespace) -> dict[str, float]:
    """Returns the seconds of one run, by what their fields add to the row's name."""
    demand = replace(row.demand, kind=options.kind)
    load = options.load if row.busy else 0
    if row.kills:
        return {"": orchestrator.time_restart(demand)}
    if not isinstance(orchestrator, KubectlOrchestrator):
        return {"": orchestrator.time_start(demand, load)}
    if demand.one_by_one:
        return {"": orchestrator.time_rollout(replace(demand, kind="Deployment"))}
    running_s, ready_s = orchestrator.time_ready(demand, load)
    return {"": running_s, READY: ready_s}


def time_row(name: str, everyone: Sequence[Orchestrator], options: argparse.Namespace) -> dict[str, dict[str, list[float]]]:
    """Returns the times by the name of their fields, and by orchestrator."""
    row = ROWS[name]
    taking = [one for one in everyone if not (row.is_long and one.name == "swarm")]
    runs = (options.runs + 1) // 2 if row.is_long else options.runs
    times: dict[str, dict[str, list[float]]] = {}
    for orchestrator in taking * runs:
        for suffix, took_s in time_once(row, orchestrator, options).items():
            times.setdefault(name + suffix, {}).setdefault(orchestrator.name, []).append(round(took_s, 3))
    return times


def measure(options: argparse.Namespace) -> dict[str, Any]:
    """Returns all fields. Each row's times go to stderr as soon as they are known."""
    fields: dict[str, Any] = {"runs": options.runs, "cores": len(os.sched_getaffinity(0))}
    fields |= {"load_average": round(os.getloadavg()[0], 2), "kind": options.kind}
    rows = {name: row for name, row in ROWS.items() if name in options.rows}
    if any(row.busy for row in rows.values()):
        fields |= {"busy_processes": options.load, "busy_scheduled_by": scheduled_by()}
    with ExitStack() as stack:
        peers = _start_peers(stack, options.beside)
        if IDLE in options.rows:
            fields |= at_rest.measure(options.rest, next((one for one in peers if isinstance(one, KubernetesOrchestrator)), None))
            print(f"{IDLE}: {json.dumps(fields)}", file=sys.stderr)
        for founded, names in groupby(rows, lambda name: rows[name].founded):
            with _veil_cluster(options.dirs, founded=founded) as veil:
                everyone = [veil, *peers]
                first = {one.name: round(time_once(ROWS["three"], one, options)[""], 3) for one in everyone}
                fields["founded_first_s" if founded else "first_s"] = first
                for row in names:
                    for name, times in time_row(row, everyone, options).items():
                        fields.setdefault("times_s", {})[name] = times
                        print(f"{name}: {json.dumps(times)}", file=sys.stderr)
                        fields |= fields_of(name, times)
    return fields


@contextmanager
def _veil_cluster(running: Sequence[Layout], *, founded: bool) -> Iterator[VeilOrchestrator]:
    """Gives the cluster of that kind among ``running``, or starts one."""
    if given := [layout for layout in running if layout.is_founded == founded]:
        yield VeilOrchestrator(given[0])
    else:
        with Cluster("containerd", ["--founded"] if founded else PRODUCTION_KEYS) as cluster:
            yield VeilOrchestrator(Layout(cluster.directory))


def _start_peers(stack: ExitStack, names: Sequence[str]) -> list[Orchestrator]:
    if not names:
        return []
    network = stack.enter_context(wires())
    peers: list[Orchestrator] = []
    if "kubernetes" in names:
        peers.append(KubernetesOrchestrator(stack.enter_context(kubernetes.kubernetes(network))))
    if "swarm" in names:
        peers.append(SwarmOrchestrator(stack.enter_context(swarm.swarm(network))))
    return peers


def show(fields: Mapping[str, Any]) -> None:
    """The table."""
    print(
        f"medians of {fields['runs']} on {fields['cores']} cores, load {fields['load_average']} before; seconds until running\n"
    )
    print(f"{'':28}{'Veil':>11}" + "".join(f"{peer.title():>11}{'ratio':>11}" for peer in PEERS))
    lines = [line for name, row in ROWS.items() for line in ((name, row.title), (name + READY, "  until ready"))]
    for name, title in lines:
        keys = [f"{name}_s", *(key for peer in PEERS for key in (f"{name}_{peer}_s", f"{name}_vs_{peer}"))]
        if keys[0] in fields:
            print(f"{title:28}" + "".join(f"{fields[key]:11.2f}" if key in fields else f"{'-':>11}" for key in keys))
    if "busy_processes" in fields:
        print(
            f"\nbusy: {fields['busy_processes']} processes compute, and the processor is shared by {fields['busy_scheduled_by']}"
        )
    if "idle_cpu" in fields:
        print(f"\nat rest for {fields['idle_after_s']:.0f} s, with one workload placed:")
        print("in a committee: {idle_pss_mib} MiB PSS, {idle_rss_mb} MB RSS, {idle_cpu} % of a core".format_map(fields))
        print("outside of one: {idle_outside_pss_mib} MiB PSS, {idle_outside_rss_mb} MB RSS".format_map(fields))
        for name, parts in fields["idle_pss_mib_by_process"].items():
            print(f"  {name:20}{sum(parts.values()):5} MiB: " + ", ".join(f"{part} {mib}" for part, mib in parts.items()))


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    """Exits with 2 where the options are wrong, or a peer cannot run here."""
    parser = argparse.ArgumentParser(prog="python -m bench.apply", description="From a user's command to running containers.")
    parser.add_argument("--beside", choices=PEERS, nargs="+", action="extend", default=[], help="peers that take turns with Veil")
    parser.add_argument("--rows", choices=[*ROWS, IDLE], nargs="+", default=[*ROWS, IDLE], help="what is measured (default: all)")
    parser.add_argument("--runs", type=int, default=5, help="of each row; half as many of burst, rollout and busy machine")
    parser.add_argument("--load", type=int, default=20, help="processes that keep the busy machine busy")
    parser.add_argument("--rest", type=float, default=15.0, metavar="SECONDS", help="how long nodes are left alone for `idle`")
    kinds = ("Deployment", "Workload")
    parser.add_argument(
        "--kind", choices=kinds, default=kinds[0], help="of all but the rollout; a Workload's replicas use the node's network"
    )
    parser.add_argument(
        "--dir",
        dest="dirs",
        metavar="DIR",
        type=lambda text: Layout(Path(text).expanduser().resolve()),
        action="append",
        default=[],
        help="time this running cluster, with the keys that it has, instead of a new one of its kind (plain or founded)",
    )
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args(arguments)
    if not all(layout.record.exists() for layout in options.dirs):
        parser.error("--dir: give the directory of a cluster that `veil dev up` has started")
    if options.runs < 1 or options.load < 1 or options.rest < 0:
        parser.error("--runs and --load: at least 1; --rest: at least 0")
    if options.kind == "Workload" and "kubernetes" in options.beside:
        parser.error("Kubernetes has no kind Workload: leave out --kind")
    for peer in options.beside:
        if reason := PEERS[peer]():
            parser.error(f"--beside {peer}: {reason}")
    return options


def interrupt_once() -> None:
    """Makes the first of these signals end the bench, and ignores later ones, which would interrupt the cleaning up."""
    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

    def end(received: int, _frame: object) -> None:
        for number in numbers:
            signal.signal(number, signal.SIG_IGN)
        print("interrupted: removing the clusters", file=sys.stderr)
        raise SystemExit(128 + received)

    for number in numbers:
        signal.signal(number, end)


def main() -> None:
    options = parse(sys.argv[1:])
    if not shutil.which("kubectl", path=SEARCH_PATH):
        sys.exit("not installed: kubectl (`make .setup/kubernetes` fetches it)")
    interrupt_once()
    fields = measure(options)
    if options.json:
        print(json.dumps(fields))
    else:
        show(fields)


if __name__ == "__main__":
    main()
