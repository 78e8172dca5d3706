"""Reads and builds a GitSource's status: its conditions, and the list of what was applied from it."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import NamedTuple

from veil.base.types import Obj
from veil.features.gitops.owner import Identity

MESSAGE_MAX_CHARS = 2000
DIGEST_DIGITS = 12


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


def inventory_of(source: Obj) -> dict[Identity, str]:
    """Returns the objects that the status lists as applied, with their uids."""
    entries = (source.get("status") or {}).get("inventory") or []
    return {(entry["kind"], entry.get("namespace", ""), entry["name"]): entry.get("uid", "") for entry in entries}


def digests_of(source: Obj) -> dict[Identity, str]:
    """Returns the digest of each object of the inventory, as the repository described it when it was applied."""
    entries = (source.get("status") or {}).get("inventory") or []
    return {
        (entry["kind"], entry.get("namespace", ""), entry["name"]): entry["digest"] for entry in entries if entry.get("digest")
    }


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


def display_name(identity: Identity) -> str:
    """Returns an object's name for messages: its kind, its namespace if it has one, and its name."""
    kind, namespace, name = identity
    return f"{kind} {namespace}/{name}" if namespace else f"{kind} {name}"


def counted(objects: int) -> str:
    """Returns a number of objects in words, for a message."""
    return "1 object" if objects == 1 else f"{objects} objects"


def listed(identities: Iterable[Identity], most: int = 10) -> str:
    """Returns the objects' names for a message: the first ``most``, and the number of the others."""
    names = [display_name(identity) for identity in identities]
    more = len(names) - most
    return ", ".join(names[:most]) + (f" and {more} more" if more > 0 else "")
