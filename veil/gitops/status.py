"""Reads and builds a GitSource's status: its conditions, and the list of what was applied from it."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import NamedTuple

from veil.gitops.owner import Identity
from veil.types import Obj

MESSAGE_MAX_CHARS = 2000
DIGEST_DIGITS = 12


class SyncState(NamedTuple):
    """Says how a sync stands. ``ready`` None: it goes on, and what was known before still holds."""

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
    going_on = state.ready is None or state.is_under_way
    shown = {
        "Ready": ("True" if state.ready else "False", state.reason, message),
        "Reconciling": ("True" if going_on else "False", state.reason, message if going_on else ""),
        "Stalled": ("True" if state.stalled else "False", state.reason, message if state.stalled else ""),
    }
    observed = dict.fromkeys(shown, generation)
    if state.ready is None:
        ready = old.get("Ready", {"status": "Unknown", "reason": state.reason, "message": message})
        shown["Ready"] = (ready["status"], ready["reason"], ready["message"])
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
        for kind, (status, reason, text) in shown.items()
    ]


def inventory_of(source: Obj) -> dict[Identity, str]:
    """Returns what the last successful sync has left there, with uids."""
    entries = (source.get("status") or {}).get("inventory") or []
    return {(one["kind"], one.get("namespace", ""), one["name"]): one.get("uid", "") for one in entries}


def digests_of(source: Obj) -> dict[Identity, str]:
    """Returns what tells whether the repository says of an object what it said when that was applied."""
    entries = (source.get("status") or {}).get("inventory") or []
    return {(one["kind"], one.get("namespace", ""), one["name"]): one["digest"] for one in entries if one.get("digest")}


def inventory_entries(inventory: Mapping[Identity, str], digests: Mapping[Identity, str] = MappingProxyType({})) -> list[Obj]:
    """Returns the inventory as the status has it, in a fixed order."""
    return [
        {"kind": identity[0], "namespace": identity[1], "name": identity[2], "uid": uid}
        | ({"digest": digests[identity]} if digests.get(identity) else {})
        for identity, uid in sorted(inventory.items())
    ]


def digest_of(said: object) -> str:
    """Returns a short digest of JSON, which only has to tell apart values that differ by accident."""
    return hashlib.sha256(json.dumps(said, sort_keys=True).encode()).hexdigest()[:DIGEST_DIGITS]


def named(identity: Identity) -> str:
    """Returns an object as messages name it."""
    kind, namespace, name = identity
    return f"{kind} {namespace}/{name}" if namespace else f"{kind} {name}"


def counted(objects: int) -> str:
    """Returns a number of objects in words, for a message."""
    return "1 object" if objects == 1 else f"{objects} objects"


def listed(identities: Iterable[Identity], most: int = 10) -> str:
    """Returns some objects in a message; of many only the first."""
    names = [named(one) for one in identities]
    more = len(names) - most
    return ", ".join(names[:most]) + (f" and {more} more" if more > 0 else "")
