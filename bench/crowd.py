"""Whether a node goes on as before while its containers do their worst: ``python -m bench.crowd``.

One node of a ``veil dev up`` of its own gives a part of this machine away. It gets containers that compute as much as they may,
and one that names no figures and takes memory until it is killed, again and again. What is compared is how long `veil get nodes`
takes, before and meanwhile, and of that the node's API; the node's processes have to be the same ones at the end. With
``--unbounded`` the busy ones name no processor figure and take all that there is. Needs root and containerd.
"""

import argparse
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec
import psutil

from bench.footprint import processes_of
from bench.running import Programs
from veil.base.settings.loading import ENV_FILE, read_env_file, write_settings
from veil.base.types import Obj
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.nodes import containerd_of
from veil.cli.dev_cluster.status import status_of
from veil.client.blocking import BlockingClient
from veil.client.kinds import INSTANCES, NODES
from veil.client.kubeconfig import KubeConfig
from veil.errors import NodeUnavailable
from veil.host.runtime.daemon import why_unavailable
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.leftovers import cgroup_roots

NODE = "node-1"
GIVEN_BYTES = 3 << 30
"""Of this machine's memory to all containers: the rest stays with whatever else runs here."""

MEMORY = "8Mi"
CPU = "1m"
"""The kernel's least quota is a hundredth of a core: a hundred of them keep one core busy."""
BUSY = ("sh", "-c", "while :; do :; done", "busy")
GREEDY = ("tail", "/dev/zero")
"""It waits for the end of a line that has none, and keeps all of it."""

ASK_EVERY_S = 0.05
QUESTIONS = 10
"""To the API, for each command."""
DEADLINE_S = 300.0
SLOWER_MAX = 1.5


class Figures(msgspec.Struct, frozen=True, kw_only=True):
    """Medians, in milliseconds."""

    idle_ms: float
    """Of `veil get nodes`."""
    crowded_ms: float
    slower: float
    """One over the other: the command computes on what the containers leave of the machine."""
    idle_api_ms: float
    """Of the node's API alone."""
    crowded_api_ms: float
    api_slower: float
    same_processes: bool
    """Whether none of the node's own was killed."""
    killed: int
    """How often the greedy container was."""
    containers: int
    cores: int
    load_average: float


class Crowd:
    """A cluster of one node, which is gone after :meth:`close`."""

    def __init__(self) -> None:
        self._home = Path(tempfile.mkdtemp(prefix="veil-crowd-"))
        self._layout = Layout(self._home / "c")
        self._daemon = containerd_of(self._layout, NODE)
        self._client = BlockingClient(KubeConfig(server=f"unix://{self._layout.node(NODE) / 'api.sock'}"))

    def start(self) -> None:
        """Bring it up, and have its node give only GIVEN_BYTES."""
        self._command("dev", "up", "--nodes", "1", "--dir", str(self._layout.root))
        directory = self._layout.node(NODE)
        share = min(1.0, GIVEN_BYTES / psutil.virtual_memory().total)
        write_settings(directory, read_env_file(directory / ENV_FILE) | {"VEIL_CAPACITY_SHARE": f"{share:.4f}"})
        node = psutil.Process(status_of(self._layout)["nodes"][0]["pids"]["node"])
        node.terminate()
        node.wait(DEADLINE_S)
        self._command("dev", "start", NODE, "--dir", str(self._layout.root))
        if self._limit_bytes() > GIVEN_BYTES:
            raise NodeUnavailable("there is no limit for all containers together here", hint="the greedy one would take it all")

    def close(self) -> None:
        self._client.close()
        self._command("dev", "down", "--dir", str(self._layout.root))
        shutil.rmtree(self._home)

    def processes(self) -> dict[str, int]:
        return processes_of(status_of(self._layout)["nodes"][0])

    def answers_ms(self, seconds: float) -> tuple[float, float]:
        """How long the command takes, and the API alone: medians of many questions in turn."""
        commands_ms, asked_ms, end_s = [], [], time.monotonic() + seconds
        while time.monotonic() < end_s:
            commands_ms.append(_took_ms(lambda: self._command("get", "nodes")))
            for _ in range(QUESTIONS):
                time.sleep(ASK_EVERY_S)
                asked_ms.append(_took_ms(lambda: self._client.list(NODES)))
        return statistics.median(commands_ms), statistics.median(asked_ms)

    def run(self, name: str, replicas: int, command: tuple[str, ...], requests: Mapping[str, str]) -> None:
        """Until all replicas run."""
        file = self._home / f"{name}.json"
        file.write_text(json.dumps(manifest(name, replicas, command, requests)))
        self._command("apply", "-f", str(file))
        Programs([self._daemon.cgroup_parent]).wait(command[-1], replicas, DEADLINE_S)

    def killed(self, workload: str) -> int:
        """How often by now; the first time is waited for: it has to fill all that the node gives, on what processor is left."""
        end_s = time.monotonic() + DEADLINE_S
        while not (times := self._restarts(workload)) and time.monotonic() < end_s:
            time.sleep(1)
        return times

    def _restarts(self, workload: str) -> int:
        found = self._client.list(INSTANCES, "default", labels=f"veil.dev/workload={workload}")["items"]
        return sum(one["status"].get("restarts", 0) for one in found)

    def _limit_bytes(self) -> int:
        names = ("memory.max", "memory.limit_in_bytes")
        files = [root / self._daemon.cgroup_parent.lstrip("/") / name for root in cgroup_roots() for name in names]
        found = next((file.read_text().strip() for file in files if file.exists()), "max")
        return int(found) if found.isdecimal() else sys.maxsize

    def _command(self, *arguments: str) -> None:
        environment = os.environ | {"VEIL_KUBECONFIG": str(self._layout.kubeconfig)}
        done = subprocess.run([sys.executable, "-m", "veil", *arguments], capture_output=True, text=True, env=environment)
        if done.returncode:
            raise NodeUnavailable(f"veil {arguments[0]} ended with {done.returncode}: {done.stderr.strip()[-500:]}")


