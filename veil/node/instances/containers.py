"""Shows an Instance's containers in its status, with the fields that Kubernetes has for them. Pure."""

from ipaddress import IPv4Address

from veil.base.types import Obj, rfc3339
from veil.model.wire.peers.containers import OOM_KILLED, ContainerEnd, ContainerReport
from veil.model.wire.placement.rounds import InstanceStatus


def carry_over_containers(containers: list[Obj], status: InstanceStatus) -> list[Obj]:
    """Returns what stays shown of the containers after a new status of their node, until that node has reported them again."""
    if not status.has_begun or status.restarts < sum(container["restartCount"] for container in containers):
        return []  # the replica has started over
    if status.phase in ("Succeeded", "Failed"):
        containers = [_without_running_state(container) for container in containers]
    return [containers[0] | {"restartCount": status.restarts}] if len(containers) == 1 else containers


def _without_running_state(container: Obj) -> Obj:
    return {field: value for field, value in container.items() if field != "state" or "running" not in value}


def container_status(report: ContainerReport) -> Obj:
    """Returns one entry of ``status.containers``. A container that waits has no ``state``: the Instance's reason says why."""
    status: Obj = {"name": report.name, "restartCount": report.restarts, "started": report.has_started, "ready": report.is_ready}
    if report.address:
        status["address"] = str(IPv4Address(report.address))
    if report.started_s:
        status["state"] = {"running": {"startedAt": rfc3339(report.started_s)}}
    if report.last_end is not None:
        status["state" if report.is_over else "lastState"] = {"terminated": _terminated(report.last_end)}
    return status


def _terminated(end: ContainerEnd) -> Obj:
    times = {"startedAt": end.started_s, "finishedAt": end.finished_s}
    message = {"message": end.last_words.decode(errors="replace")} if end.last_words else {}
    return {"reason": end.reason, "exitCode": end.exit_code, **message} | {
        name: rfc3339(at_s) for name, at_s in times.items() if at_s
    }


def memory_kills(status: Obj) -> set[tuple[str, str]]:
    """Returns each container whose last run ended for lack of memory, with the time."""
    kills = set()
    for container in status.get("containers", ()):
        for state in ("state", "lastState"):
            end = container.get(state, {}).get("terminated")
            if end and end["reason"] == OOM_KILLED:
                kills.add((container["name"], end.get("finishedAt", "")))
    return kills
