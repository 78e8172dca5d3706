"""Derives an Instance's status from its pod, worded as a node on a single machine would word it. Pure.

The pod's containers are described as a runtime would describe them, and :mod:`veil.host.agent.status` does the rest. So a status
has no word of Kubernetes', and does not tell a cluster from a machine. Containers that the template does not name are left out.
"""

from dataclasses import replace
from typing import NamedTuple

from msgspec import structs

from veil.errors import ContainerFailed, ImageUnavailable
from veil.features.kubernetes_member.instances.records import PodRecord
from veil.features.kubernetes_member.instances.views import ContainerView, InstanceView, PodView
from veil.host.agent import status as plain
from veil.host.agent.backoff import BACKOFF_FIRST_S, History, Trouble
from veil.host.agent.decisions import Observation
from veil.host.agent.plan.probes import ContainerHealth
from veil.host.agent.plan.spec import InstancePlan, Planned, RestartPolicy
from veil.host.runtime.images.reference import check_registry, parse_reference
from veil.host.runtime.ports import Container, ContainerState
from veil.model.manifest.job_policies import FailureAction, verdict
from veil.model.manifest.kubernetes.pods import POD_RULES
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus

OVER_LIMIT = "it used more than its ephemeral-storage, or than the sizeLimit of a volume"

NO_FULL_NAME = "on this node the pod does not know its full name: its subdomain and setHostnameAsFQDN have no effect inside"
"""The notice for a pod with a subdomain. A kubelet would put the cluster's own namespace and domain into its full name."""

_NO_START = {"CreateContainerConfigError", "CreateContainerError", "RunContainerError", "StartError", "ContainerCannotRun"}
_ON_ITS_WAY = {plain.CONTAINER_CREATING, plain.INITIALIZING, plain.NOT_STARTED}

_CACHE_IS_LATE = "failed to sync secret cache"
"""A busy kubelet says this if it has not read a Secret within a second, and tries again (pkg/kubelet/util/manager)."""

_IMAGE_CAUSES = {
    "its registry has no such image": ("not found", "manifest unknown", "no match for platform"),
    "its registry refuses the login": ("unauthorized", "access denied", "authorization failed", "403 forbidden"),
}
_START_CAUSES = {
    "its command is not in the image": ("executable file not found", "executable file `"),
    "it has no command": ("no command specified",),
    "it would run as root, and has runAsNonRoot": ("runasnonroot",),
    "a file or directory that it needs is missing": ("no such file or directory",),
    "permission denied": ("permission denied",),
}
"""Maps Veil's own messages to the phrases in Kubernetes' that they replace. Those name machines' paths, proxies and addresses."""


class PodReport(NamedTuple):
    """Holds a status, and what else the readers of the Instance's logs may know of its cause."""

    status: InstanceStatus
    said: str = ""


def updated_record(record: PodRecord, plan: InstancePlan, view: InstanceView) -> PodRecord:
    """Returns the record, updated from the present state of the Instance's pod."""
    if (pod := view.current(record.pod)) is None:
        return record
    if record.pod and pod.uid != record.pod:
        if not pod.is_live and pod.created_s < record.pod_created_s:  # the last one was collected, and an older one is left
            return record
        restarts = record.restarts + record.pod_has_begun
        record = PodRecord(earlier_pods=record.earlier_pods + 1, earlier_restarts=restarts, was_running=record.was_running)
    own_containers = {
        planned.name: container_view
        for planned in plan.everything
        if (container_view := pod.containers.get(planned.name)) is not None
    }
    ends = [
        (planned.name, own_containers[planned.name].exit_code)
        for planned in plan.everything
        if planned.name in own_containers and not planned.sidecar
    ]
    name, code = next(((name, code) for name, code in ends if code and not pod.is_leaving), ("", 0))
    return structs.replace(
        record,
        pod=pod.uid,
        pod_created_s=pod.created_s,
        pod_has_begun=record.pod_has_begun or any(container.has_run for container in own_containers.values()),
        pod_restarts=max(record.pod_restarts, sum(container.restarts for container in own_containers.values())),
        failed_container=name or record.failed_container,
        exit_code=code or record.exit_code,
    )


