"""Says how containers have ended. The journal keeps that, because a runtime forgets it at a restart and at a reboot."""

from collections.abc import Collection
from dataclasses import replace
from ipaddress import IPv4Address

from msgspec import structs

from veil.host.agent.backoff import START_ERROR, History, Trouble
from veil.host.agent.decisions import Observation, final, is_running
from veil.host.agent.logs import last_words
from veil.host.agent.logs.files import previous_of
from veil.host.agent.plan.probes import ContainerHealth
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.host.agent.status import COMPLETED, ERROR
from veil.host.runtime.ports import Container, ContainerState
from veil.model.store.journal.restarts import NO_END, RunEnd
from veil.model.wire.peers.containers import (
    LAST_WORDS_MAX_BYTES,
    OOM_KILLED,
    REPLICA_LAST_WORDS_MAX_BYTES,
    ContainerEnd,
    ContainerReport,
)

UNSEEN = "Unknown"
UNSEEN_CODE = 255
"""Kubernetes shows this reason and this exit code for an end that no process saw."""


def last_end(container: Container, history: History) -> RunEnd:
    """Returns the end to remember, given the runtime's latest description of a container."""
    if is_running(container):
        return NO_END if history.interrupted else history.end  # a shutdown was cut short
    if (
        container.state is ContainerState.CREATED
        or history.interrupted
        or not history.started
        or _was_refused(container, history)
    ):
        return history.end
    if container.exit_code is None:
        return history.end if history.has_ended else RunEnd(UNSEEN, UNSEEN_CODE, history.last_s)
    reason = OOM_KILLED if container.out_of_memory else ERROR if container.exit_code else COMPLETED
    if history.has_ended and history.end.reason == OOM_KILLED:  # its cgroup, which says so, may be gone by now
        reason = OOM_KILLED
    return RunEnd(reason, container.exit_code, history.last_s, container.finished_s)


def _was_refused(container: Container, history: History) -> bool:
    """True if the container's last start has failed. The runtime then describes it as it was before."""
    return history.did_not_start and not is_running(container) and container.finished_s <= history.end.finished_s


def as_remembered(plan: InstancePlan, planned: Planned, container: Container, history: History) -> Container:
    """Returns the container with its exit code, if its start has failed, or if the runtime forgot how it ended for good."""
    end = history.end
    if _was_refused(container, history):
        return replace(container, state=ContainerState.EXITED, exit_code=end.exit_code, started_s=0.0, finished_s=end.finished_s)
    is_cut_short = history.interrupted and container.state is ContainerState.EXITED  # its answer to SIGTERM is no result
    if not (container.state is ContainerState.UNKNOWN or is_cut_short) or not history.has_ended or end.reason == UNSEEN:
        return container
    ended = replace(container, state=ContainerState.EXITED, exit_code=end.exit_code, finished_s=end.finished_s)
    return ended if final(plan, planned, ended, history, ContainerHealth()) else container


def as_completed(plan: InstancePlan, planned: Planned, history: History) -> Container | None:
    """Returns a container that had done its work before `veil node reset` removed it, so that it does not run again."""
    if history.end.reason != COMPLETED or not history.has_ended:
        return None
    gone = Container(id=planned.spec.id, state=ContainerState.UNKNOWN, started_s=history.last_s, labels=planned.spec.labels)
    remembered = as_remembered(plan, planned, gone, history)
    return remembered if remembered.state is ContainerState.EXITED else None


def container_reports(
    plan: InstancePlan, actual: Collection[Container], seen: Observation, address: str = ""
) -> tuple[ContainerReport, ...]:
    """Returns what the readers of an Instance's logs learn of each container."""
    by_id = {container.id: container for container in actual}

    def report(planned: Planned) -> ContainerReport:
        container = by_id.get(planned.spec.id)
        history = seen.histories[planned.name]
        health = seen.healths.get(planned.name, ContainerHealth())
        trouble = seen.troubles.get(planned.name)
        return ContainerReport(
            name=planned.name,
            restarts=max(0, history.count),
            started_s=int(container.started_s) if container is not None and is_running(container) else 0,
            is_over=final(plan, planned, container, history, health),
            last_end=reported_end(history.end, _last_words(plan, planned, history, trouble)) if history.end.reason else None,
            has_started=health.started,
            is_ready=health.ready,
            address=int(IPv4Address(address or 0)),
        )

    return tuple(map(report, plan.everything))


def without_last_words(report: ContainerReport) -> ContainerReport:
    """Returns the report without the text that the container has left."""
    return structs.replace(report, last_end=report.last_end and structs.replace(report.last_end, last_words=b""))


def _last_words(plan: InstancePlan, planned: Planned, history: History, trouble: Trouble | None) -> bytes:
    if (path := planned.spec.last_words) is None:
        return b""
    share = min(LAST_WORDS_MAX_BYTES, REPLICA_LAST_WORDS_MAX_BYTES // len(plan.everything))
    if history.end.reason == START_ERROR:
        return trouble.said.encode()[-share:] if trouble is not None else b""
    own, *logs = (file if history.has_ended else previous_of(file) for file in (path, planned.spec.stdout, planned.spec.stderr))
    quotes = planned.quotes_log and history.end.exit_code != 0
    return last_words.read(own, share) or (last_words.quoted(logs)[-share:] if quotes else b"")


def reported_end(end: RunEnd, words: bytes) -> ContainerEnd:
    return ContainerEnd(
        reason=end.reason, exit_code=end.exit_code, started_s=int(end.started_s), finished_s=int(end.finished_s), last_words=words
    )
