"""Pods and controllers as an API server shows them, with the names and messages that must not get out."""

from typing import Any

from tests.unit.features.kubernetes_member.objects.instances import instance_of, workload
from veil.base.types import Obj, rfc3339
from veil.features.kubernetes_member.instances.views import ControllerView, InstanceView, PodView, controller_view, pod_view
from veil.features.kubernetes_member.objects.planning import plan_for_pod
from veil.host.agent.plan.spec import InstancePlan

NOW_S = 1_700_000_000.0
MACHINE = "rack-7"
PRIVATE = f"dial tcp 192.0.2.9:10250 on {MACHINE}"


def plan(**template: Any) -> InstancePlan:
    return plan_for_pod(instance_of(workload(template)), "member")


def running(name: str = "main", **fields: Any) -> Obj:
    state = {"running": {"startedAt": rfc3339(NOW_S - 50)}}
    return {"name": name, "containerID": f"containerd://{name}", "state": state, "started": True, "ready": True, **fields}


def ended(code: int, name: str = "main", reason: str = "Error", **fields: Any) -> Obj:
    state = {"terminated": {"exitCode": code, "reason": reason, "message": PRIVATE}}
    return {"name": name, "containerID": f"containerd://{name}", "state": state, **fields}


def waiting(reason: str, name: str = "main", message: str = "", **fields: Any) -> Obj:
    return {"name": name, "state": {"waiting": {"reason": reason, "message": f"{PRIVATE}: {message}"}}, **fields}


def condition(kind: str, holds: bool = True, **fields: Any) -> Obj:
    return {"type": kind, "status": str(holds), "message": PRIVATE, "lastTransitionTime": rfc3339(NOW_S), **fields}


SILENT = [condition("ContainersReady"), condition("Ready", holds=False)]


def pod(
    *containers: Obj, uid: str = "a", age_s: float = 60, deleted_by_s: float | None = None, spec: Obj | None = None, **status: Any
) -> PodView:
    metadata: Obj = {"name": f"pod-{uid}", "uid": uid, "creationTimestamp": rfc3339(NOW_S - age_s)}
    if deleted_by_s is not None:
        metadata |= {"deletionTimestamp": rfc3339(deleted_by_s), "deletionGracePeriodSeconds": 30}
    whole = {"nodeName": MACHINE, "terminationGracePeriodSeconds": 30, **(spec or {})}
    return pod_view({"metadata": metadata, "spec": whole, "status": {"containerStatuses": containers, **status}})


def controller(kind: str = "Deployment", spec: Obj | None = None, **status: Any) -> ControllerView:
    metadata = {"name": "one", "uid": "c", "resourceVersion": "1"}
    return controller_view(kind, {"metadata": metadata, "spec": spec or {}, "status": status})


def failed_job(reason: str, **status: Any) -> ControllerView:
    return controller("Job", conditions=[condition("Failed", reason=reason)], **status)


def view(*pods: PodView, of: ControllerView | str | None = "Deployment") -> InstanceView:
    return InstanceView(controller=controller(of) if isinstance(of, str) else of, pods=pods)