def manifest(name: str, replicas: int, command: tuple[str, ...], requests: Mapping[str, str]) -> Obj:
    """A workload of one container, which has no limit but ``requests``."""
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": list(command), "resources": {"requests": dict(requests)}}
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": replicas, "template": {"terminationGracePeriodSeconds": 0, "containers": [container]}},
    }


def measure(containers: int, seconds: float, *, unbounded: bool) -> Figures:
    crowd = Crowd()
    load_average = os.getloadavg()[0]
    try:
        crowd.start()
        idle, before = crowd.answers_ms(seconds), crowd.processes()
        crowd.run("busy", containers, BUSY, {"memory": MEMORY} | ({} if unbounded else {"cpu": CPU}))
        crowd.run("greedy", 1, GREEDY, {})
        crowded, killed, after = crowd.answers_ms(seconds), crowd.killed("greedy"), crowd.processes()
    finally:
        crowd.close()
    return Figures(
        idle_ms=round(idle[0]),
        crowded_ms=round(crowded[0]),
        slower=round(crowded[0] / idle[0], 2),
        idle_api_ms=round(idle[1], 1),
        crowded_api_ms=round(crowded[1], 1),
        api_slower=round(crowded[1] / idle[1], 2),
        same_processes=before == after,
        killed=killed,
        containers=containers,
        cores=len(os.sched_getaffinity(0)),
        load_average=round(load_average, 2),
    )


def _took_ms(work: Callable[[], object]) -> float:
    began_s = time.perf_counter()
    work()
    return (time.perf_counter() - began_s) * 1000


def _end(*_: object) -> None:
    """What was begun is taken down, also when timeout(1) sends a second signal."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit("ended, and taken down")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.crowd", description="A node whose containers do their worst.")
    parser.add_argument("--containers", type=int, default=100, help="that compute without end")
    parser.add_argument("--seconds", type=float, default=60.0, help="for how long the node is asked, idle and crowded")
    parser.add_argument("--unbounded", action="store_true", help="they may take every core")
    arguments = parser.parse_args()
    if arguments.containers < 1 or arguments.seconds <= 0:
        parser.error("--containers: at least 1; --seconds: over 0")
    if (reason := why_unavailable()) is not None:
        parser.error(f"cannot run here: {reason}")
    signal.signal(signal.SIGTERM, _end)
    figures = measure(arguments.containers, arguments.seconds, unbounded=arguments.unbounded)
    print(json.dumps(msgspec.to_builtins(figures), indent=2))
    if figures.api_slower > SLOWER_MAX or not figures.same_processes or not figures.killed:
        sys.exit(
            f"wanted: answers at most {SLOWER_MAX} times slower, nothing of the node killed, and the greedy container killed"
        )


if __name__ == "__main__":
    main()