def final_report(plan: InstancePlan, view: InstanceView, record: PodRecord, now_s: float) -> PodReport | None:
    """Returns how work has ended for good; None while it goes on, and for a server.

    Work whose Job has vanished may have been done, so it counts as lost.
    """
    job = view.controller
    pod = view.current(record.pod)
    if plan.policy is RestartPolicy.ALWAYS or any(any_pod.is_awaited(now_s) for any_pod in view.pods):
        return None
    if (job is not None and job.has_succeeded) or (pod is not None and pod.phase == "Succeeded" and not pod.is_leaving):
        report = PodReport(InstanceStatus(phase="Succeeded", reason=plain.COMPLETED, observed_s=int(now_s)))
    elif job is not None and job.failure == plain.DEADLINE_EXCEEDED:
        report = PodReport(_late(plan, [], now_s))
    elif job is not None and job.failure:
        report = _failure(plan, pod, record, now_s)
    elif job is None and record.pod:
        report = _failure(plan, None, PodRecord(), now_s)
    else:
        return None
    return _with_restarts(report, view, record)


def present_report(
    plan: InstancePlan, view: InstanceView, record: PodRecord, now_s: float, *, is_given_up: bool = False, notice: str = ""
) -> PodReport:
    """Returns the status of an Instance that is to run. ``notice``: what to say of its connections while all else is well.

    An Instance whose pod Kubernetes replaces stays Running and is not ready, until the new pod runs, fails, or is given up.
    """
    pod = view.current(record.pod)
    evicted = view.last_finished()
    if pod is not None and (pod.is_leaving or pod.is_evicted or (is_given_up and pod.silent_since_s is not None)):
        pod = None
    has_subdomain = (plan.template.get(POD_RULES) or {}).get("subdomain")
    report = _pod_report(plan, pod, now_s, notice or (NO_FULL_NAME if has_subdomain else ""))
    status = report.status
    if view.controller is not None and view.controller.failure == plain.DEADLINE_EXCEEDED:
        first = Container(id=plan.containers[0].spec.id, state=ContainerState.RUNNING)
        report = PodReport(_late(plan, [first], now_s))
    elif evicted is not None and evicted.is_over_limit and status.reason == plain.CONTAINER_CREATING:
        report = PodReport(structs.replace(status, phase="Creating", reason=plain.EVICTED, message=OVER_LIMIT))
    elif status.phase in ("Succeeded", "Failed"):  # only the Job says that the work is over
        report = PodReport(InstanceStatus(phase="Running", observed_s=int(now_s)))
    elif record.was_running and not is_given_up and status.phase != "Running" and status.reason in _ON_ITS_WAY:
        message = f"container {plan.containers[0].name} is not ready"
        report = PodReport(InstanceStatus(phase="Running", reason=plain.NOT_READY, message=message, observed_s=int(now_s)))
    return _with_restarts(report, view, record)


def waiting_report(reason: str, message: str, record: PodRecord, now_s: float) -> PodReport:
    """Returns the status of an Instance for which the node makes no pod now."""
    status = InstanceStatus(
        phase="Creating" if record.pod_has_begun or record.restarts or reason == plain.CONTAINER_ERROR else "Pending",
        reason=reason,
        message=(message or plain.PLAIN_WORDS.get(reason, ""))[:REASON_MAX_CHARS],
        restarts=record.restarts,
        observed_s=int(now_s),
    )
    return PodReport(status)


def _with_restarts(report: PodReport, view: InstanceView, record: PodRecord) -> PodReport:
    """Adds the number of restarts to a report. A Job's own count includes the tries that failed while the node was away."""
    restarts = max(record.restarts, view.controller.failed_pods - 1 if view.controller is not None else 0)
    phase = "Creating" if report.status.phase == "Pending" and (record.pod_has_begun or restarts) else report.status.phase
    return report._replace(status=structs.replace(report.status, phase=phase, restarts=restarts))


