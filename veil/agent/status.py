"""Derives an Instance's status: phase, stable reason, and a message without figures. Pure.

Running means that every container runs; whether it is ready is said beside it. An Instance whose container waits for its next
try is Creating (Pending until something of it has run), so that a phase alone never looks better than it is.
"""

from collections.abc import Collection
from dataclasses import dataclass
from functools import partial
from typing import Literal, NamedTuple

import msgspec

from veil.agent.backoff import History, Trouble, due_s
from veil.agent.decisions import Observation, final, has_ended, is_late, next_containers, policy_of, verdict_on
from veil.agent.plan.probes import ContainerHealth
from veil.agent.plan.spec import InstancePlan, Planned
from veil.manifest.job_policies import Says
from veil.runtime.ports import Container, ContainerState
from veil.wire.peers.containers import OOM_KILLED
from veil.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus

BACKOFF_LIMIT_EXCEEDED = "BackoffLimitExceeded"
CONTAINER_CREATING = "ContainerCreating"
CONTAINER_ERROR = "ContainerError"
CRASH_LOOP = "CrashLoopBackOff"
DATASET_REFUSED = "DatasetRefused"
DEADLINE_EXCEEDED = "DeadlineExceeded"
DISK_PRESSURE = "DiskPressure"
EVICTED = "Evicted"
GPU_UNAVAILABLE = "GpuUnavailable"
INITIALIZING = "Initializing"
IMAGE_LIST_MISSING = "ImageListMissing"
IMAGE_NOT_ALLOWED = "ImageNotAllowed"
IMAGE_NOT_SIGNED = "ImageNotSigned"
IMAGE_NOT_VERIFIED = "ImageNotVerified"
IMAGE_PULL = "ImagePullBackOff"
IMAGE_REFUSED_BY_NODE = "ImageRefusedByNode"
INVALID_TEMPLATE = "InvalidTemplate"
NODE_LOST = "NodeLost"
NOT_READY = "NotReady"
NOT_STARTED = "NotStarted"
PULLING = "PullingImage"
OBJECT_MISSING = "ObjectMissing"
RESTARTING = "Restarting"
RUNTIME_CLASS_UNAVAILABLE = "RuntimeClassUnavailable"
RUNTIME_UNAVAILABLE = "RuntimeUnavailable"
UNHEALTHY = "Unhealthy"
VOLUME_UNAVAILABLE = "VolumeUnavailable"
WAITING_FOR_CLAIM = "WaitingForClaim"
WAITING_FOR_COORDINATOR = "WaitingForCoordinator"
HOST_FORBIDDEN = "HostForbidden"
NETWORK_FORBIDDEN = "NetworkForbidden"
NETWORK_UNAVAILABLE = "NetworkUnavailable"
POD_FAILURE_POLICY = "PodFailurePolicy"
PORT_TAKEN = "PortTaken"
COMPLETED = "Completed"
ERROR = "Error"
LOST = "ContainerLost"

OUT_OF_MEMORY = "OOMKilled, for lack of memory"
"""Only the readers of an Instance's logs get these words."""

PLAIN_WORDS = {
    ERROR: "a container has failed and will not be restarted",
    NODE_LOST: "its node was cut off, and has stopped it",
    OBJECT_MISSING: "an object that it refers to is missing in its namespace",
    RUNTIME_UNAVAILABLE: "the node's container runtime does not answer; running containers keep running",
    WAITING_FOR_CLAIM: "a PersistentVolumeClaim that it names is not bound to its node yet",
    WAITING_FOR_COORDINATOR: "its node was unreachable: a coordinator has to confirm that no other node runs it",
    INVALID_TEMPLATE: "the template cannot be run; apply the manifest again",
}
"""The messages of reasons that concern no single container."""

Phase = Literal["Pending", "Creating", "Running", "Succeeded", "Failed", "Terminating"]


class ExplainedStatus(NamedTuple):
    """Holds a status, and the ``cause`` that only the readers of the Instance's logs may learn."""

    status: InstanceStatus
    cause: str


