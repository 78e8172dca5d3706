"""Makes Workloads and their Instances, and reads a status."""

from typing import Any

from veil.base.types import Obj
from veil.model.rollout.instance import new_instance

NOW = "2026-01-01T00:00:00Z"


def workload(replicas: int = 2, generation: int = 3, **metadata: Any) -> Obj:
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": "web", "namespace": "shop", "uid": "u1", "generation": generation, "labels": {"a": "b"}, **metadata},
        "spec": {"replicas": replicas},
    }


def instance(of: Obj, replica: int, generation: int = 3, **status: Any) -> Obj:
    return {**new_instance(of, generation, replica), "status": status}


def running(of: Obj, replica: int, generation: int = 3) -> Obj:
    return instance(of, replica, generation, phase="Running", ready=True, node="n1", placement={"shard": 1})


def condition(status: Obj, kind: str) -> tuple[str, str]:
    (found,) = [entry for entry in status["conditions"] if entry["type"] == kind]
    return found["status"], found["reason"]
