"""Reads what Kubernetes says of an Instance's pods, and of the Job, Deployment or StatefulSet that controls them. Pure.

A view has no name or address of a machine. Kubernetes' messages stay in it only to be sorted into causes.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from veil.base.types import Obj, metadata_of
from veil.features.kubernetes_member.kinds import JOBS, NO_IMAGE

TEMPLATE = "veil.dev/template"
"""This annotation of a controller holds the digest of the template that it was made from."""

OVERDUE_S = 30.0
"""How long after its grace period a deleted pod is still waited for. A kubelet confirms within seconds; a dead one never does."""

_OVER_ITS_LIMIT = ("exceeds the total limit", "exceeds the limit", "exceeded its local ephemeral storage limit")
"""The kubelet's messages for a pod that used more of the disk than it may (pkg/kubelet/eviction/helpers.go)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerView:
    """Describes one container of a pod. ``reason`` and ``message`` are Kubernetes' own, and say why it waits or how it ended."""

    run: str = ""
    """Names its present or last run; empty before the first."""
    running: bool = False
    started_s: float = 0.0
    exit_code: int | None = None
    """How its last finished run ended."""
    out_of_memory: bool = False
    restarts: int = 0
    started: bool = False
    ready: bool = False
    reason: str = ""
    message: str = field(default="", repr=False)

    @property
    def has_run(self) -> bool:
        return self.running or self.exit_code is not None

    @property
    def lacks_image(self) -> bool:
        return self.reason in NO_IMAGE


@dataclass(frozen=True, slots=True, kw_only=True)
class PodView:
    """Describes one pod. Times are Unix seconds."""

    name: str
    uid: str
    created_s: float = 0.0
    phase: str = "Pending"
    has_machine: bool = True
    is_nominated: bool = False
    """True if the scheduler has found a machine for it, and waits until other pods have left that."""
    address: str = ""
    grace_s: int = 0
    """How long it has to end: what its template says, or what its deletion gave it."""
    deleted_by_s: float | None = None
    """When its grace period ends, once it is being deleted."""
    is_disrupted: bool = False
    """True if Kubernetes ends it for a reason that is not the pod's own, such as a drain."""
    silent_since_s: float | None = None
    """Since when Kubernetes considers its machine unreachable."""
    is_evicted: bool = False
    """True if its kubelet has ended or refused it."""
    is_over_limit: bool = False
    """True if it was evicted because it used more of the disk than it may."""
    claims: frozenset[str] = frozenset()
    containers: Mapping[str, ContainerView] = field(default_factory=dict)

    @property
    def is_finished(self) -> bool:
        return self.phase in ("Succeeded", "Failed")

    @property
    def is_deleted(self) -> bool:
        return self.deleted_by_s is not None

    @property
    def is_live(self) -> bool:
        """True if it runs or is to run."""
        return not self.is_finished and not self.is_deleted

    @property
    def is_leaving(self) -> bool:
        """True if it is being ended from outside, so that its exit codes say nothing of its programs."""
        return not self.is_evicted and (self.is_deleted or (self.is_disrupted and self.is_finished))

    @property
    def has_begun(self) -> bool:
        return any(container.has_run for container in self.containers.values())

    @property
    def overdue_s(self) -> float:
        """When the wait for its deletion ends."""
        return float("inf") if self.deleted_by_s is None else self.deleted_by_s + OVERDUE_S

    def is_awaited(self, now_s: float) -> bool:
        """True if it may run, and its machine may still confirm its end."""
        return not self.is_finished and now_s < self.overdue_s


@dataclass(frozen=True, slots=True, kw_only=True)
class ControllerView:
    """Describes the Job, Deployment or StatefulSet of one Instance."""

    kind: str
    name: str = ""
    uid: str = ""
    version: str = ""
    template: str = ""
    is_active: bool = True
    """False while it is suspended or has no replicas."""
    is_deleted: bool = False
    has_succeeded: bool = False
    failure: str = ""
    """Kubernetes' reason, from the moment at which a Job is bound to fail."""
    failed_pods: int = 0

    @property
    def is_job(self) -> bool:
        return self.kind == JOBS.kind


