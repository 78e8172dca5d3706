"""Veil, Kubernetes and Docker Swarm behind one interface, so that a bench can ask the same of each.

Veil and Kubernetes get the same file from their own command. Each request's programs sleep for another number of seconds, which
tells them apart from all others. One kubectl waits for both.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from itertools import count

import psutil

from bench.busy import busy
from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.machine import COMMAND_DEADLINE_S, SEARCH_PATH
from bench.running import Programs
from bench.swarm import Swarm
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.nodes import containerd_of
from veil.cli.dev_cluster.status import status_of
from veil.client.kinds import Obj
from veil.errors import NodeUnavailable
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

RUNNING_DEADLINE_S = 600.0
LIVED_S = 2.0
"""How long a container runs before it is killed."""

CALM_SHARE, CALM_S, CALM_DEADLINE_S = 0.3, 0.5, 30.0
"""An orchestrator has finished when its daemons use less than this share of a core for so long."""

_words = count(100_001)


@dataclass(frozen=True, slots=True, kw_only=True)
class Demand:
    """What one command asks for."""

    replicas: int
    cpu_milli: int
    workloads: int = 1
    kind: str = "Deployment"
    apart: bool = False
    """No two replicas of a Deployment share a node."""
    one_by_one: bool = False
    """A rollout of a Deployment starts one more replica at a time, and ends an old one when that is ready."""
    replaces: str = ""
    """The word of the demand whose workloads this one changes."""
    word: str = field(init=False, default_factory=lambda: str(next(_words)))
    """The programs' argument. ``dataclasses.replace`` draws a new one."""

    def manifests(self) -> str:
        """Returns the file."""
        return "\n---\n".join(
            json.dumps(self._manifest(f"w{self.replaces or self.word}-{number}")) for number in range(self.workloads)
        )

    def _manifest(self, name: str) -> Obj:
        return _deployment(name, self) if self.kind == "Deployment" else workload(name, self.replicas, self.cpu_milli, self.word)


def _pod(cpu_milli: int, seconds: str) -> Obj:
    """Its program ends at once when it is told to."""
    resources = {"requests": {"cpu": f"{cpu_milli}m", "memory": "16Mi"}}
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sleep", seconds], "resources": resources}
    return {"terminationGracePeriodSeconds": 0, "containers": [container]}


def workload(name: str, replicas: int, cpu_milli: int, seconds: str) -> Obj:
    """Returns a Workload whose programs sleep for ``seconds``."""
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name},
        "spec": {"replicas": replicas, "template": _pod(cpu_milli, seconds)},
    }


def _deployment(name: str, demand: Demand) -> Obj:
    labels, pod = {"app": name}, _pod(demand.cpu_milli, demand.word)
    pod["containers"][0]["ports"] = [{"containerPort": 8080}]
    if demand.apart:
        term = {"labelSelector": {"matchLabels": labels}, "topologyKey": "kubernetes.io/hostname"}
        pod["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": demand.replicas, "selector": {"matchLabels": labels}, "template": template}
    if demand.one_by_one:
        spec["strategy"] = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


class Orchestrator(ABC):
    """One that is up. Its containers are below ``cgroup_parents``."""

    name: str

    def __init__(self, cgroup_parents: Sequence[str]) -> None:
        self.programs = Programs(cgroup_parents)

    @abstractmethod
    def create(self, demand: Demand) -> None:
        """Runs the user's command."""

    @abstractmethod
    def delete(self, demand: Demand) -> None:
        """Runs the command that undoes it."""

    @abstractmethod
    def pids(self) -> list[int]:
        """Returns its daemons."""

    def start(self, demand: Demand) -> float:
        """Returns the seconds from the command until all programs run."""
        began_s = time.time()
        self.create(demand)
        return self.programs.wait(demand.word, demand.workloads * demand.replicas, RUNNING_DEADLINE_S) - began_s

    def remove(self, demand: Demand) -> None:
        """Also waits until the daemons have cleaned up, so that the next measurement does not pay for it."""
        self.delete(demand)
        self.programs.wait(demand.word, 0, RUNNING_DEADLINE_S)
        self.wait_calm()

    def time_start(self, demand: Demand, load: int = 0) -> float:
        """As :meth:`start`, while ``load`` other processes compute. The programs are gone when it returns."""
        with busy(load):
            took_s = self.start(demand)
        self.remove(demand)
        return took_s

    def time_restart(self, demand: Demand) -> float:
        """Returns the seconds from killing a program until another runs. It is the first restart, which has no back-off."""
        self.start(demand)
        time.sleep(LIVED_S)
        victim, began_s = self.programs.pids(demand.word)[0], time.time()
        os.kill(victim, signal.SIGKILL)
        took_s = self.programs.wait(demand.word, demand.replicas, RUNNING_DEADLINE_S, but=victim) - began_s
        self.remove(demand)
        return took_s

    def wait_calm(self) -> None:
        """Waits until the daemons have finished their work, but at most CALM_DEADLINE_S."""
        pids, end_s = self.pids(), time.monotonic() + CALM_DEADLINE_S
        while time.monotonic() < end_s:
            before_s = _cpu_s(pids)
            time.sleep(CALM_S)
            if _cpu_s(pids) - before_s < CALM_SHARE * CALM_S:
                return


