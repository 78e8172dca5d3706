"""Reads and builds the list in a GitSource's status of what was applied from it."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from types import MappingProxyType

from veil.base.types import Obj
from veil.features.gitops.owner import Identity

DIGEST_DIGITS = 12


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
