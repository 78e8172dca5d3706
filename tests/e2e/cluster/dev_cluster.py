"""A cluster as a user has it: the command, the kubeconfig, the processes and containers seen from the outside."""

import functools
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.aliases import id_on_chain
from tests.e2e.cluster.names import NAMESPACE
from tests.integration.gitops.real_programs import PROGRAMS
from tests.pythons import python_of
from tests.slowness import SLOWDOWN
from veil.base.types import ObjectId

ROOT = Path(__file__).parents[3]
LOG_LINES = 60

PATIENCE_S = 90 * SLOWDOWN
"""How long a cluster may take for one thing: a placement, a rollout, a drain, the start of a node."""

PATIENCE = f"{PATIENCE_S}s"
"""The same for `--timeout`."""

UP_S = 400.0
"""How long a cluster may take to start. A founded one makes its keys first."""

LEASE_S = 20.0
"""Of the preset `dev`, in all releases: a replica whose node is away for so long is placed anew."""


class Cluster:
    """What a user has: the command, the kubeconfig, the processes seen from the outside."""

    def __init__(self, directory: Path, runtime: str, *, source: Path = ROOT) -> None:
        """``source``: the checkout whose `veil` is run."""
        self.directory = directory
        self.runtime = runtime
        self.source = source
        self.namespace = ""
        """The user's, which other nodes' kubeconfigs do not name; empty for `default`."""

    def veil(
        self, *arguments: str, check: bool = True, timeout_s: float = 120.0, at: str = ""
    ) -> subprocess.CompletedProcess[str]:
        """Run `veil`, with ``at`` against that node; with ``check`` a non-zero end fails the test with all that was printed."""
        config = Path(self.members[at]["directory"]) / "api" / "kubeconfig" if at else self.directory / "kubeconfig"
        environment = {**os.environ, "VEIL_KUBECONFIG": str(config), "NO_COLOR": "1", "PYTHONPATH": str(self.source)}
        environment["PATH"] += f"{os.pathsep}{ROOT / '.setup' / 'cosign' / 'bin'}{os.pathsep}{PROGRAMS}"
        if at and self.namespace and arguments[0] in ("get", "logs") and "-n" not in arguments:
            arguments += ("-n", self.namespace)
        done = subprocess.run(
            [python_of(self.source), "-m", "veil", *arguments],
            capture_output=True,
            text=True,
            env=environment,
            timeout=timeout_s * SLOWDOWN,
            cwd=self.source,
        )
        if check and done.returncode != 0:
            pytest.fail(f"veil {' '.join(arguments)} ended with {done.returncode}\n{done.stdout}\n{done.stderr}")
        return done

    def dev(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs `veil dev` on this cluster. `up` and `start` return when their nodes accept work."""
        return self.veil("dev", *arguments, "--dir", str(self.directory), timeout_s=UP_S)

    def govern(self, *arguments: str) -> None:
        """Runs an administrative command: as the administrator, or as a vote of two founders."""
        first, second, *_ = (node["directory"] for node in self.members.values())
        if (key := self.directory / "admin.key").exists():
            self.veil(*arguments, "--dir", first, "--keystore", str(key))
        else:
            assert "1 of 2 votes" in self.veil(*arguments, "--dir", first).stdout
            self.veil(*arguments, "--dir", second)

    def get(self, kind: str, *name: str) -> Any:
        """`veil get -o json`: one object, or the items of a list."""
        answer = json.loads(self.veil("get", kind, *name, "-o", "json").stdout)
        return answer if name else answer["items"]

    def status(self) -> dict[str, Any]:
        """`veil dev status -o json`."""
        return json.loads(self.veil("dev", "status", "--dir", str(self.directory), "-o", "json").stdout)

    def node(self, name: str) -> dict[str, Any]:
        """As it is now, with the pids of its processes."""
        return next(node for node in self.status()["nodes"] if node["name"] == name)

    @functools.cached_property
    def members(self) -> dict[str, dict[str, Any]]:
        """What each node keeps: its directory, its operator, its runtime."""
        return {node["name"]: {key: node[key] for key in ("directory", "operator", "runtime")} for node in self.status()["nodes"]}

    @functools.cached_property
    def owner(self) -> str:
        """The account that owns the user's namespace."""
        return str(self.get("namespace", self.namespace or "default")["status"]["owner"])

    def workload_id(self, name: str, namespace: str = NAMESPACE) -> ObjectId:
        """Returns the id that a workload of the tenant has on the chain, or would have."""
        return id_on_chain(Path(next(iter(self.members.values()))["directory"]), "Workload", namespace, name)

    def explained(self) -> str:
        """For the reader of a failed test: what there is, why it runs or not, and the last that each node logged."""
        asked = [("get", kind, "-A") for kind in ("workloads", "instances", "nodes")]
        every = [one["metadata"] for one in self.get("workloads", "-A")["items"]]
        asked += [("why", f"workload/{one['name']}", "-n", one["namespace"]) for one in every]
        texts = [f"$ veil {' '.join(words)}\n{self.veil(*words, check=False).stdout}" for words in asked]
        for node in self.members.values():
            log = Path(node["directory"]) / "node.log"
            texts.append(f"$ tail {log}\n" + "\n".join(log.read_text(errors="replace").splitlines()[-LOG_LINES:]))
        return "\n\n".join(texts)

    def clear(self, since: str) -> None:
        """Undo what a failed test leaves for others, who count containers: its workloads, and nodes that are out of service."""
        for workload in self.get("workloads"):
            if workload["metadata"]["creationTimestamp"] >= since:
                self.veil("delete", "workload", workload["metadata"]["name"], "--ignore-not-found")
        for node in self.get("nodes"):
            if node["status"]["phase"] == "Cordoned":
                name = node["metadata"]["name"]
                self.veil("node", "uncordon", name, "--dir", self.members[name]["directory"])

    def logs(self) -> list[dict[str, Any]]:
        """Every log of the registry, by eth_getLogs and nothing else."""
        whole = {"address": self.chain["contract"], "fromBlock": "0x0", "toBlock": "latest"}
        found: list[dict[str, Any]] = self.ask_chain("eth_getLogs", whole)
        return found

    def ask_chain(self, method: str, *params: object) -> Any:
        question = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
        request = urllib.request.Request(
            self.chain["rpc"], json.dumps(question).encode(), headers={"Content-Type": "application/json"}, method="POST"
        )
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return json.load(answer)["result"]

    @functools.cached_property
    def chain(self) -> dict[str, Any]:
        """Where the chain is: its port stays, also when it is started again."""
        found: dict[str, Any] = self.status()["chain"]
        return found

    def containers(self, name: str) -> set[str]:
        """Ids of the tasks running on a node, as the runtime itself says."""
        node = self.members[name]
        if self.runtime == "process":
            return {path.name for path in (Path(node["directory"]) / "processes").glob("*") if path.is_dir()}
        command = ["ctr", "-a", node["runtime"]["socket"], "-n", node["runtime"]["namespace"], "tasks", "ls"]
        lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()[1:]
        return {line.split()[0] for line in lines if line.split()[2] == "RUNNING"}

    def all_containers(self) -> dict[str, set[str]]:
        return {name: self.containers(name) for name in self.members}

    def task_pids(self, name: str) -> dict[str, int]:
        """Container id → pid on one node."""
        node = self.members[name]
        command = ["ctr", "-a", node["runtime"]["socket"], "-n", node["runtime"]["namespace"], "tasks", "ls"]
        lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()[1:]
        return {line.split()[0]: int(line.split()[1]) for line in lines}


@contextmanager
def new_cluster(*options: str) -> Iterator[Cluster]:
    """Yields a cluster that accepts work, in a short directory, and takes it down whatever happens."""
    cluster = Cluster(Path(tempfile.mkdtemp(prefix="veil-e2e-")) / "c", chosen_runtime())
    try:
        cluster.dev("up", "--runtime", cluster.runtime, *options)
        yield cluster
    finally:
        cluster.dev("down")
        shutil.rmtree(cluster.directory.parent, ignore_errors=True)


def restart_node(cluster: Cluster, name: str) -> subprocess.Popen[bytes]:
    """Begins it, as a service manager does; the command itself ends once the node is ready."""
    return subprocess.Popen(
        [sys.executable, "-m", "veil", "dev", "start", name, "--dir", str(cluster.directory)],
        cwd=ROOT,
        stderr=subprocess.DEVNULL,
        env={**os.environ, "PATH": os.pathsep.join([os.environ["PATH"], PROGRAMS])},
    )


def kill(cluster: Cluster, name: str) -> None:
    os.kill(cluster.node(name)["pids"]["node"], signal.SIGKILL)


def chosen_runtime() -> str:
    """containerd where it can run; plain processes elsewhere."""
    from veil.host.runtime.daemon import why_unavailable

    return "process" if why_unavailable() else "containerd"
