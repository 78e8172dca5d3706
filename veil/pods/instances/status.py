"""Derives an Instance's status from its pod, in the words of a machine. Pure.

The pod's containers are described as a runtime would describe them, and :mod:`veil.agent.status` does the rest. So a status has
no word of Kubernetes', and does not tell a cluster from a machine. Containers that the template does not name are left out.
"""

from dataclasses import replace
from typing import NamedTuple

from msgspec import structs

from veil.agent import status as plain
from veil.agent.backoff import BACKOFF_FIRST_S, History, Trouble
from veil.agent.decisions import Observation
from veil.agent.plan.probes import ContainerHealth
from veil.agent.plan.spec import InstancePlan, Planned, RestartPolicy
from veil.errors import ContainerFailed, ImageUnavailable
from veil.manifest.job_policies import Says, verdict
from veil.manifest.kubernetes.pods import POD_RULES
from veil.pods.instances.records import PodRecord
from veil.pods.instances.views import ContainerView, InstanceView, PodView
from veil.runtime.images.reference import check_registry, parse_reference
from veil.runtime.ports import Container, ContainerState
from veil.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus

OVER_LIMIT = "it used more than its ephemeral-storage, or than the sizeLimit of a volume"

NO_FULL_NAME = "on this node the pod does not know its full name: its subdomain and setHostnameAsFQDN have no effect inside"
"""A kubelet would put the cluster's own namespace and domain into that name."""

_NO_START = {"CreateContainerConfigError", "CreateContainerError", "RunContainerError", "StartError", "ContainerCannotRun"}
_ON_ITS_WAY = {plain.CONTAINER_CREATING, plain.INITIALIZING, plain.NOT_STARTED}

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
"""Own words for what Kubernetes' messages contain. Those name machines' paths, proxies and addresses."""


class PodReport(NamedTuple):
    """Holds a status, and what else the readers of the Instance's logs may know of its cause."""

    status: InstanceStatus
    said: str = ""


def noted(record: PodRecord, plan: InstancePlan, view: InstanceView) -> PodRecord:
    """Returns the record with what the Instance's pod says now."""
    if (pod := view.current(record.pod)) is None:
        return record
    if record.pod and pod.uid != record.pod:
        if not pod.is_live and pod.created_s < record.pod_created_s:  # the last one was collected, and an older one is left
            return record
        restarts = record.restarts + record.pod_has_begun
        record = PodRecord(earlier_pods=record.earlier_pods + 1, earlier_restarts=restarts, was_running=record.was_running)
    own = {one.name: found for one in plan.everything if (found := pod.containers.get(one.name)) is not None}
    ends = [(one.name, own[one.name].exit_code) for one in plan.everything if one.name in own and not one.sidecar]
    name, code = next(((name, code) for name, code in ends if code and not pod.is_leaving), ("", 0))
    return structs.replace(
        record,
        pod=pod.uid,
        pod_created_s=pod.created_s,
        pod_has_begun=record.pod_has_begun or any(one.has_run for one in own.values()),
        pod_restarts=max(record.pod_restarts, sum(one.restarts for one in own.values())),
        failed_container=name or record.failed_container,
        exit_code=code or record.exit_code,
    )


def final_report(plan: InstancePlan, view: InstanceView, record: PodRecord, now_s: float) -> PodReport | None:
    """Returns how work has ended for good; None while it goes on, and for a server.

    Work whose Job has vanished may have been done, so it counts as lost.
    """
    job, pod = view.controller, view.current(record.pod)
    if plan.policy is RestartPolicy.ALWAYS or any(one.is_awaited(now_s) for one in view.pods):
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
    pod, evicted = view.current(record.pod), view.last_finished()
    if pod is not None and (pod.is_leaving or pod.is_evicted or (is_given_up and pod.silent_since_s is not None)):
        pod = None
    has_subdomain = (plan.template.get(POD_RULES) or {}).get("subdomain")
    report = _of_pod(plan, pod, now_s, notice or (NO_FULL_NAME if has_subdomain else ""))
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
    """A Job also counts the tries that failed while the node was away."""
    restarts = max(record.restarts, view.controller.failed_pods - 1 if view.controller is not None else 0)
    phase = "Creating" if report.status.phase == "Pending" and (record.pod_has_begun or restarts) else report.status.phase
    return report._replace(status=structs.replace(report.status, phase=phase, restarts=restarts))