def _cpu_s(pids: Sequence[int]) -> float:
    """With the programs that they have run."""
    total_s = 0.0
    for pid in pids:
        with suppress(psutil.NoSuchProcess):
            total_s += sum(psutil.Process(pid).cpu_times()[:4])
    return total_s


@contextmanager
def _file_of(demand: Demand) -> Iterator[str]:
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        file.write(demand.manifests())
        file.flush()
        yield file.name


class KubectlOrchestrator(Orchestrator):
    """One that kubectl can wait for, as a user's script does."""

    @abstractmethod
    def kubectl(self, *arguments: str) -> None:
        """Raises NodeUnavailable when it fails."""

    def time_ready(self, demand: Demand, load: int = 0) -> tuple[float, float]:
        """Returns the seconds from the command until all programs run, and until ``kubectl wait`` has seen all of them ready."""
        with busy(load), ThreadPoolExecutor(1) as pool:
            began_s = time.time()
            self.create(demand)
            ready = pool.submit(self._wait, demand, "wait", f"--for=jsonpath={{.status.readyReplicas}}={demand.replicas}")
            running_s = self.programs.wait(demand.word, demand.workloads * demand.replicas, RUNNING_DEADLINE_S)
        ready_s = ready.result()
        self.remove(demand)
        return running_s - began_s, ready_s - began_s

    def time_rollout(self, demand: Demand) -> float:
        """Returns the seconds from applying a new template until ``kubectl rollout status`` returns, and its programs run."""
        self.start(demand)
        self._wait(demand, "rollout", "status")
        self.wait_calm()
        successor = replace(demand, replaces=demand.word)
        began_s = time.time()
        self.create(successor)
        self._wait(successor, "rollout", "status")
        took_s = self.programs.wait(successor.word, demand.workloads * demand.replicas, RUNNING_DEADLINE_S) - began_s
        self.remove(successor)
        return took_s

    def _wait(self, demand: Demand, *command: str) -> float:
        """Returns when kubectl has returned (Unix seconds)."""
        with _file_of(demand) as file:
            self.kubectl(*command, f"--timeout={COMMAND_DEADLINE_S:.0f}s", "-f", file)
            return time.time()


class VeilOrchestrator(KubectlOrchestrator):
    """A development cluster."""

    name = "veil"

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        super().__init__([containerd_of(layout, node.name).cgroup_parent for node in layout.existing().nodes])

    def create(self, demand: Demand) -> None:
        self._command("apply", demand)

    def delete(self, demand: Demand) -> None:
        self._command("delete", demand)

    def pids(self) -> list[int]:
        return [pid for node in status_of(self.layout)["nodes"] for pid in node["pids"].values()]

    def kubectl(self, *arguments: str) -> None:
        environment = {"PATH": SEARCH_PATH, "HOME": str(self.layout.root), "KUBECONFIG": str(self.layout.kubeconfig)}
        done = subprocess.run(["kubectl", *arguments], capture_output=True, text=True, env=environment)
        if done.returncode:
            raise NodeUnavailable(f"kubectl {arguments[0]} ended with {done.returncode}: {done.stderr.strip()[-500:]}")

    def _command(self, verb: str, demand: Demand) -> None:
        environment = os.environ | {"VEIL_KUBECONFIG": str(self.layout.kubeconfig)}
        with _file_of(demand) as file:
            done = subprocess.run(
                [sys.executable, "-m", "veil", verb, "-f", file], capture_output=True, text=True, env=environment
            )
        if done.returncode:
            raise NodeUnavailable(f"veil {verb} ended with {done.returncode}: {done.stderr.strip()[-500:]}")


class KubernetesOrchestrator(KubectlOrchestrator):
    """It is asked by kubectl."""

    name = "kubernetes"

    def __init__(self, cluster: Kubernetes) -> None:
        self.cluster = cluster
        super().__init__([node.cgroup for node in cluster.nodes])

    def create(self, demand: Demand) -> None:
        with _file_of(demand) as file:
            self.cluster.kubectl("apply", "-f", file)

    def delete(self, demand: Demand) -> None:
        """Pods hold their room until their objects are gone."""
        with _file_of(demand) as file:
            self.cluster.kubectl("delete", "-f", file)
        self.cluster.wait("the pods to go", lambda: not self.cluster.kubectl("get", "pods", "--output=name"))

    def kubectl(self, *arguments: str) -> None:
        self.cluster.kubectl(*arguments)

    def pids(self) -> list[int]:
        return [pid for machine in (self.cluster.control, *self.cluster.nodes) for pid in machine.pids().values()]


class SwarmOrchestrator(Orchestrator):
    """It takes one workload a command, as a service."""

    name = "swarm"

    def __init__(self, swarm: Swarm) -> None:
        self._swarm = swarm
        super().__init__([swarm.cgroup_parent])

    def create(self, demand: Demand) -> None:
        assert demand.workloads == 1
        self._swarm.create(f"s{demand.word}", demand.replicas, demand.cpu_milli, ("sleep", demand.word))

    def delete(self, demand: Demand) -> None:
        self._swarm.remove(f"s{demand.word}")

    def pids(self) -> list[int]:
        return self._swarm.pids