@dataclass(frozen=True, slots=True, kw_only=True)
class InstanceView:
    """Holds all that the namespace has of one Instance."""

    controller: ControllerView | None = None
    pods: tuple[PodView, ...] = ()

    @property
    def is_empty(self) -> bool:
        return self.controller is None and not self.pods

    def current(self, known_uid: str) -> PodView | None:
        """Returns the pod that stands for the Instance: the live one, or else the last.

        A pod that is being deleted counts only if it is the known one: another may be left from an earlier binding.
        """
        pods = [pod for pod in self.pods if not pod.is_deleted or pod.uid == known_uid]
        return max(pods, key=lambda pod: (pod.is_live, pod.created_s, pod.uid == known_uid, pod.name), default=None)

    def last_finished(self, *, besides: str = "") -> PodView | None:
        """Returns the newest pod that has ended, other than the one with the uid ``besides``."""
        finished = [pod for pod in self.pods if pod.is_finished and pod.uid != besides]
        return max(finished, key=lambda pod: (pod.created_s, pod.name), default=None)


def pod_view(pod: Obj) -> PodView:
    metadata = metadata_of(pod)
    spec = pod["spec"]
    status = pod.get("status") or {}
    conditions = _true_conditions(status)
    is_evicted = status.get("phase") == "Failed" and status.get("reason", "") not in ("", "DeadlineExceeded")
    statuses = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    claims = [volume["persistentVolumeClaim"] for volume in spec.get("volumes") or () if "persistentVolumeClaim" in volume]
    return PodView(
        name=metadata["name"],
        uid=metadata["uid"],
        created_s=_seconds(metadata.get("creationTimestamp")),
        phase=status.get("phase", "Pending"),
        has_machine=bool(spec.get("nodeName")),
        is_nominated=bool(status.get("nominatedNodeName")),
        address=status.get("podIP", ""),
        grace_s=metadata.get("deletionGracePeriodSeconds", spec.get("terminationGracePeriodSeconds", 0)),
        deleted_by_s=_seconds(metadata["deletionTimestamp"]) if metadata.get("deletionTimestamp") else None,
        is_disrupted="DisruptionTarget" in conditions,
        silent_since_s=_silent_since_s(spec, status),
        is_evicted=is_evicted,
        is_over_limit=is_evicted and any(words in status.get("message", "") for words in _OVER_ITS_LIMIT),
        claims=frozenset(claim["claimName"] for claim in claims),
        containers={container["name"]: _container_view(container) for container in statuses},
    )


def controller_view(kind: str, controller: Obj) -> ControllerView:
    metadata = metadata_of(controller)
    spec = controller["spec"]
    status = controller.get("status") or {}
    conditions = _true_conditions(status) if kind == JOBS.kind else {}
    failure = conditions.get("Failed") or conditions.get("FailureTarget")
    return ControllerView(
        kind=kind,
        name=metadata["name"],
        uid=metadata["uid"],
        version=metadata["resourceVersion"],
        template=(metadata.get("annotations") or {}).get(TEMPLATE, ""),
        is_active=not spec.get("suspend") and spec.get("replicas", 1) > 0,
        is_deleted=bool(metadata.get("deletionTimestamp")),
        has_succeeded="Complete" in conditions or "SuccessCriteriaMet" in conditions,
        failure=(failure.get("reason") or "Failed") if failure else "",
        failed_pods=status.get("failed", 0),
    )


def _container_view(status: Obj) -> ContainerView:
    state = status.get("state") or {}
    end = state.get("terminated") or (status.get("lastState") or {}).get("terminated") or {}
    waiting = state.get("waiting") or {}
    # Between two tries the kubelet says only that it waits. Why the last try failed is in how that ended.
    cause = {} if "running" in state else end if waiting.get("reason", "CrashLoopBackOff") == "CrashLoopBackOff" else waiting
    return ContainerView(
        run=status.get("containerID") or end.get("containerID", ""),
        running="running" in state,
        started_s=_seconds((state.get("running") or {}).get("startedAt")),
        exit_code=end.get("exitCode"),
        out_of_memory=end.get("reason") == "OOMKilled",
        restarts=status.get("restartCount", 0),
        started=bool(status.get("started")),
        ready=bool(status.get("ready")),
        reason=cause.get("reason", ""),
        message=cause.get("message", ""),
    )


def _silent_since_s(spec: Obj, status: Obj) -> float | None:
    """Returns since when the pod's machine is silent, or None.

    A kubelet sets Ready together with ContainersReady. For a machine that is silent, Kubernetes withdraws Ready alone.
    """
    if "ContainersReady" not in _true_conditions(status) or spec.get("readinessGates"):
        return None
    unready = [condition for condition in status["conditions"] if condition["type"] == "Ready" and condition["status"] != "True"]
    return _seconds(unready[0].get("lastTransitionTime")) if unready else None


def _true_conditions(status: Obj) -> dict[str, Obj]:
    """Returns the conditions that are true, by type."""
    return {condition["type"]: condition for condition in status.get("conditions") or () if condition["status"] == "True"}


def _seconds(text: Any) -> float:
    return datetime.fromisoformat(text).timestamp() if text else 0.0
