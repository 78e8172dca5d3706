"""From a user's command to running containers: ``python -m bench.apply [--beside swarm] [--runs 5] [--json]``.

Three nodes of ``veil dev up`` get workloads by ``veil apply``; what runs is read from the kernel. ``--beside swarm`` has a Docker
Swarm on the same machine run as many replicas of the same program by ``docker service create``, in turn with Veil, so that both
meet the same noise and have the same limits; a ratio is that of the medians. Networks are the default ones: a Swarm's containers
have one each on Docker's bridge, Veil's have the node's. The burst is twenty workloads in one file. Before all that the nodes are
left alone for a while and looked at.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from itertools import count
from pathlib import Path

import msgspec

from bench.footprint import Footprint, footprints, processes_of
from bench.rounds import Cluster
from bench.running import Programs
from bench.swarm import Swarm, swarm, unavailable
from veil.client.kinds import Obj
from veil.dev.layout import Layout
from veil.dev.status import status_of
from veil.errors import NodeUnavailable
from veil.runtime.daemon import PrivateContainerd
from veil.runtime.images.busybox import BUSYBOX_IMAGE

FEW, MANY = 3, 30
BURST = 20
"""Workloads of FEW replicas each."""

CPU_MILLI = {FEW: 100, MANY: 50}
"""What a replica asks for, and may use. Each node of three offers a third of the machine."""

BURST_CPU_MILLI = 20

RUNNING_DEADLINE_S = 180.0
SETTLE_S = 15.0
IDLE_S = 20.0


class Figure(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Medians. Of nodes that idle: the mean of all, in percent of a core and in MB resident."""

    three_s: float
    thirty_s: float
    burst_20x3_s: float
    idle_cpu: float
    idle_rss_mb: float
    three_vs_swarm: float | None = None
    thirty_vs_swarm: float | None = None
    three_swarm_s: float | None = None
    thirty_swarm_s: float | None = None
    runs: int
    cores: int
    load_average: float


class Bench:
    """A cluster that is up, and maybe a Swarm. Each program sleeps for another number of seconds, which tells it apart."""

    def __init__(self, cluster: Cluster, beside: Swarm | None) -> None:
        self.beside = beside
        self._layout = Layout(cluster.directory)
        daemons = [PrivateContainerd(self._layout.containerd(node["name"]), Path()) for node in self.nodes()]
        self._ours = Programs([daemon.cgroup_parent for daemon in daemons])
        self._theirs = Programs([beside.cgroup_parent] if beside else [])
        self._numbers = count(100_001)

    def nodes(self) -> list[Obj]:
        found: list[Obj] = status_of(self._layout)["nodes"]
        return found

    def veil(self, workloads: int, replicas: int, cpu_milli: int) -> float:
        """Seconds from ``veil apply`` of one file to all programs running; they are gone when this returns."""
        word = str(next(self._numbers))
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
            file.write(
                "\n---\n".join(json.dumps(manifest(f"w{word}-{one}", replicas, cpu_milli, word)) for one in range(workloads))
            )
            file.flush()
            began_s = time.time()
            self._command("apply", "-f", file.name)
            took_s = self._ours.wait(word, workloads * replicas, RUNNING_DEADLINE_S) - began_s
            self._command("delete", "-f", file.name)
        self._ours.wait(word, 0, RUNNING_DEADLINE_S)
        return took_s

    def swarm(self, replicas: int) -> float:
        """The same of one service."""
        assert self.beside is not None
        word = str(next(self._numbers))
        began_s = time.time()
        self.beside.create(f"s{word}", replicas, CPU_MILLI[replicas], ("sleep", word))
        took_s = self._theirs.wait(word, replicas, RUNNING_DEADLINE_S) - began_s
        self.beside.remove(f"s{word}")
        self._theirs.wait(word, 0, RUNNING_DEADLINE_S)
        return took_s

    def idle(self) -> list[Footprint]:
        """Of each node, after it was left alone for SETTLE_S."""
        time.sleep(SETTLE_S)
        return footprints([list(processes_of(node).values()) for node in self.nodes()], IDLE_S)

    def _command(self, *arguments: str) -> None:
        environment = os.environ | {"VEIL_KUBECONFIG": str(self._layout.kubeconfig)}
        done = subprocess.run([sys.executable, "-m", "veil", *arguments], capture_output=True, text=True, env=environment)
        if done.returncode:
            raise NodeUnavailable(f"veil {arguments[0]} ended with {done.returncode}: {done.stderr.strip()[-500:]}")


