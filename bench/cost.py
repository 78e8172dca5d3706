"""What a placement costs, by process and step: ``python -m bench.cost [--replicas 3] [--runs 5] [--json]``.

Three nodes of ``veil dev up`` get a Deployment by ``veil apply``. A thread samples the processor time of every process, with the
programs that it has run. The nodes' logs say when each step of a round ended, and the time since the line before goes to that
step. Steps of different nodes and rounds overlap, so the border between two neighbours is approximate; the sums are exact to a
tick of the kernel. ``other`` is the rest of the machine: shims, runc and the kernel's threads, provided that nothing else runs.
"""

import argparse
import json
import os
import threading
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import numpy
import psutil

from bench.apply import interrupt_once
from bench.footprint import all_processes_of
from bench.orchestrators import RUNNING_DEADLINE_S, Demand, VeilOrchestrator
from bench.rounds import MEANS, STEPS, Cluster
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of

SAMPLE_S = 0.02
CPU_MILLI = 20
ELAPSED = "elapsed"
PURPOSES = MEANS | {"admitted": f"the command; {MEANS['admitted']}", "running": "networks are made and containers start"}

Costs = dict[str, dict[str, float]]
"""Seconds by step and kind of process. The kind ELAPSED is the time on the clock."""


@dataclass(frozen=True, slots=True)
class CpuSample:
    """Processor seconds so far, by kind of process."""

    at_s: float
    used_s: Mapping[str, float]


class CpuSampler:
    """Takes samples during a ``with`` block. ``processes`` has the kind of each pid."""

    def __init__(self, processes: Mapping[int, str]) -> None:
        self.samples: list[CpuSample] = []
        self._kinds = {psutil.Process(pid): kind for pid, kind in processes.items()}
        self._used_s: dict[psutil.Process, float] = {}
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> CpuSampler:
        self._sample()
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._done.set()
        self._thread.join()
        self._sample()

    def _run(self) -> None:
        while not self._done.wait(SAMPLE_S):
            self._sample()

    def _sample(self) -> None:
        own, machine = os.times(), psutil.cpu_times()
        used_s = defaultdict(float, command=own.children_user + own.children_system)
        for process, kind in self._kinds.items():
            with suppress(psutil.NoSuchProcess):
                self._used_s[process] = sum(process.cpu_times()[:4])
            used_s[kind] += self._used_s.get(process, 0.0)
        busy_s = machine.user + machine.nice + machine.system + machine.irq + machine.softirq
        used_s["other"] = busy_s - sum(used_s.values()) - own.user - own.system
        self.samples.append(CpuSample(time.time(), used_s))


def by_step(samples: Sequence[CpuSample], ends: Sequence[tuple[float, str]]) -> Costs:
    """Shares the samples out. ``ends`` says when which step ended, in order; the first step begins with the first sample."""
    borders_s = [samples[0].at_s, *(at_s for at_s, _ in ends)]
    spent = {ELAPSED: numpy.diff(borders_s)}
    for kind in samples[0].used_s:
        spent[kind] = numpy.diff(numpy.interp(borders_s, [one.at_s for one in samples], [one.used_s[kind] for one in samples]))
    steps = numpy.array([step for _, step in ends])
    return {step: {kind: float(spent[kind][steps == step].sum()) for kind in spent} for step in STEPS}


def with_command_first(costs: Costs) -> Costs:
    """The kernel reports the command's time only when it has ended, so until then it was counted as ``other``. Moves it."""
    command_s = sum(one["command"] for one in costs.values())
    moved = {step: one | {"command": 0.0, "other": one["other"] + one["command"]} for step, one in costs.items()}
    moved["admitted"] |= {"command": command_s, "other": moved["admitted"]["other"] - command_s}
    return moved


def _once(cluster: Cluster, veil: VeilOrchestrator, demand: Demand) -> Costs:
    status = status_of(veil.layout)
    kinds = {status["chain"]["pid"]: "chain"} | {node["pids"]["containerd"]: "containerd" for node in status["nodes"]}
    kinds |= {pid: name.split("-")[0] for node in status["nodes"] for name, pid in all_processes_of(node).items()}
    with CpuSampler(kinds) as sampler:
        veil.create(demand)
        answered_s = time.time()
        running_s = veil.programs.wait(demand.word, demand.replicas, RUNNING_DEADLINE_S)
    veil.remove(demand)
    began_s = sampler.samples[0].at_s
    ends = [(at_s, step) for at_s, _, step, _ in cluster.told() if began_s < at_s < running_s and step in STEPS]
    admitted_s = min([answered_s, *(at_s for at_s, _ in ends)])
    return with_command_first(by_step(sampler.samples, [(admitted_s, "admitted"), *ends, (running_s, "running")]))


def measure(replicas: int, runs: int) -> Costs:
    """Returns the means of ``runs`` placements after one that is not counted, with their sum as the step ``all``."""
    demand = Demand(replicas=replicas, cpu_milli=CPU_MILLI)
    with Cluster("containerd") as cluster:
        cluster.ask_all_nodes()
        veil = VeilOrchestrator(Layout(cluster.directory))
        veil.time_start(demand)
        taken = [_once(cluster, veil, replace(demand)) for _ in range(runs)]
    kinds = list(dict.fromkeys(kind for one in taken for kind in one["running"]))
    means = {step: {kind: sum(one[step].get(kind, 0.0) for one in taken) / runs for kind in kinds} for step in STEPS}
    means["all"] = {kind: sum(means[step][kind] for step in STEPS) for kind in kinds}
    return {step: {kind: round(value, 3) for kind, value in one.items()} for step, one in means.items()}


def show(costs: Costs) -> None:
    """The table, in milliseconds."""
    print(f"{'ms':10}" + "".join(f"{kind:>12}" for kind in costs["all"]) + f"{'all':>8}")
    for step, one in costs.items():
        figures = "".join(f"{1000 * value:12.0f}" for value in one.values())
        print(f"{step:10}{figures}{1000 * (sum(one.values()) - one[ELAPSED]):8.0f}  {PURPOSES.get(step, '')}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.cost", description="What a placement costs, by process and step.")
    parser.add_argument("--replicas", type=int, default=3)
    parser.add_argument("--runs", type=int, default=5, help="placements that are measured; figures are means")
    parser.add_argument("--json", action="store_true", help="one line of JSON, in seconds")
    options = parser.parse_args()
    if options.runs < 1 or options.replicas < 1:
        parser.error("--runs and --replicas: at least 1")
    interrupt_once()
    costs = measure(options.replicas, options.runs)
    if options.json:
        print(json.dumps(costs))
    else:
        show(costs)


if __name__ == "__main__":
    main()
