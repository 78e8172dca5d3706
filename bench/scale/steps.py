"""The steps of the bench. Each begins on a cluster without workloads, prepares what it needs, and measures one thing."""

import statistics
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from bench.footprint import all_processes_of, footprints_by_name
from bench.scale.cluster import MEMBERS, ScaleCluster
from bench.scale.meter import Meter
from veil.cli.dev_cluster.layout import NodeRecord
from veil.cli.dev_cluster.status import status_of
from veil.client.kinds import Obj
from veil.errors import DeadlineExceeded, NodeUnavailable, VeilError

LOOK_S = 0.5
PROGRESS_S = 10.0
"""How often a wait says how far it is."""

LARGE_CPU_MILLI = 150
"""A node has room for four such replicas, so that a Deployment of twice as many replicas as nodes needs half of the nodes."""

SMALL_CPU_MILLI = 5
JOINED = ("bench.veil.dev/joined", "yes")

Fields = dict[str, Any]


@dataclass(slots=True, kw_only=True)
class Trial:
    """One step on ``cluster``. ``size`` is the number of Deployments in a burst, and of replicas in a rollout."""

    name: str
    cluster: ScaleCluster
    size: int
    limit_s: float
    rest_s: float
    details: Fields = field(default_factory=dict)
    meter: Meter = field(init=False)
    """It counts since :meth:`begin`. The time limit applies once before that call and once after it."""

    def __post_init__(self) -> None:
        self.begin()

    def begin(self) -> None:
        self.meter = Meter(self.cluster.layout)

    def end(self) -> Fields:
        """Returns the figures of the measured part, and keeps them as the step's details."""
        self.details |= self.meter.read()
        return self.details

    def wait(self, lacking: Callable[[], str]) -> None:
        """Waits until ``lacking`` returns nothing. Raises DeadlineExceeded with its last answer."""
        said_s = self.meter.elapsed_s
        while True:
            try:
                state = lacking()
            except NodeUnavailable as error:
                state = error.message
            if not state:
                return
            if self.meter.elapsed_s > self.limit_s:
                raise DeadlineExceeded(f"{state} after {self.limit_s:.0f} s")
            if self.meter.elapsed_s >= said_s + PROGRESS_S:
                said_s = self.meter.elapsed_s
                print(f"{self.name}: {said_s:.0f} s: {state}", file=sys.stderr)
            self.meter.sample()
            time.sleep(LOOK_S)

    def place(self, deployments: Sequence[Obj]) -> None:
        """Applies one file, and waits until all its replicas are ready and no others are left."""
        self.cluster.apply(deployments, self.limit_s)
        self.wait(lambda: _not_rolled_out(self.cluster.workloads(), sum(one["spec"]["replicas"] for one in deployments)))

    def wait_ready(self, nodes: Sequence[NodeRecord]) -> None:
        waiting = list(nodes)

        def lacking() -> str:
            while waiting:
                if unmet := self.cluster.unmet(waiting[0]):
                    return f"{waiting[0].name} is not ready ({'; '.join(unmet)})"
                waiting.pop(0)
            return ""

        self.wait(lacking)

    def clear(self) -> None:
        """Removes all workloads."""
        if self.cluster.workloads():
            self.cluster.delete_workloads(self.limit_s)
        self.wait(lambda: f"{left} replicas of an earlier step are left" if (left := len(self.cluster.instances())) else "")
        self.begin()


def _not_rolled_out(workloads: Sequence[Obj], replicas: int) -> str:
    current = [
        status
        for one in workloads
        if (status := one.get("status", {})).get("observedGeneration") == one["metadata"]["generation"]
    ]
    there, updated, ready = (
        sum(one.get(name, 0) for one in current) for name in ("replicas", "updatedReplicas", "readyReplicas")
    )
    if there == updated == ready == replicas:
        return ""
    return f"{ready} of {replicas} replicas are ready" + (f", {updated} of {there} are updated" if updated < there else "")


def deployment(name: str, replicas: int, cpu_milli: int, *, sleep_s: int = 86_400, **pod: Any) -> Obj:
    """Returns a Deployment whose programs sleep. ``pod`` are further fields of its Pods."""
    labels, resources = {"app": name}, {"requests": {"cpu": f"{cpu_milli}m", "memory": "16Mi"}}
    container = {"name": "main", "image": "veil.dev/busybox:1", "command": ["sleep", str(sleep_s)], "resources": resources}
    template = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 1, "containers": [container], **pod}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def _one_on_each(name: str, nodes: int, **pod: Any) -> Obj:
    term = {"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": "kubernetes.io/hostname"}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return deployment(name, nodes, SMALL_CPU_MILLI, affinity=apart, **pod)