def manifest(name: str, replicas: int, cpu_milli: int, seconds: str) -> Obj:
    """A workload whose program ends when it is told to, at once."""
    container = {
        "name": "main",
        "image": BUSYBOX_IMAGE,
        "command": ["sleep", seconds],
        "resources": {"requests": {"cpu": f"{cpu_milli}m", "memory": "16Mi"}},
    }
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": replicas, "template": {"terminationGracePeriodSeconds": 0, "containers": [container]}},
    }


def in_turn(runs: int, *works: Callable[[], float]) -> list[float]:
    """The median of each, A B A B …, after one of each that is not counted."""
    taken = [[work() for work in works] for _ in range(runs + 1)][1:]
    return [round(statistics.median(column), 3) for column in zip(*taken, strict=True)]


def measure(runs: int, *, beside_swarm: bool) -> Figure:
    """Takes about a minute and twenty seconds a run."""
    load_average = os.getloadavg()[0]
    with swarm() if beside_swarm else nullcontext() as beside, Cluster("containerd") as cluster:
        bench = Bench(cluster, beside)
        idle = bench.idle()
        times = {}
        for replicas in (FEW, MANY):
            works = [partial(bench.veil, 1, replicas, CPU_MILLI[replicas])] + ([partial(bench.swarm, replicas)] if beside else [])
            times[replicas] = in_turn(runs, *works)
        (burst_s,) = in_turn(max(1, runs // 2), partial(bench.veil, BURST, FEW, BURST_CPU_MILLI))
    (three_s, *three_swarm), (thirty_s, *thirty_swarm) = times[FEW], times[MANY]
    return Figure(
        three_s=three_s,
        thirty_s=thirty_s,
        burst_20x3_s=burst_s,
        idle_cpu=round(statistics.mean(one.cpu_percent for one in idle), 2),
        idle_rss_mb=round(statistics.mean(one.rss_mb for one in idle)),
        three_vs_swarm=round(three_s / three_swarm[0], 2) if three_swarm else None,
        thirty_vs_swarm=round(thirty_s / thirty_swarm[0], 2) if thirty_swarm else None,
        three_swarm_s=three_swarm[0] if three_swarm else None,
        thirty_swarm_s=thirty_swarm[0] if thirty_swarm else None,
        runs=runs,
        cores=len(os.sched_getaffinity(0)),
        load_average=round(load_average, 2),
    )


def show(figure: Figure) -> None:
    """The table."""
    print(
        f"medians of {figure.runs} on {figure.cores} cores, load {figure.load_average} before; seconds from command to running\n"
    )
    print(f"{'':24}{'Veil':>8}{'Swarm':>8}{'ratio':>8}")
    for what, ours, theirs, ratio in (
        (f"{FEW} replicas", figure.three_s, figure.three_swarm_s, figure.three_vs_swarm),
        (f"{MANY} replicas", figure.thirty_s, figure.thirty_swarm_s, figure.thirty_vs_swarm),
        (f"{BURST} workloads of {FEW}", figure.burst_20x3_s, None, None),
    ):
        print(
            f"{what:24}{ours:8.2f}" + "".join(f"{other:8.2f}" if other is not None else f"{'-':>8}" for other in (theirs, ratio))
        )
    print(f"\na node that idles: {figure.idle_cpu} % of a core, {figure.idle_rss_mb:.0f} MB resident")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.apply", description="From a user's command to running containers.")
    parser.add_argument("--beside", choices=("swarm",), help="a Docker Swarm on the same machine, in turn with Veil")
    parser.add_argument("--runs", type=int, default=5, help="of each that are measured; times are medians")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    arguments = parser.parse_args()
    if arguments.runs < 1:
        parser.error("--runs: at least 1")
    if arguments.beside and (reason := unavailable()):
        parser.error(f"--beside swarm: {reason}")
    figure = measure(arguments.runs, beside_swarm=bool(arguments.beside))
    if arguments.json:
        print(json.dumps(msgspec.to_builtins(figure)))
    else:
        show(figure)


if __name__ == "__main__":
    main()
