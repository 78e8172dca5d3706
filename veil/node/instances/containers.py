"""Shows an Instance's containers in its status, with the fields that Kubernetes has for them. Pure."""

from ipaddress import IPv4Address

from veil.types import Obj, rfc3339
from veil.wire.peers.containers import OOM_KILLED, ContainerEnd, ContainerReport
from veil.wire.placement.rounds import InstanceStatus


def still_true(containers: list[Obj], status: InstanceStatus) -> list[Obj]:
    """Returns what stays shown of the containers after a new status of their node, until that node has reported them again."""
    if not status.has_begun or status.restarts < sum(one["restartCount"] for one in containers):  # it has begun anew
        return []
    if status.phase in ("Succeeded", "Failed"):
        containers = [{name: one[name] for name in one if name != "state" or "running" not in one[name]} for one in containers]
    return [containers[0] | {"restartCount": status.restarts}] if len(containers) == 1 else containers


def container_status(report: ContainerReport) -> Obj:
    """Returns one entry of ``status.containers``. A container that waits has no ``state``: the Instance's reason says why."""
    shown: Obj = {"name": report.name, "restartCount": report.restarts, "started": report.has_started, "ready": report.is_ready}
    if report.address:
        shown["address"] = str(IPv4Address(report.address))
    if report.started_s:
        shown["state"] = {"running": {"startedAt": rfc3339(report.started_s)}}
    if report.last_end is not None:
        shown["state" if report.is_over else "lastState"] = {"terminated": _terminated(report.last_end)}
    return shown


def _terminated(end: ContainerEnd) -> Obj:
    times = {"startedAt": end.started_s, "finishedAt": end.finished_s}
    said = {"message": end.last_words.decode(errors="replace")} if end.last_words else {}
    return {"reason": end.reason, "exitCode": end.exit_code, **said} | {
        name: rfc3339(at_s) for name, at_s in times.items() if at_s
    }


def memory_kills(status: Obj) -> set[tuple[str, str]]:
    """Returns each container whose last run ended for lack of memory, with the time."""
    containers = status.get("containers", ())
    ends = ((one["name"], one.get(state, {}).get("terminated")) for one in containers for state in ("state", "lastState"))
    return {(name, end.get("finishedAt", "")) for name, end in ends if end and end["reason"] == OOM_KILLED}
