"""Labels each object with the GitSource that applied it.

Labels are on a public chain, so the mark names neither the source nor its repository. It is bound to the object as well: copied
to another object it says nothing. It confirms that an object of the inventory is still the source's, and is not enough by itself.
"""

import hashlib
from collections.abc import Iterable

from veil.base.types import LABEL_GITSOURCE, Obj

MARK_DIGITS = 32

Identity = tuple[str, str, str]
"""Holds kind, namespace (empty for kinds that have none) and name; see :func:`veil.model.manifest.schemas.identity_of`."""


def mark(source_uid: str, identity: Identity) -> str:
    """Returns the label's value on the object ``identity`` of the source with that uid. The uid is random, and so a salt."""
    return hashlib.sha256("\0".join((source_uid, *identity)).encode()).hexdigest()[:MARK_DIGITS]


def is_owned(obj: Obj | None, source_uid: str, identity: Identity) -> bool:
    """True if the source has marked this object."""
    return obj is not None and (obj["metadata"].get("labels") or {}).get(LABEL_GITSOURCE) == mark(source_uid, identity)


def owner_of(obj: Obj, source_uids: Iterable[str], identity: Identity) -> str:
    """Returns the uid of the source that has marked the object; empty for none of these."""
    return next((uid for uid in source_uids if is_owned(obj, uid, identity)), "")
