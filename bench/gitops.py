"""From ``git push`` to a cluster that is what the commit says: ``python -m bench.gitops [--changes 5] [--json]``.

Three nodes of ``veil dev up`` follow a folder behind a Git server of its own, over https with a login. First it has 300 Workloads
without replicas: what is timed is reading, checking and anchoring them. Then nothing changes. Then one more Workload gets another
command, again and again; that its new container runs is read from the kernel, and that it is ready from the API.
"""

import argparse
import asyncio
import json
import os
import statistics
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import msgspec
import psutil

from bench.git_server import PASSWORD, USER, GitServer, Repository, certificates
from bench.orchestrators import RUNNING_DEADLINE_S, workload
from bench.rounds import NAMESPACE, Cluster
from bench.running import Programs
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import GITSOURCES, INSTANCES, WORKLOADS, Obj
from veil.features.gitops.fetch.repositories import Repositories
from veil.host.runtime.daemon import PrivateContainerd
from veil.model.rollout.instance import observed_of

MANIFESTS = 300
INTERVAL_S = 1
POLLS = 200
UNCHANGED_S = 20.0
APPLIED_DEADLINE_S = 300.0
LOOK_S = 0.05

SOURCE, CHANGED = "followed", "changed"
CPU_MILLI = 100


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """The first sync counts from the commit, before there is a GitSource, to the status that names it as applied."""

    first_sync_300_s: float
    objects_per_s: float
    object_ms_cpu: float
    """Of all processes of the cluster during the first sync: on a busy machine it says more than the time."""
    unchanged_sync_ms_cpu: float
    """Asking the server which commit the branch is: the median, in the process that asks."""
    unchanged_interval_ms_cpu: float
    """All that the acting node's controllers do in an interval without a change, drift of 300 objects included: the mean."""
    change_to_running_s: float
    """The median."""
    change_to_running_worst_s: float
    interval_s: int
    changes: int
    cores: int
    load_average: float


class Bench:
    """A cluster that is up, and the repository that it is to follow."""

    def __init__(self, cluster: Cluster, api: BlockingClient, repository: Repository, server: GitServer) -> None:
        self._api, self._repository, self._server = api, repository, server
        layout = Layout(cluster.directory)
        state = status_of(layout)
        nodes = state["nodes"]
        pids = {state["chain"]["pid"], *(pid for node in nodes for pid in node["pids"].values())}
        self._processes = [psutil.Process(pid) for pid in pids]
        self._controllers = psutil.Process(nodes[0]["pids"]["controllers"])
        """Of the first node, which is the namespace's home."""
        self._programs = Programs([PrivateContainerd(layout.containerd(node["name"]), Path()).cgroup_parent for node in nodes])

    def first_sync(self) -> tuple[float, float]:
        """Seconds, and those of processor time."""
        for number in range(MANIFESTS):
            self._write(workload(f"w{number}", 0, CPU_MILLI, "1"))
        began_s, before_s = time.time(), self._cpu_s(*self._processes)
        commit = self._repository.push()
        self._api.create(GITSOURCES, source(self._server), NAMESPACE)
        _until(lambda: self._applied() == commit, f"{commit[:7]} is applied")
        took_s, spent_s = time.time() - began_s, self._cpu_s(*self._processes) - before_s
        anchored = len(self._api.list(WORKLOADS, NAMESPACE)["items"])
        assert anchored == MANIFESTS, anchored
        return took_s, spent_s

    def unchanged_interval(self) -> float:
        """Seconds of processor time."""
        before_s, asked = self._cpu_s(self._controllers), len(self._server.seen)
        time.sleep(UNCHANGED_S)
        questions = [path for method, path in self._server.seen[asked:] if method == "GET"]
        return (self._cpu_s(self._controllers) - before_s) / len(questions)

    def change(self, word: str) -> float:
        """Seconds from the push of a command with ``word`` to its container being ready."""
        self._write(workload(CHANGED, 1, CPU_MILLI, word))
        began_s = time.time()
        self._repository.push()
        self._programs.wait(word, 1, RUNNING_DEADLINE_S)
        _until(self._newest_is_ready, f"the container with {word} is ready")
        return time.time() - began_s

    def _write(self, workload: Obj) -> None:
        self._repository.text(f"{workload['metadata']['name']}.yaml", json.dumps(workload, indent=2))

    def _applied(self) -> str:
        status = self._api.get(GITSOURCES, SOURCE, NAMESPACE).get("status") or {}
        return str(status.get("lastAppliedCommit", ""))

    def _newest_is_ready(self) -> bool:
        instances = [observed_of(one) for one in self._api.list(INSTANCES, NAMESPACE)["items"]]
        return max(instances, key=lambda one: one.generation).available

    @staticmethod
    def _cpu_s(*processes: psutil.Process) -> float:
        """With that of children that have ended."""
        return sum(sum(process.cpu_times()[:4]) for process in processes)


