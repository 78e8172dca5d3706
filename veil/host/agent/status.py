"""Derives an Instance's status: phase, stable reason, and a message without figures. Pure.

Running means that every container runs; a separate field says whether the Instance is ready. An Instance whose container waits
for its next try is Creating (Pending until something of it has run), so that a phase alone never looks better than it is.
"""

from collections.abc import Collection
from dataclasses import dataclass
from functools import partial
from typing import Literal, NamedTuple

import msgspec

from veil.host.agent.backoff import History, Trouble, due_s
from veil.host.agent.decisions import Observation, final, has_ended, is_late, next_containers, policy_of, verdict_on
from veil.host.agent.plan.probes import ContainerHealth
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.host.runtime.ports import Container, ContainerState
from veil.model.manifest.job_policies import FailureAction
from veil.model.wire.peers.containers import OOM_KILLED
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus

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

    ``pulling`` has the images that are being fetched. ``refused`` is the message about refused connections, which a running
    Instance shows if it has no other.
    """
    histories = seen.histories
    healths = seen.healths
    began_s = seen.began_s
    now_s = seen.now_s
    by_id = {container.id: container for container in actual}
    all_facts = [
        _ContainerFacts(
            plan=plan,
            planned=planned,
            container=by_id.get(planned.spec.id),
            history=histories.get(planned.name, History()),
            health=healths.get(planned.name, ContainerHealth()),
            trouble=seen.troubles.get(planned.name),
        )
        for planned in plan.everything
    ]
    current_names = {planned.name for planned in next_containers(plan, by_id, histories, healths)}
    ended = has_ended(plan, by_id, histories, healths)
    current = [facts for facts in all_facts if facts.planned.name in current_names and not (ended and facts.planned.sidecar)]
    running_sidecars = [facts for facts in all_facts if ended and facts.planned.sidecar and facts.running]
    late = is_late(plan, by_id, histories, healths, began_s=began_s, now_s=now_s)
    phase, reason, message, cause = (
        _late(all_facts) if late else _summary(current, any(facts.history.started for facts in all_facts), pulling, now_s)
    )
    if running_sidecars and not late:
        phase = "Running"
        reason = ""
        message = f"{running_sidecars[-1].name} is being stopped: the others have ended"
        cause = ""
    codes = [facts.container.exit_code for facts in current if facts.container is not None]
    status = InstanceStatus(
        phase=phase,
        reason=reason,
        message=(message or (refused if phase == "Running" else ""))[:REASON_MAX_CHARS],
        restarts=sum(max(0, facts.history.count) for facts in all_facts),
        exit_code=next((code for code in codes if code), 0),
        ready=phase == "Running" and not late and all(facts.running and facts.health.ready for facts in current),
        started_s=int(max((facts.container.started_s for facts in current if facts.container and facts.running), default=0)),
        observed_s=int(now_s),
    )
    return ExplainedStatus(status, cause)


def ending_status(plan: InstancePlan, actual: Collection[Container], seen: Observation, *, is_fenced: bool) -> InstanceStatus:
    """Returns the status of a Pod with ``once`` that is stopped for good. As in Kubernetes, the exit codes decide its phase."""
    mains = [seen.histories[planned.name] for planned in plan.containers]
    codes = [history.end.exit_code if history.has_ended else None for history in mains]
    status = partial(
        InstanceStatus, restarts=sum(max(0, history.count) for history in seen.histories.values()), observed_s=int(seen.now_s)
    )
    if running := [container.started_s for container in actual if container.state is ContainerState.RUNNING]:
        return status(phase="Running" if any(history.started for history in mains) else "Creating", started_s=int(max(running)))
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
    """Returns the status of an Instance that does not run, because the node starts nothing on outdated knowledge."""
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

    The Instance gets a new template once that object exists.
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
    """Returns the status of an Instance that was ended to free disk space, and is not started again."""
    return InstanceStatus(phase="Failed", reason=EVICTED, message=message[:REASON_MAX_CHARS], observed_s=int(now_s))


def in_full(status: InstanceStatus, said: str) -> str:
    """Returns the status message with what the runtime ``said``. If that is too long it keeps the end, where the cause is."""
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
class _ContainerFacts:
    """Holds all that is known of one container."""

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
        """Says how the container's last run ended, as a sentence without its full stop."""
        code = self.container.exit_code if self.container is not None else None
        if self.history.did_not_start:
            return f"{self.name} could not be started"
        if self.health.failed is not None:
            return f"{self.name} was stopped because its {self.health.failed.words} failed"
        return f"{self.name} ended with exit code {code}" if code is not None else f"{self.name} ended"

    @property
    def cause_of_end(self) -> str:
        """Returns what the readers of its logs learn beyond :attr:`end`."""
        if self.history.did_not_start:
            return self.trouble.said if self.trouble is not None else ""
        is_killed = self.health.failed is None and self.history.has_ended and self.history.end.reason == OOM_KILLED
        return OUT_OF_MEMORY if is_killed else ""