def idle(trial: Trial) -> Fields:
    """Places a replica on every node, and reads the members' memory after a rest."""
    trial.place([_one_on_each("idle", len(trial.cluster.nodes))])
    trial.begin()
    time.sleep(trial.rest_s)
    members = {node["name"]: all_processes_of(node) for node in status_of(trial.cluster.layout)["nodes"][:MEMBERS]}
    found = footprints_by_name(members, LOOK_S)
    trial.end()["rss_mb"] = {name: {role: one.rss_mb for role, one in roles.items()} for name, roles in found.items()}
    return {"idle_rss_mb": round(statistics.mean(sum(one.rss_mb for one in roles.values()) for roles in found.values()))}


def large(trial: Trial) -> Fields:
    """Places one Deployment with twice as many replicas as there are nodes."""
    trial.place([deployment("large", 2 * len(trial.cluster.nodes), LARGE_CPU_MILLI)])
    figures = trial.end()
    return {"large_s": figures["seconds"], "large_decisions": figures["decisions"]}


def kill(trial: Trial) -> Fields:
    """Kills the node with most replicas of that Deployment, and waits until all are ready elsewhere.

    The node is outside of the committee if such a node has replicas, and never the home node. It is restarted afterwards.
    """
    cluster, nodes = trial.cluster, trial.cluster.nodes

    def ready_by_node() -> Counter[str]:
        return Counter(one["status"].get("node") for one in cluster.instances() if one.get("status", {}).get("ready"))

    def lacking() -> str:
        elsewhere = (ready := ready_by_node()).total() - ready[victim.name]
        return f"{elsewhere} of {before.total()} replicas are ready on other nodes" if elsewhere < before.total() else ""

    trial.place([deployment("large", 2 * len(nodes), LARGE_CPU_MILLI)])
    before = ready_by_node()
    victim = max([one for one in nodes[MEMBERS:] if before[one.name]] or nodes[1:], key=lambda one: before[one.name])
    trial.begin()
    trial.details |= {"victim": victim.name, "its_replicas": before[victim.name]}
    cluster.kill(victim)
    try:
        trial.wait(lacking)
    finally:
        figures = trial.end()
        cluster.restart(victim)
    return {"kill_s": figures["seconds"], "kill_decisions": figures["decisions"]}


def rollout(trial: Trial) -> Fields:
    """Changes the command of a Deployment, but not its resources."""
    trial.place([deployment("rollout", trial.size, SMALL_CPU_MILLI)])
    trial.begin()
    trial.place([deployment("rollout", trial.size, SMALL_CPU_MILLI, sleep_s=86_401)])
    figures = trial.end()
    return {"rollout_s": figures["seconds"], "rollout_decisions": figures["decisions"]}


def burst(trial: Trial) -> Fields:
    """Applies one file with many Deployments of one replica."""
    trial.place([deployment(f"small-{number}", 1, SMALL_CPU_MILLI) for number in range(trial.size)])
    figures = trial.end()
    return {f"burst_{trial.size}_s": figures["seconds"], f"burst_{trial.size}_decisions": figures["decisions"]}


def join(trial: Trial) -> Fields:
    """Doubles the cluster. It counts from the first registration until all new nodes are ready, and until each runs a replica."""
    joined = trial.cluster.join(len(trial.cluster.nodes), {"VEIL_NODE_LABELS": "=".join(JOINED)})
    trial.wait_ready(joined)
    ready_s = trial.details["ready_s"] = trial.meter.elapsed_s
    trial.place([_one_on_each("joined", len(joined), nodeSelector=dict([JOINED]))])
    return {"join_ready_s": ready_s, "join_s": trial.end()["seconds"]}


@dataclass(frozen=True, slots=True)
class Step:
    """Names the fields that a step reports; ``{}`` stands for the size."""

    run: Callable[[Trial], Fields]
    fields: tuple[str, ...]
    follows: str = ""
    """The step whose workload it can use."""


STEPS = {
    "idle": Step(idle, ("idle_rss_mb",)),
    "large": Step(large, ("large_s", "large_decisions")),
    "kill": Step(kill, ("kill_s", "kill_decisions"), follows="large"),
    "rollout": Step(rollout, ("rollout_s", "rollout_decisions")),
    "burst": Step(burst, ("burst_{}_s", "burst_{}_decisions")),
    "join": Step(join, ("join_ready_s", "join_s")),
}
"""In the order in which they run."""


def take(trial: Trial, *, after: str) -> Fields:
    """Returns the fields of a step that comes ``after`` another. After a miss they are None, and the details say why."""
    step = STEPS[trial.name]
    try:
        trial.wait_ready(trial.cluster.nodes)
        if not after or step.follows != after:
            trial.clear()
        return step.run(trial)
    except VeilError as error:
        with suppress(VeilError):
            trial.details = trial.meter.read() | trial.details
        trial.details["missed"] = error.message
        return dict.fromkeys(name.format(trial.size) for name in step.fields)
