"""Conditions of Workloads and Services say whether their names lead anywhere. Pure.

Home nodes know who is ready. Another node knows only whether they have answered it.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest.network.service_faults import ServiceFault
from veil.model.manifest.values.conditions import StatusCondition, new_condition

REACHABLE = "Reachable"
ENTRANCE = "EntranceOpen"

ENDPOINTS_READY = "EndpointsReady"
NONE_READY = "NoneReady"
HOMES_SILENT = "HomesSilent"
PORTS_OPEN = "PortsOpen"
ENTRANCE_TAKEN = "EntranceTaken"
HOME_DIALS_OUT = "HomeDialsOut"


class NameCondition(NamedTuple):
    """Holds a condition without its type and time."""

    true: bool
    reason: str
    message: str


def name_condition(name: str, ready: int, fault: ServiceFault | None = None) -> NameCondition:
    """Returns the condition of a name with ``ready`` replicas behind it. A fault comes first: waiting does not mend it."""
    if fault is not None:
        return NameCondition(False, fault.reason, fault.message)
    if ready:
        return NameCondition(True, ENDPOINTS_READY, f"{ready} {'replica takes' if ready == 1 else 'replicas take'} connections")
    return NameCondition(False, NONE_READY, f"no replica is ready behind {name}")


def silent_homes_condition(namespace: str) -> NameCondition:
    """Returns the condition for a namespace whose home nodes do not answer this node."""
    return NameCondition(
        False,
        HOMES_SILENT,
        f"no home node of {namespace} answers: names work while the key committee answers, and an hour longer",
    )


def entrance_condition(wanted: Collection[int], open_ports: Collection[int], others: Mapping[int, str]) -> NameCondition:
    """Returns the condition of the host ports that a Service wants; ``others`` are Services that have one already."""
    taken = sorted(set(wanted) - set(open_ports) | (others.keys() & set(wanted)))
    if not taken:
        return NameCondition(True, PORTS_OPEN, f"at port {', '.join(map(str, sorted(wanted)))} of this machine")
    conflicts = [f"port {port} is used by {f'Service {others[port]}' if port in others else 'another program'}" for port in taken]
    return NameCondition(False, ENTRANCE_TAKEN, f"{', '.join(conflicts)} on this machine; it opens once it is free")


def with_conditions(status: Obj, conditions: Mapping[str, NameCondition | None], now: str) -> Obj:
    """Returns ``status`` with these conditions, where None removes one. An unchanged condition keeps its time."""
    before: list[StatusCondition] = status.get("conditions") or []
    kept = [entry for entry in before if entry["type"] not in conditions]
    for kind, condition in conditions.items():
        if condition is not None:
            kept.append(new_condition(kind, condition.true, condition.reason, condition.message, before=before, now=now))
    rest = {name: value for name, value in status.items() if name != "conditions"}
    return rest | ({"conditions": kept} if kept else {})