def source(server: GitServer) -> Obj:
    """The GitSource."""
    credentials = {"username": USER, "password": PASSWORD, "ca": server.ca}
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "GitSource",
        "metadata": {"name": SOURCE, "namespace": NAMESPACE},
        "spec": {"url": server.url(), "ref": {"branch": "main"}, "interval": f"{INTERVAL_S}s", "credentials": credentials},
    }


async def poll(server: GitServer, folder: Path) -> float:
    """Seconds of processor time to ask ``server`` once, as the controllers do: all of it is in the event loop's thread."""
    repositories, spent_s = Repositories(folder, hosts=["localhost"]), []
    try:
        for _ in range(POLLS + 1):
            before_s = time.thread_time()
            await repositories.resolve(source(server))
            spent_s.append(time.thread_time() - before_s)
    finally:
        await repositories.close()
    return statistics.median(spent_s[1:])


def _until(is_so: Callable[[], bool], what: str) -> None:
    end_s = time.time() + APPLIED_DEADLINE_S
    while not is_so():
        if time.time() > end_s:
            raise TimeoutError(f"not after {APPLIED_DEADLINE_S:.0f} s: {what}")
        time.sleep(LOOK_S)


def measure(changes: int) -> Figure:
    """Takes about two minutes."""
    load_average = os.getloadavg()[0]
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-bench-git-")))
        repository = Repository(folder)
        certificates(folder)
        server = GitServer(repository.bare.parent, folder)
        stack.enter_context(server.serving())
        repository.push()
        poll_s = asyncio.run(poll(server, folder))
        cluster = stack.enter_context(Cluster("containerd"))
        api = stack.enter_context(BlockingClient(unix_config(Layout(cluster.directory).node("node-1") / "api.sock")))
        bench = Bench(cluster, api, repository, server)
        first_s, spent_s = bench.first_sync()
        interval_s = bench.unchanged_interval()
        changed_s = [bench.change(str(200_001 + number)) for number in range(changes + 1)][1:]  # the first one makes it
    return Figure(
        first_sync_300_s=round(first_s, 2),
        objects_per_s=round(MANIFESTS / first_s, 1),
        object_ms_cpu=round(1000 * spent_s / MANIFESTS, 1),
        unchanged_sync_ms_cpu=round(1000 * poll_s, 2),
        unchanged_interval_ms_cpu=round(1000 * interval_s, 1),
        change_to_running_s=round(statistics.median(changed_s), 2),
        change_to_running_worst_s=round(max(changed_s), 2),
        interval_s=INTERVAL_S,
        changes=changes,
        cores=len(os.sched_getaffinity(0)),
        load_average=round(load_average, 2),
    )


def show(figure: Figure) -> None:
    """The table."""
    print(f"three nodes on {figure.cores} cores, load {figure.load_average} before; interval {figure.interval_s} s\n")
    for what, value, unit in (
        (f"{MANIFESTS} manifests, from push to applied", figure.first_sync_300_s, "s"),
        ("objects a second", figure.objects_per_s, ""),
        ("an object of these, in all processes", figure.object_ms_cpu, "ms of CPU"),
        ("a poll that finds nothing", figure.unchanged_sync_ms_cpu, "ms of CPU"),
        (f"an interval without a change, {MANIFESTS} objects", figure.unchanged_interval_ms_cpu, "ms of CPU"),
        (f"a changed command, from push to ready (median of {figure.changes})", figure.change_to_running_s, "s"),
        ("the slowest of these", figure.change_to_running_worst_s, "s"),
    ):
        print(f"{what:60}{value:8.2f} {unit}".rstrip())


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.gitops", description="From git push to what runs.")
    parser.add_argument("--changes", type=int, default=5, help="of one workload, after each other; their time is the median")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    arguments = parser.parse_args()
    if arguments.changes < 1:
        parser.error("--changes: at least 1")
    figure = measure(arguments.changes)
    if arguments.json:
        print(json.dumps(msgspec.to_builtins(figure)))
    else:
        show(figure)


if __name__ == "__main__":
    main()