def _late(all_facts: list[_ContainerFacts]) -> _Summary:
    """Returns the summary of an Instance whose deadline has passed. It has failed once none of its containers runs."""
    deadline = f"its deadline is {all_facts[0].plan.deadline_s} s (activeDeadlineSeconds)"
    if any(facts.running for facts in all_facts):
        return _Summary("Running", DEADLINE_EXCEEDED, f"{deadline}, and is being stopped")
    return _Summary("Failed", DEADLINE_EXCEEDED, f"{deadline}, and had not ended by then")


def _summary(all_facts: list[_ContainerFacts], ever_started: bool, pulling: Collection[str], now_s: float) -> _Summary:
    waiting = [_waiting(facts, pulling, now_s) for facts in all_facts if not facts.over and not facts.running]
    if starting := [facts for facts in all_facts if facts.running and not facts.health.begun and facts.health.failed is None]:
        return _Summary("Creating", NOT_STARTED, f"{starting[0].name} runs; its postStart has not ended yet")
    if waiting:
        return _Summary("Creating" if ever_started or waiting[0][0] in (CONTAINER_ERROR, EVICTED) else "Pending", *waiting[0])
    if not all(facts.over for facts in all_facts):
        return _running(all_facts)
    for facts in all_facts:
        if facts.container is None or facts.container.exit_code is None:
            return _Summary("Failed", LOST, f"{facts.name} is gone and restartPolicy is {policy_of(facts.plan, facts.planned)}")
        if facts.health.failed is None and facts.container.exit_code == 0:
            continue
        if verdict_on(facts.plan, facts.planned, facts.container) is FailureAction.FAIL:
            return _Summary(
                "Failed", POD_FAILURE_POLICY, f"{facts.end}, which its podFailurePolicy treats as final", facts.cause_of_end
            )
        if facts.plan.restarts_max is not None:
            return _Summary(
                "Failed",
                BACKOFF_LIMIT_EXCEEDED,
                f"{facts.end}, and has reached its limit of restarts (backoffLimit)",
                facts.cause_of_end,
            )
        return _Summary(
            "Failed", ERROR, f"{facts.end} and restartPolicy is {policy_of(facts.plan, facts.planned)}", facts.cause_of_end
        )
    return _Summary("Succeeded", COMPLETED, "")


def _running(all_facts: list[_ContainerFacts]) -> _Summary:
    """Returns the summary of an Instance in which every container runs that should."""
    running = [facts for facts in all_facts if facts.running]
    phase: Phase = "Creating" if all(facts.planned.init for facts in running) else "Running"
    for facts in running:
        if facts.planned.init and not facts.planned.sidecar:
            return _Summary("Creating", INITIALIZING, f"{facts.name} runs; the others wait for it")
    for facts in running:
        if facts.health.failed is not None:
            return _Summary(phase, UNHEALTHY, f"{facts.name} is being stopped: its {facts.health.failed.words} failed")
        if not facts.health.started:
            return _Summary(phase, NOT_STARTED, f"{facts.name} runs; its startup probe has not succeeded yet")
        if not facts.health.ready:
            return _Summary("Running", NOT_READY, f"{facts.name} runs; its readiness probe does not succeed")
    return _Summary("Running", "", "")


def _waiting(facts: _ContainerFacts, pulling: Collection[str], now_s: float) -> tuple[str, str, str]:
    """Returns the reason, the message and the cause for which a container that should run does not."""
    container = facts.container
    history = facts.history
    image = facts.planned.spec.image
    if facts.trouble is not None:
        return facts.trouble.reason, facts.trouble.message, facts.trouble.said
    if image in pulling:
        return PULLING, f"image {image} is being fetched", ""
    if history.started and (container is None or container.state is not ContainerState.CREATED):
        ended_s = container.finished_s if container is not None else 0.0
        if due_s(history, ended_s=ended_s, now_s=now_s) > now_s:
            return CRASH_LOOP, f"{facts.end}; each restart waits longer", facts.cause_of_end
        return RESTARTING, f"{facts.end} and is being restarted", facts.cause_of_end
    return CONTAINER_CREATING, f"{facts.name} is being created", ""


def saving_results(final_status: InstanceStatus) -> InstanceStatus:
    """Returns the status of an Instance that ends, until its site has a copy of its results."""
    message = "its node has yet to save its results for the site's review"
    return msgspec.structs.replace(final_status, phase="Running", reason="", message=message, exit_code=0, ready=False)


def unreadable_run(now_s: float) -> InstanceStatus:
    """Returns the status of an Instance with a dataset while its node cannot read the file about its run."""
    message = "its node cannot read its file about this run on a dataset: ask the site's operator, or delete the workload"
    return msgspec.structs.replace(runtime_unavailable(None, now_s), reason="", message=message)
