"""What people do with a cluster of three nodes, and which of their containers run, as the machine sees it."""

import json
import subprocess
import tempfile
from typing import Any

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.machine import running

NODES = ("node-1", "node-2", "node-3")
UP_TIMEOUT_S = 240.0

READY_AFTER_S = 3
"""How long a replica of the rollout takes to be ready: long enough to be met by the power cut."""

APART = {"antiAffinity": True}
"""One replica on each node."""

TOKEN = "kept-over-the-update"
SERVE = "trap 'exit 0' TERM; echo $0 $TOKEN; sleep 100000 & wait $!"


def workload(name: str, *, namespace: str = "default", replicas: int = 1, says: str = "one", **spec: Any) -> dict[str, Any]:
    """One that says ``says`` and its token. What else the specification has is in ``spec``."""
    probe = {"exec": {"command": ["true"]}, "initialDelaySeconds": READY_AFTER_S, "periodSeconds": 5}
    container = {
        "name": name,
        "image": "veil.dev/busybox:1",
        "command": ["/bin/sh", "-c", SERVE, says],
        "env": [{"name": "TOKEN", "value": TOKEN if spec.get("confidential") else "none"}],
        "resources": {"requests": {"cpu": "50m", "memory": "32Mi"}},
        **({"readinessProbe": probe} if name == "rolling" else {}),
    }
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "replicas": replicas,
            **spec,
            "template": {"terminationGracePeriodSeconds": 2, "containers": [container]},
        },
    }


def apply(cluster: Cluster, *objects: dict[str, Any], at: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        file.write("\n---\n".join(json.dumps(one) for one in objects))
        file.flush()
        return cluster.veil("apply", "-f", file.name, at=at, check=check)


def wait_for(cluster: Cluster, *names: str, namespace: str = "default") -> None:
    for name in names:
        cluster.veil("wait", f"workload/{name}", "-n", namespace, "--for=condition=Available", "--timeout", PATIENCE)


def instances(cluster: Cluster, name: str) -> dict[str, dict[str, Any]]:
    """Status by the Instance's name."""
    return {one["metadata"]["name"]: one["status"] for one in cluster.get("instances") if one["spec"]["workload"] == name}


def node_dir(cluster: Cluster, name: str) -> tuple[str, str]:
    return "--dir", str(cluster.directory / "nodes" / name)


def containers(cluster: Cluster, name: str, generation: int = 0) -> set[tuple[str, str]]:
    """(node, container id) of what runs of a workload, or of one of its generations. Containers have their workload's name."""
    part = f"-g{generation}-" if generation else "-"
    found = running(cluster.directory)
    return {(node, id) for node, there in found.items() for id in there if id.endswith(f"-{name}") and part in id}


def all_replicas(cluster: Cluster) -> list[str]:
    """The ids of all containers; one that runs twice is there twice."""
    return sorted(id for there in running(cluster.directory).values() for id in there)


def rights(cluster: Cluster) -> Any:
    return json.loads(cluster.veil("rights", "list", "team", *node_dir(cluster, "node-1"), "-o", "json").stdout)