class _Summary(NamedTuple):
    phase: Phase
    reason: str
    message: str
    cause: str = ""


def instance_status(
    plan: InstancePlan, actual: Collection[Container], seen: Observation, *, pulling: Collection[str], refused: str = ""
) -> ExplainedStatus:
    """Returns the Instance's status now.

    ``pulling``: the images that are on their way. ``refused``: what to say of its connections while there is nothing else.
    """
    histories, healths, began_s, now_s = seen.histories, seen.healths, seen.began_s, seen.now_s
    there = {container.id: container for container in actual}
    sights = [
        _Sight(
            plan=plan,
            planned=planned,
            container=there.get(planned.spec.id),
            history=histories.get(planned.name, History()),
            health=healths.get(planned.name, ContainerHealth()),
            trouble=seen.troubles.get(planned.name),
        )
        for planned in plan.everything
    ]
    turn = {planned.name for planned in next_containers(plan, there, histories, healths)}
    ended = has_ended(plan, there, histories, healths)
    shown = [sight for sight in sights if sight.planned.name in turn and not (ended and sight.planned.sidecar)]
    left = [sight for sight in sights if ended and sight.planned.sidecar and sight.running]
    late = is_late(plan, there, histories, healths, began_s=began_s, now_s=now_s)
    phase, reason, message, cause = (
        _late(sights) if late else _summary(shown, any(sight.history.started for sight in sights), pulling, now_s)
    )
    if left and not late:
        phase, reason, message, cause = "Running", "", f"{left[-1].name} is being stopped: the others have ended", ""
    codes = [sight.container.exit_code for sight in shown if sight.container is not None]
    status = InstanceStatus(
        phase=phase,
        reason=reason,
        message=(message or (refused if phase == "Running" else ""))[:REASON_MAX_CHARS],
        restarts=sum(max(0, sight.history.count) for sight in sights),
        exit_code=next((code for code in codes if code), 0),
        ready=phase == "Running" and not late and all(sight.running and sight.health.ready for sight in shown),
        started_s=int(max((sight.container.started_s for sight in shown if sight.container and sight.running), default=0)),
        observed_s=int(now_s),
    )
    return ExplainedStatus(status, cause)


def ending_status(plan: InstancePlan, actual: Collection[Container], seen: Observation, *, is_fenced: bool) -> InstanceStatus:
    """Returns the status of a Pod with ``once`` that is stopped for good. As in Kubernetes, the exit codes decide its phase."""
    mains = [seen.histories[one.name] for one in plan.containers]
    codes = [one.end.exit_code if one.has_ended else None for one in mains]
    status = partial(
        InstanceStatus, restarts=sum(max(0, one.count) for one in seen.histories.values()), observed_s=int(seen.now_s)
    )
    if running := [one.started_s for one in actual if one.state is ContainerState.RUNNING]:
        return status(phase="Running" if any(one.started for one in mains) else "Creating", started_s=int(max(running)))
    if set(codes) == {0} and not is_fenced:
        return status(phase="Succeeded", reason=COMPLETED)
    reason = NODE_LOST if is_fenced else ERROR
    return status(phase="Failed", reason=reason, message=PLAIN_WORDS[reason], exit_code=next(filter(None, codes), 0))


def terminating(before: InstanceStatus | None, now_s: float) -> InstanceStatus:
    """Returns the status of an Instance whose containers are being stopped."""
    restarts = before.restarts if before is not None else 0
    return InstanceStatus(phase="Terminating", restarts=restarts, observed_s=int(now_s))


def runtime_unavailable(before: InstanceStatus | None, now_s: float) -> InstanceStatus:
    """Returns the status while the runtime does not answer: containers go on, so phase and readiness stay as they were."""
    phase: Phase = before.phase if before is not None else "Pending"
    return InstanceStatus(
        phase=phase,
        reason=RUNTIME_UNAVAILABLE,
        message=PLAIN_WORDS[RUNTIME_UNAVAILABLE],
        restarts=before.restarts if before is not None else 0,
        exit_code=before.exit_code if before is not None else 0,
        ready=before.ready if before is not None else False,
        started_s=before.started_s if before is not None else 0,
        observed_s=int(now_s),
    )


