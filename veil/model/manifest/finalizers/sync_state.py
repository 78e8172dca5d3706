"""Builds the conditions of a GitSource from the state of its sync, or of its deletion."""

from collections.abc import Iterable
from typing import NamedTuple

from veil.base.types import Obj

MESSAGE_MAX_CHARS = 2000


class SyncState(NamedTuple):
    """Holds the state of a sync. ``ready`` is None while it goes on, and the earlier ``Ready`` condition then stays."""

    ready: bool | None
    reason: str
    message: str
    stalled: bool = False
    """True if the sync goes on only after a person has acted."""
    is_under_way: bool = False


def conditions(before: Iterable[Obj], state: SyncState, *, generation: int, now: str) -> list[Obj]:
    """Returns ``Ready``, ``Reconciling`` and ``Stalled``; the time of a condition is when its status last changed."""
    old = {entry["type"]: entry for entry in before}
    message = state.message[:MESSAGE_MAX_CHARS]
    is_reconciling = state.ready is None or state.is_under_way
    contents = {
        "Ready": ("True" if state.ready else "False", state.reason, message),
        "Reconciling": ("True" if is_reconciling else "False", state.reason, message if is_reconciling else ""),
        "Stalled": ("True" if state.stalled else "False", state.reason, message if state.stalled else ""),
    }
    observed = dict.fromkeys(contents, generation)
    if state.ready is None:
        ready = old.get("Ready", {"status": "Unknown", "reason": state.reason, "message": message})
        contents["Ready"] = (ready["status"], ready["reason"], ready["message"])
        observed["Ready"] = ready.get("observedGeneration", generation)
    return [
        {
            "type": kind,
            "status": status,
            "reason": reason,
            "message": text,
            "observedGeneration": observed[kind],
            "lastTransitionTime": old[kind]["lastTransitionTime"] if old.get(kind, {}).get("status") == status else now,
        }
        for kind, (status, reason, text) in contents.items()
    ]
