"""Works out the columns STATUS and RESTARTS of `kubectl get pods` from a served Pod. Pure.

Source: ``printPod`` in Kubernetes' ``pkg/printers/internalversion/printers.go``.
"""

from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.sidecars import is_sidecar

_ENDED_BY_NODE = ("Evicted", "DeadlineExceeded", "NodeLost")
"""These reasons of a failed Pod say more than the ends of its containers."""


def status_word(pod: Obj) -> str:
    """Returns the reason of the first container that does not run. Before a Pod has containers, that is Veil's own reason."""
    status = pod["status"]
    own: str = status["veilStatus"]
    if own == "Terminating" or (pod["metadata"].get("deletionTimestamp") and status["phase"] not in ("Succeeded", "Failed")):
        return "Terminating"
    if status["phase"] == "Succeeded":
        return "Completed"
    if status["phase"] == "Failed" and own in _ENDED_BY_NODE:
        return own
    if word := _init_word(pod):
        return word
    containers = status.get("containerStatuses", ())
    reasons = [reason for reason in map(_reason, containers) if reason]
    return next((reason for reason in reasons if reason != "Completed"), own)


def _init_word(pod: Obj) -> str:
    """Returns what the init containers are at; nothing once they are done."""
    if any(
        condition["type"] == "Initialized" and condition["status"] == "True" for condition in pod["status"].get("conditions", ())
    ):
        return ""
    inits = pod["spec"].get("initContainers", ())
    for index, (init, container) in enumerate(zip(inits, pod["status"].get("initContainerStatuses", ()), strict=False)):
        if dig(container, ["state", "terminated", "exitCode"]) == 0 or (is_sidecar(init) and container["started"]):
            continue
        reason = _reason(container)
        return f"Init:{index}/{len(inits)}" if reason in ("", "PodInitializing") else f"Init:{reason}"
    return ""


def _reason(container: Obj) -> str:
    state = container["state"]
    return str(dig(state, ["waiting", "reason"]) or dig(state, ["terminated", "reason"]) or "")


def last_restart(pod: Obj) -> str:
    """Returns when the newest earlier run of a container has ended; empty if that is unknown."""
    containers = (*pod["status"].get("initContainerStatuses", ()), *pod["status"].get("containerStatuses", ()))
    return max((dig(container, ["lastState", "terminated", "finishedAt"]) or "" for container in containers), default="")