def waiting_for_coordinator(before: InstanceStatus | None, now_s: float) -> InstanceStatus:
    """Returns the status of an Instance that does not run, because nothing is started on old knowledge."""
    return InstanceStatus(
        phase="Pending",
        reason=WAITING_FOR_COORDINATOR,
        message=PLAIN_WORDS[WAITING_FOR_COORDINATOR],
        restarts=before.restarts if before is not None else 0,
        observed_s=int(now_s),
    )


def waiting_for_claim(now_s: float) -> InstanceStatus:
    """Returns the status of an Instance that does not run, because another node may have its data."""
    return InstanceStatus(
        phase="Creating", reason=WAITING_FOR_CLAIM, message=PLAIN_WORDS[WAITING_FOR_CLAIM], observed_s=int(now_s)
    )


def object_missing(now_s: float) -> InstanceStatus:
    """Returns the status of an Instance whose template names an object that was missing when it was sealed.

    Another template comes once that is there.
    """
    return InstanceStatus(phase="Pending", reason=OBJECT_MISSING, message=PLAIN_WORDS[OBJECT_MISSING], observed_s=int(now_s))


def invalid_template(now_s: float) -> InstanceStatus:
    """Returns the status of an Instance whose template cannot be run."""
    return InstanceStatus(
        phase="Failed",
        reason=INVALID_TEMPLATE,
        message=PLAIN_WORDS[INVALID_TEMPLATE],
        observed_s=int(now_s),
    )


def evicted(message: str, now_s: float) -> InstanceStatus:
    """Returns the status of an Instance that was ended for the disk's sake, and is not started again."""
    return InstanceStatus(phase="Failed", reason=EVICTED, message=message[:REASON_MAX_CHARS], observed_s=int(now_s))


def in_full(status: InstanceStatus, said: str) -> str:
    """Returns the status message with what the runtime ``said``, cut to its end, where the cause is."""
    if not said:
        return status.message
    room = max(0, REASON_MAX_CHARS - len(status.message) - len(": "))
    while len(said) > room and ": " in said:
        said = said.partition(": ")[2]
    return f"{status.message}: {said[:room]}"


def same(one: InstanceStatus | None, other: InstanceStatus) -> bool:
    """True if two statuses differ at most in when they were observed."""
    return one is not None and msgspec.structs.replace(one, observed_s=0) == msgspec.structs.replace(other, observed_s=0)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Sight:
    """All that is known of one container."""

    plan: InstancePlan
    planned: Planned
    container: Container | None
    history: History
    health: ContainerHealth
    trouble: Trouble | None

    @property
    def name(self) -> str:
        return f"{'sidecar ' if self.planned.sidecar else 'init ' if self.planned.init else ''}container {self.planned.name}"

    @property
    def running(self) -> bool:
        return self.container is not None and self.container.state is ContainerState.RUNNING

    @property
    def over(self) -> bool:
        return final(self.plan, self.planned, self.container, self.history, self.health)

    @property
    def end(self) -> str:
        """How its last run ended, as a sentence without its point."""
        code = self.container.exit_code if self.container is not None else None
        if self.health.failed is not None:
            return f"{self.name} was stopped because its {self.health.failed.words} failed"
        return f"{self.name} ended with exit code {code}" if code is not None else f"{self.name} ended"

    @property
    def cause_of_end(self) -> str:
        """Returns what the readers of its logs learn beyond :attr:`end`."""
        is_killed = self.health.failed is None and self.history.has_ended and self.history.end.reason == OOM_KILLED
        return OUT_OF_MEMORY if is_killed else ""


