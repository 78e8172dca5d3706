"""Decides when an Instance that does not run in this cluster is given up, so that another member may take it. Pure.

Kubernetes goes on trying meanwhile, and the Instance stays if its pod runs before another member has it.
"""

from enum import StrEnum
from typing import NamedTuple

from veil.features.kubernetes_member.instances.records import PodRecord
from veil.features.kubernetes_member.instances.views import ControllerView, InstanceView, PodView
from veil.features.kubernetes_member.kinds import DEPLOYMENTS
from veil.features.kubernetes_member.network.pod_network import GATE

NO_MACHINE_S = 20.0
"""How long a pod may wait for a machine. Pushing placeholders out takes some seconds."""

NOMINATED_S = 60.0
"""How long it may wait once the scheduler has chosen a machine: the pods that make room have 30 s to end, by default."""

CLAIMS_S = 180.0
"""How long a pod with claims may wait for a machine: a provider takes a minute or two to make a volume."""

NO_POD_S = 20.0
"""How long a controller may take to make a pod. A Job whose pod the quota or admission refuses says nothing."""

JOB_PAUSE_FIRST_S = 10.0
JOB_PAUSE_MAX_S = 600.0
"""A Job pauses before it replaces a pod, twice as long each time (pkg/controller/job/job_controller.go)."""

GATE_S = 120.0
"""How long a pod may take to pass its network's gate. A new machine fetches Veil's image for that."""

EVICTED_S = 5.0
"""How long the successor of a pod that its kubelet evicted may take to run. Within that time the eviction is a move."""

SILENT_S = 10.0
"""How long a machine may stay silent after Kubernetes has noticed, which takes it 50 s."""

SILENT_REPLACED_S = 120.0
"""How long it may stay silent under a Deployment, which replaces its pod by itself unless the cluster has paused evictions."""


class Obstacle(StrEnum):
    """Says why an Instance does not run, in words for the node's own log."""

    NO_MACHINE = "its pod finds no machine"
    NO_POD = "Kubernetes makes no pod for it: look for events about the quota or admission"
    EVICTED = "a kubelet evicted or refused its pod"
    DEAD_MACHINE = "the machine of its pod does not answer"
    GATE = f"its pod does not pass the container {GATE}: can machines fetch its image, and do policies hold?"
    REFUSED = "the cluster refuses it"


class Hindrance(NamedTuple):
    """An Instance is given up when ``obstacle`` has lasted for ``patience_s``."""

    obstacle: Obstacle
    patience_s: float = 0.0
    since_s: float | None = None
    """When it began, in Unix seconds; None for when the node first saw it."""


def hindrance_of(view: InstanceView, record: PodRecord) -> Hindrance | None:
    """Returns what keeps an Instance with an active controller from running; None if nothing does, or only its own programs."""
    controller = view.controller
    pod = view.current(record.pod)
    if controller is None or controller.failure or controller.has_succeeded:
        return None
    is_live = pod is not None and pod.is_live
    before = view.last_finished()
    if before is not None and before.is_evicted and not before.is_over_limit and not (is_live and pod and pod.has_begun):
        return Hindrance(Obstacle.EVICTED, EVICTED_S)
    if pod is not None and is_live:
        return _hindrance_of_pod(pod, controller)
    if pod is not None and not pod.is_finished and controller.kind != DEPLOYMENTS.kind:
        return _hindrance_of_pod(pod, controller) or Hindrance(Obstacle.DEAD_MACHINE, since_s=pod.overdue_s)
    return Hindrance(Obstacle.NO_POD, NO_POD_S + (_job_pause_s(controller, record) if controller.is_job else 0.0))


def _hindrance_of_pod(pod: PodView, controller: ControllerView) -> Hindrance | None:
    if not pod.has_machine:
        return Hindrance(Obstacle.NO_MACHINE, CLAIMS_S if pod.claims else NOMINATED_S if pod.is_nominated else NO_MACHINE_S)
    if pod.silent_since_s is not None:
        patience_s = SILENT_REPLACED_S if controller.kind == DEPLOYMENTS.kind else SILENT_S
        return Hindrance(Obstacle.DEAD_MACHINE, patience_s, pod.silent_since_s)
    if (gate := pod.containers.get(GATE)) is not None and gate.exit_code != 0 and pod.phase == "Pending":
        return Hindrance(Obstacle.GATE, NO_MACHINE_S if gate.lacks_image else CLAIMS_S if pod.claims else GATE_S)
    return None


def _job_pause_s(controller: ControllerView, record: PodRecord) -> float:
    ended = max(controller.failed_pods, record.earlier_pods + bool(record.pod))
    return min(JOB_PAUSE_MAX_S, JOB_PAUSE_FIRST_S * 2.0 ** min(ended - 1, 16)) if ended else 0.0


class HindranceDeadline:
    """Tracks the hindrances of one Instance over time. Once given up, it stays so until nothing hinders it."""

    def __init__(self) -> None:
        self.is_over = False
        self._obstacle: Obstacle | None = None
        self._seen_s = 0.0

    def look(self, hindrance: Hindrance | None, now_s: float) -> float | None:
        """Notes what hinders the Instance now.

        Returns the seconds until it is given up; None if it is given up already, or if nothing hinders it.
        """
        if hindrance is None:
            self.is_over = False
            self._obstacle = None
            return None
        if hindrance.obstacle is not self._obstacle:
            self._obstacle = hindrance.obstacle
            self._seen_s = now_s
        left_s = (self._seen_s if hindrance.since_s is None else hindrance.since_s) + hindrance.patience_s - now_s
        self.is_over = self.is_over or left_s <= 0
        return None if self.is_over else left_s
