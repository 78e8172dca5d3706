"""The API shows Nodes as Kubernetes Nodes, so that `kubectl get nodes`, `kubectl cordon` and tools that know only those work.

This is a view: nothing is stored. It shows no capacity, because only the node itself knows what it can hold.
"""

from veil.base.types import Obj
from veil.model.wire.offers import ARCH_LABEL, OS

_KEPT = ("name", "uid", "creationTimestamp", "labels", "annotations", "resourceVersion", "generation")

_RELEASED_FOR = "amd64"
"""The architecture of a node that reports none. Such releases were made for this one alone."""


def core_node(node: Obj) -> Obj:
    """Returns the ``v1`` Node that shows ``node``."""
    status = node.get("status") or {}
    spec = node.get("spec") or {}
    ready, reason = _ready(status)
    conditions = [dict(item) for item in status.get("conditions") or [] if item["type"] != "Ready"]
    for condition in conditions:
        condition.pop("errorClass", None)  # strict clients refuse a field that Kubernetes lacks
    taints = [{"key": key, "value": value, "effect": "NoSchedule"} for key, value in sorted((spec.get("taints") or {}).items())]
    words = ["Ready" if ready else "NotReady", *(["SchedulingDisabled"] if spec.get("unschedulable") else [])]
    core_spec: Obj = {"unschedulable": True} if spec.get("unschedulable") else {}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {key: node["metadata"][key] for key in _KEPT if key in node["metadata"]},
        "spec": core_spec | ({"taints": taints} if taints else {}),
        "status": {
            "conditions": [*conditions, {"type": "Ready", "status": "True" if ready else "False", "reason": reason}],
            "addresses": [{"type": "Hostname", "address": node["metadata"]["name"]}],
            "nodeInfo": _info(status, node["metadata"].get("labels") or {}),
            "veilStatus": ",".join(words),
        },
    }


def _ready(status: Obj) -> tuple[bool, str]:
    """Returns whether the node is a member that answers, and the reason."""
    if status.get("phase") not in ("Active", "Cordoned"):
        return False, str(status.get("phase") or "Unknown")
    conditions: dict[str, Obj] = {item["type"]: item for item in status.get("conditions") or []}
    if (eligible := conditions.get("Eligible", {})).get("reason") == "MarkedDown":
        return False, str(eligible["reason"])
    reachable = conditions.get("Reachable", {})
    return reachable.get("status") == "True", str(reachable.get("reason", "Unknown"))


def _info(status: Obj, labels: Obj) -> Obj:
    """Returns the ``nodeInfo``. Kubernetes requires all its fields, and those that Veil does not know are empty."""
    names = ("machineID", "systemUUID", "bootID", "kernelVersion", "osImage", "containerRuntimeVersion", "kubeProxyVersion")
    version = f"veil-{status['version']}" if status.get("version") else ""
    known = {"kubeletVersion": version, "operatingSystem": OS, "architecture": labels.get(ARCH_LABEL, _RELEASED_FOR)}
    return dict.fromkeys(names, "") | known
