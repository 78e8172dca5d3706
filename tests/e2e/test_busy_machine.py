"""Twice as many busy programs as cores, neighbours that die and come back, and a user for whom everything goes well.

No command may fail. Afterwards what was wanted last runs, each replica once, nothing else does, and ten new workloads are taken
at once.
"""

import os
import random
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster, restart_node
from tests.e2e.cluster.names import SECOND, THIRD
from tests.seeds import SEED
from tests.waiting import eventually
from veil.base.types import Generation, ReplicaKey
from veil.host.agent.plan.keys import container_id

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400), pytest.mark.own_node]

NEIGHBOURS = (SECOND, THIRD)

NEW_AT_ONCE = 10
SETTLED_S = 90.0

_BUSY = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100_000))"
"""Ends with the test, whatever becomes of it."""


@contextmanager
def busy_cores() -> Iterator[None]:
    count = 2 * (os.cpu_count() or 1)
    programs = [subprocess.Popen([sys.executable, "-c", _BUSY, str(os.getpid())]) for _ in range(count)]
    try:
        yield
    finally:
        for program in programs:
            program.kill()
            program.wait()


@dataclass
class Wish:
    """What the user wants of one workload: another ``version`` is another template."""

    version: int = 1
    replicas: int = 1

    def manifest(self, name: str) -> dict[str, Any]:
        container = {
            "name": "main",
            "image": "veil.dev/busybox:1",
            "command": ["/bin/sh", "-c", "trap 'exit 0' TERM; while true; do sleep 0.2; done"],
            "env": [{"name": "VERSION", "value": str(self.version)}],
            "resources": {"requests": {"cpu": "10m", "memory": "8Mi"}},
        }
        template = {"network": "none", "terminationGracePeriodSeconds": 2, "containers": [container]}
        spec = {"replicas": self.replicas, "template": template}
        return {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": name}, "spec": spec}


@dataclass
class User:
    """Applies and deletes, and remembers what is wanted."""

    cluster: Cluster
    folder: Path
    random: random.Random
    wishes: dict[str, Wish] = field(default_factory=dict)
    _count: int = 0

    def change_things(self, *, new: int) -> None:
        """In one command ``new`` workloads begin, and half of the others get another template or number; then one is deleted."""
        changed = self.random.sample(sorted(self.wishes), len(self.wishes) // 2)
        for name in changed:
            wish = self.wishes[name]
            wish.version += self.random.random() < 0.7
            wish.replicas = self.random.choice((0, 1, 1, 2))
        self.apply([*changed, *self.new_ones(new)])
        gone = self.random.choice(sorted(self.wishes))
        del self.wishes[gone]
        self.cluster.veil("delete", f"workload/{gone}", "--no-wait")

    def new_ones(self, count: int, **wish: int) -> list[str]:
        names = [f"busy-{number}" for number in range(self._count, self._count + count)]
        self._count += count
        self.wishes |= {name: Wish(**wish) for name in names}
        return names

    def apply(self, names: list[str]) -> None:
        path = self.folder / "wishes.yaml"
        path.write_text(yaml.safe_dump_all([self.wishes[name].manifest(name) for name in names]))
        said = self.cluster.veil("apply", "-f", str(path), timeout_s=180).stdout.splitlines()
        assert [line.split()[0].rpartition("/")[2] for line in said] == names, "each is told, in the order of the file"

    def stored(self) -> dict[str, Wish]:
        """What the cluster knows of these workloads."""
        found = {one["metadata"]["name"]: one["spec"] for one in self.cluster.get("workloads")}
        return {
            name: Wish(int(spec["template"]["containers"][0]["env"][0]["value"]), spec["replicas"])
            for name, spec in found.items()
            if name.startswith("busy-")
        }

    def wanted_containers(self) -> list[str]:
        """Their ids, from the generation of each one's template."""
        listed = [one["metadata"] for one in self.cluster.get("workloads")]
        templates = {one["name"]: Generation(int(one["annotations"]["veil.dev/template-generation"])) for one in listed}
        return sorted(
            container_id(ReplicaKey(self.cluster.workload_id(name), templates[name], replica), "main")
            for name, wish in self.wishes.items()
            for replica in range(wish.replicas)
        )


@contextmanager
def dying(cluster: Cluster, name: str, process: str) -> Iterator[None]:
    """One process of a neighbour is killed as it begins, and is back when it ends."""
    os.kill(cluster.node(name)["pids"][process], signal.SIGKILL)
    starting = restart_node(cluster, name) if process == "node" else None
    yield
    assert starting is None or starting.wait(timeout=PATIENCE_S) == 0
    eventually(lambda: is_reachable(cluster, name), timeout_s=SETTLED_S, what=f"{name} is back after its {process} was killed")


def is_reachable(cluster: Cluster, name: str) -> bool:
    conditions = cluster.get("node", name)["status"]["conditions"]
    return any((one["type"], one["status"]) == ("Reachable", "True") for one in conditions)


def test_nothing_fails_on_a_busy_machine_whose_neighbours_die(cluster: Cluster, tmp_path: Path) -> None:
    print(f"SEED={SEED}")
    chance = random.Random(SEED)
    user = User(cluster, tmp_path, chance)
    faults = [(chance.choice(NEIGHBOURS), process) for process in chance.sample(("node", "meshd"), 2)]
    with busy_cores():
        user.apply(user.new_ones(4))
        for name, process in faults:
            print(f"{process} of {name} is killed")
            with dying(cluster, name, process):
                user.change_things(new=2)
    assert user.stored() == user.wishes

    def running() -> list[str]:
        return sorted(container for ids in cluster.all_containers().values() for container in ids)

    wanted = user.wanted_containers()
    eventually(lambda: running() == wanted, timeout_s=SETTLED_S, what=f"{wanted} run, each once, and nothing else")
    user.apply(user.new_ones(NEW_AT_ONCE, replicas=0))
    assert user.stored() == user.wishes
    cluster.veil("delete", *(f"workload/{name}" for name in user.wishes), timeout_s=150)
    eventually(lambda: not running(), what="no container left")
