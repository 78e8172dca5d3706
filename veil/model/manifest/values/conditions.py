"""Reads and writes the conditions of a status. A condition's time is when its ``status`` last changed. Pure."""

from collections.abc import Iterable
from typing import TypedDict

from veil.base.types import Obj


class StatusCondition(TypedDict, total=False):
    """Describes one entry of ``status.conditions``. ``status`` is True, False or Unknown, as text."""

    type: str
    status: str
    reason: str
    message: str
    lastTransitionTime: str
    observedGeneration: int
    errorClass: str


def conditions_of(obj: Obj) -> list[StatusCondition]:
    return (obj.get("status") or {}).get("conditions") or []


def find_condition(obj: Obj, kind: str) -> StatusCondition:
    """Returns the object's condition of this type; empty if it has none."""
    return next((condition for condition in conditions_of(obj) if condition.get("type") == kind), StatusCondition())


def new_condition(
    kind: str, holds: bool | None, reason: str, message: str, *, before: Iterable[StatusCondition], now: str
) -> StatusCondition:
    """Returns the condition that follows the one of its type in ``before``. ``holds`` is None where that is unknown."""
    status = "Unknown" if holds is None else str(bool(holds))
    since = next(
        (earlier.get("lastTransitionTime") for earlier in before if (earlier["type"], earlier.get("status")) == (kind, status)),
        None,
    )
    return {"type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": since or now}