def _pod_report(plan: InstancePlan, pod: PodView | None, now_s: float, notice: str) -> PodReport:
    actual = []
    histories = {}
    troubles = {}
    healths = {}
    for planned in plan.everything:
        if pod is None or (container := pod.containers.get(planned.name)) is None:
            continue
        if planned.sidecar and pod.is_finished and container.has_run:  # it ended with the others, and is not why they did
            container = ContainerView(running=True, started=True)
        if (trouble := _trouble(planned, container)) is not None:
            troubles[planned.name] = trouble
        if container.has_run:
            actual.append(_as_container(planned, container, now_s))
            pause_s = BACKOFF_FIRST_S if container.restarts or pod.is_finished else 0.0
            histories[planned.name] = History(last_s=now_s, backoff_s=pause_s)
        if container.running:
            healths[planned.name] = ContainerHealth(
                started=container.started, ready=container.ready and pod.silent_since_s is None
            )
    observation = Observation(now_s=now_s, histories=histories, troubles=troubles, healths=healths)
    status, cause = plain.instance_status(plan, actual, observation, pulling=(), refused=notice)
    return PodReport(status, cause or _memory_message(pod, status))


def _as_container(planned: Planned, container: ContainerView, now_s: float) -> Container:
    if container.running:
        return Container(id=planned.spec.id, state=ContainerState.RUNNING, started_s=container.started_s)
    return Container(id=planned.spec.id, state=ContainerState.EXITED, exit_code=container.exit_code, finished_s=now_s)


def _trouble(planned: Planned, container: ContainerView) -> Trouble | None:
    if container.lacks_image:
        return Trouble(reason=plain.IMAGE_PULL, message=_image_message(planned.spec.image, container), attempts=1, until_s=0.0)
    if container.reason in _NO_START and _CACHE_IS_LATE not in container.message:
        cause = _cause(_START_CAUSES, container)
        return Trouble(reason=plain.CONTAINER_ERROR, message=cannot_run(planned), attempts=1, until_s=0.0, said=cause)
    return None


def cannot_run(planned: Planned) -> str:
    """Returns a machine's message for a container that its runtime refuses."""
    return f"container {planned.name} cannot be run: {ContainerFailed.__name__}"


def _image_message(image: str, container: ContainerView) -> str:
    try:
        check_registry(reference := parse_reference(image))
    except ImageUnavailable as error:
        return error.message
    return f"image {reference}: {_cause(_IMAGE_CAUSES, container) or 'it cannot be fetched'}"


def _cause(causes: dict[str, tuple[str, ...]], container: ContainerView) -> str:
    return next((cause for cause, signs in causes.items() if any(sign in container.message.lower() for sign in signs)), "")


def _memory_message(pod: PodView | None, status: InstanceStatus) -> str:
    killed = pod is not None and any(container.out_of_memory and not container.running for container in pod.containers.values())
    return plain.OUT_OF_MEMORY if killed and status.exit_code else ""


def _late(plan: InstancePlan, actual: list[Container], now_s: float) -> InstanceStatus:
    observation = Observation(now_s=now_s, began_s=now_s - plan.deadline_s - 1)
    return plain.instance_status(replace(plan, deadline_s=max(1, plan.deadline_s)), actual, observation, pulling=()).status


def _failure(plan: InstancePlan, pod: PodView | None, record: PodRecord, now_s: float) -> PodReport:
    """Returns a machine's status for the container that failed, or for one that is gone, when no try is left."""
    if pod is not None and pod.is_evicted:
        return PodReport(plain.evicted(OVER_LIMIT if pod.is_over_limit else "its node has ended it", now_s))
    failed = next((candidate for candidate in plan.everything if candidate.name == record.failed_container), None)
    planned = failed or plan.containers[0]
    ended = [Container(id=planned.spec.id, state=ContainerState.EXITED, exit_code=record.exit_code)] if failed else []
    limit = plan.restarts_max if plan.policy is RestartPolicy.NEVER else plan.restarts_max or 0
    rules = (
        plan.failure_rules if failed and verdict(plan.failure_rules, planned.name, record.exit_code) is FailureAction.FAIL else ()
    )
    alone = replace(plan, containers=(planned,), inits=(), restarts_max=limit, failure_rules=rules)
    observation = Observation(now_s=now_s, histories={planned.name: History(count=limit or 0, last_s=now_s)})
    status = plain.instance_status(alone, ended, observation, pulling=()).status
    container = pod.containers.get(planned.name) if pod is not None else None
    trouble = _trouble(planned, container) if container is not None else None
    return PodReport(status, trouble.said if trouble is not None else _memory_message(pod, status))
