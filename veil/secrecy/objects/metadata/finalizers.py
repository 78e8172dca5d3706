"""Says which finalizers a deletion waits for, and shows an object that waits. Pure.

The registry accepts no write to an object that it is deleting, and programs remove their finalizers one by one. So a deletion
that waits is a mark in the envelope, and the registry deletes the object afterwards. It may then wait again, for a claim's
programs or for a finalizer that the spec asks for.
"""

from collections.abc import Iterable

from veil.base.types import Obj, metadata_of, rfc3339
from veil.model.manifest.fates.metadata import FINALIZERS
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZER_NAMES
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.withheld import WITHHELD
from veil.model.wire.steering import DELETION_GRACE_MAX_S, Steering

CASCADES = ("orphan", "foregroundDeletion")
ORPHAN, FOREGROUND = CASCADES
"""The acting home node removes these when it has released, or deleted, the object's dependents."""

UNREAD = WITHHELD
"""Stands for the finalizers that this node cannot read."""

_BUILT_IN = frozenset(name for names in FINALIZERS.values() for name in names)


def client_finalizers(finalizers: Iterable[str]) -> list[str]:
    """Returns the finalizers that only a client removes."""
    return [name for name in finalizers if name not in _BUILT_IN and name not in CASCADES]


def cascade_in(finalizers: Iterable[str]) -> str:
    """Returns the finalizer that says what happens to the object's dependents; empty if they are deleted in the background."""
    return next((name for name in CASCADES if name in finalizers), "")


def finalizers_of(obj: Obj) -> list[str]:
    """Returns the finalizers of a stored object. Releases before 0.8.0 stored any value there."""
    finalizers = obj["metadata"].get("finalizers")
    return [name for name in finalizers if isinstance(name, str)] if isinstance(finalizers, list) else []


def is_waiting(obj: Obj) -> bool:
    """True if the object was deleted, and waits for a client, for its dependents or for its node."""
    return bool(obj["metadata"].get("deletionTimestamp")) and (is_once(obj) or not _BUILT_IN.issuperset(finalizers_of(obj)))


def deletion_grace_s(pod: Obj, asked_s: int | None) -> int:
    """Returns how long the containers of a deleted Pod with ``once`` get to stop. A further deletion can only shorten that."""
    metadata = metadata_of(pod)
    own_s = pod["spec"]["template"].get("terminationGracePeriodSeconds")
    limit_s = metadata.get("deletionGracePeriodSeconds", 0) if "deletionTimestamp" in metadata else DELETION_GRACE_MAX_S
    if asked_s is None:
        asked_s = own_s if isinstance(own_s, int) and "deletionTimestamp" not in metadata else limit_s
    return int(max(0, min(asked_s, limit_s)))


def with_deletion(metadata: Obj, steering: Steering, *, is_known: bool, is_ending: bool) -> Obj:
    """Returns ``metadata`` with what the envelope says of finalizers and deletion.

    ``is_known`` says that this node knows the present notes, and ``is_ending`` that the registry is deleting the object.
    """
    names = [name for name in finalizers_of({"metadata": metadata}) if name != UNREAD]
    if steering.held and not is_known:
        names.append(UNREAD)
    elif not steering.held and (steering.notes or steering.deleted_at):
        names = [name for name in names if not client_finalizers([name])]
    rest = {
        key: value for key, value in metadata.items() if key != "finalizers" and (is_ending or not key.startswith("deletion"))
    }
    if steering.deleted_at:
        names = [name for name in names if name not in (*CASCADES, *SPEC_FINALIZER_NAMES)]
        names += [steering.cascade] * bool(steering.cascade)
        rest |= {"deletionTimestamp": rfc3339(steering.deleted_at), "deletionGracePeriodSeconds": steering.grace or 0}
    return rest | ({"finalizers": names} if names else {})