def _late(sights: list[_Sight]) -> _Summary:
    """Its time is over: it has failed once nothing of it runs."""
    allowed = f"its deadline is {sights[0].plan.deadline_s} s (activeDeadlineSeconds)"
    if any(sight.running for sight in sights):
        return _Summary("Running", DEADLINE_EXCEEDED, f"{allowed}, and is being stopped")
    return _Summary("Failed", DEADLINE_EXCEEDED, f"{allowed}, and had not ended by then")


def _summary(sights: list[_Sight], ever_started: bool, pulling: Collection[str], now_s: float) -> _Summary:
    waiting = [_waiting(sight, pulling, now_s) for sight in sights if not sight.over and not sight.running]
    if begins := [sight for sight in sights if sight.running and not sight.health.begun and sight.health.failed is None]:
        return _Summary("Creating", NOT_STARTED, f"{begins[0].name} runs; its postStart has not ended yet")
    if waiting:
        return _Summary("Creating" if ever_started or waiting[0][0] in (CONTAINER_ERROR, EVICTED) else "Pending", *waiting[0])
    if not all(sight.over for sight in sights):
        return _running(sights)
    for sight in sights:
        if sight.container is None or sight.container.exit_code is None:
            return _Summary("Failed", LOST, f"{sight.name} is gone and restartPolicy is {policy_of(sight.plan, sight.planned)}")
        if sight.health.failed is None and sight.container.exit_code == 0:
            continue
        if verdict_on(sight.plan, sight.planned, sight.container) is Says.FAIL:
            return _Summary(
                "Failed", POD_FAILURE_POLICY, f"{sight.end}, which its podFailurePolicy treats as final", sight.cause_of_end
            )
        if sight.plan.restarts_max is not None:
            return _Summary(
                "Failed",
                BACKOFF_LIMIT_EXCEEDED,
                f"{sight.end}, and has reached its limit of restarts (backoffLimit)",
                sight.cause_of_end,
            )
        return _Summary(
            "Failed", ERROR, f"{sight.end} and restartPolicy is {policy_of(sight.plan, sight.planned)}", sight.cause_of_end
        )
    return _Summary("Succeeded", COMPLETED, "")


def _running(sights: list[_Sight]) -> _Summary:
    """Every container that should run does."""
    running = [sight for sight in sights if sight.running]
    phase: Phase = "Creating" if all(sight.planned.init for sight in running) else "Running"
    for sight in running:
        if sight.planned.init and not sight.planned.sidecar:
            return _Summary("Creating", INITIALIZING, f"{sight.name} runs; the others wait for it")
    for sight in running:
        if sight.health.failed is not None:
            return _Summary(phase, UNHEALTHY, f"{sight.name} is being stopped: its {sight.health.failed.words} failed")
        if not sight.health.started:
            return _Summary(phase, NOT_STARTED, f"{sight.name} runs; its startup probe has not succeeded yet")
        if not sight.health.ready:
            return _Summary("Running", NOT_READY, f"{sight.name} runs; its readiness probe does not succeed")
    return _Summary("Running", "", "")


def _waiting(sight: _Sight, pulling: Collection[str], now_s: float) -> tuple[str, str, str]:
    """Returns the reason, the message and the cause for which a container that should run does not."""
    container, history, image = sight.container, sight.history, sight.planned.spec.image
    if sight.trouble is not None:
        return sight.trouble.reason, sight.trouble.message, sight.trouble.said
    if image in pulling:
        return PULLING, f"image {image} is being fetched", ""
    if history.started and (container is None or container.state is not ContainerState.CREATED):
        ended_s = container.finished_s if container is not None else 0.0
        if due_s(history, ended_s=ended_s, now_s=now_s) > now_s:
            return CRASH_LOOP, f"{sight.end}; each restart waits longer", sight.cause_of_end
        return RESTARTING, f"{sight.end} and is being restarted", sight.cause_of_end
    return CONTAINER_CREATING, f"{sight.name} is being created", ""