def _of_pod(plan: InstancePlan, pod: PodView | None, now_s: float, notice: str) -> PodReport:
    actual, histories, troubles, healths = [], {}, {}, {}
    for planned in plan.everything:
        if pod is None or (found := pod.containers.get(planned.name)) is None:
            continue
        if planned.sidecar and pod.is_finished and found.has_run:  # it ended with the others, and is not why they did
            found = ContainerView(running=True, started=True)
        if (trouble := _trouble(planned, found)) is not None:
            troubles[planned.name] = trouble
        if found.has_run:
            actual.append(_as_container(planned, found, now_s))
            pause_s = BACKOFF_FIRST_S if found.restarts or pod.is_finished else 0.0
            histories[planned.name] = History(last_s=now_s, backoff_s=pause_s)
        if found.running:
            healths[planned.name] = ContainerHealth(started=found.started, ready=found.ready and pod.silent_since_s is None)
    seen = Observation(now_s=now_s, histories=histories, troubles=troubles, healths=healths)
    status, cause = plain.instance_status(plan, actual, seen, pulling=(), refused=notice)
    return PodReport(status, cause or _memory_words(pod, status))


def _as_container(planned: Planned, found: ContainerView, now_s: float) -> Container:
    if found.running:
        return Container(id=planned.spec.id, state=ContainerState.RUNNING, started_s=found.started_s)
    return Container(id=planned.spec.id, state=ContainerState.EXITED, exit_code=found.exit_code, finished_s=now_s)


def _trouble(planned: Planned, found: ContainerView) -> Trouble | None:
    if found.lacks_image:
        return Trouble(reason=plain.IMAGE_PULL, message=_image_words(planned.spec.image, found), attempts=1, until_s=0.0)
    if found.reason in _NO_START:
        said = _cause(_START_CAUSES, found)
        return Trouble(reason=plain.CONTAINER_ERROR, message=cannot_run(planned), attempts=1, until_s=0.0, said=said)
    return None


def cannot_run(planned: Planned) -> str:
    """Returns a machine's message for a container that its runtime refuses."""
    return f"container {planned.name} cannot be run: {ContainerFailed.__name__}"


def _image_words(image: str, found: ContainerView) -> str:
    try:
        check_registry(reference := parse_reference(image))
    except ImageUnavailable as error:
        return error.message
    return f"image {reference}: {_cause(_IMAGE_CAUSES, found) or 'it cannot be fetched'}"


def _cause(causes: dict[str, tuple[str, ...]], found: ContainerView) -> str:
    return next((words for words, signs in causes.items() if any(sign in found.message.lower() for sign in signs)), "")


def _memory_words(pod: PodView | None, status: InstanceStatus) -> str:
    killed = pod is not None and any(one.out_of_memory and not one.running for one in pod.containers.values())
    return plain.OUT_OF_MEMORY if killed and status.exit_code else ""


def _late(plan: InstancePlan, actual: list[Container], now_s: float) -> InstanceStatus:
    seen = Observation(now_s=now_s, began_s=now_s - plan.deadline_s - 1)
    return plain.instance_status(replace(plan, deadline_s=max(1, plan.deadline_s)), actual, seen, pulling=()).status


def _failure(plan: InstancePlan, pod: PodView | None, record: PodRecord, now_s: float) -> PodReport:
    """Returns a machine's status for the container that failed, or for one that is gone, when no try is left."""
    if pod is not None and pod.is_evicted:
        return PodReport(plain.evicted(OVER_LIMIT if pod.is_over_limit else "its node has ended it", now_s))
    failed = next((one for one in plan.everything if one.name == record.failed_container), None)
    planned = failed or plan.containers[0]
    ended = [Container(id=planned.spec.id, state=ContainerState.EXITED, exit_code=record.exit_code)] if failed else []
    limit = plan.restarts_max if plan.policy is RestartPolicy.NEVER else plan.restarts_max or 0
    rules = plan.failure_rules if failed and verdict(plan.failure_rules, planned.name, record.exit_code) is Says.FAIL else ()
    alone = replace(plan, containers=(planned,), inits=(), restarts_max=limit, failure_rules=rules)
    seen = Observation(now_s=now_s, histories={planned.name: History(count=limit or 0, last_s=now_s)})
    status = plain.instance_status(alone, ended, seen, pulling=()).status
    found = pod.containers.get(planned.name) if pod is not None else None
    trouble = _trouble(planned, found) if found is not None else None
    return PodReport(status, trouble.said if trouble is not None else _memory_words(pod, status))
