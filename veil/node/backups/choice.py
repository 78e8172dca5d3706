"""Decides when a claim is copied, which copy a restore takes, and which claims move together. Pure."""

import re
from collections.abc import Sequence
from datetime import UTC, datetime

from veil.errors import InvalidInput, NotFound
from veil.manifest.claims import as_own, claims_of
from veil.store.backup_records import BackedClaim, BackupState
from veil.types import Obj, rfc3339
from veil.wire.peers.backups import ListedCopy

FIRST_COPY_AFTER_S = 300
"""A new rule waits this long for its first copy: the program has time to start, and a user to restore into a new claim."""

RETRY_S = 300.0
"""How long after a failed copy the next attempt begins."""

_COPY_ID = re.compile(r"[0-9a-f]{8,64}")


def is_due(claim: BackedClaim, state: BackupState, now_s: float) -> bool:
    """True from one period after the last copy began, so a node that was off makes up for it when it is back."""
    if not claim.place or claim.is_held or claim.rule.problem:
        return False
    return now_s >= (state.copied_s + claim.rule.period_s if state.copied_s else claim.since_s + FIRST_COPY_AFTER_S)


def chosen_copy(name: str, copies: Sequence[ListedCopy], at: str) -> ListedCopy:
    """Returns the copy whose ID begins with ``at``, or the newest that is no later than the time ``at``; without one, the newest.

    Raises NotFound, InvalidInput.
    """
    if not copies:
        raise NotFound(f"there is no copy of {name}, so nothing was changed", hint=f"see `veil backup list pvc/{name}`")
    if _COPY_ID.fullmatch(at):
        found = [one for one in copies if one.id.startswith(at)]
    else:
        found = [one for one in copies if not at or one.at_s <= _time_s(at)]
    if not found:
        oldest = rfc3339(min(one.at_s for one in copies))
        raise NotFound(f"there is no copy of {name} for {at}, so nothing was changed", hint=f"the oldest is of {oldest}")
    return max(reversed(found), key=lambda one: one.at_s)


def _time_s(text: str) -> float:
    """A time without a zone is in UTC, and a day means its end."""
    try:
        at = datetime.fromisoformat(f"{text}T23:59:59" if len(text) == len("2026-12-24") else text)
        return at.replace(tzinfo=at.tzinfo or UTC).timestamp()
    except (ValueError, OverflowError):
        raise InvalidInput(
            f"{text!r} is neither a time nor a copy's ID", hint="write 2026-12-24 or 2026-12-24T03:00:00Z"
        ) from None


def bound_together(name: str, workloads: Sequence[Obj]) -> set[str]:
    """Returns the PersistentVolumeClaims that have to be on one node with ``name``, because replicas have them together."""
    found, more = set[str](), {name}
    while more:
        found |= more
        groups = [claims_of(one, own.replica if (own := as_own(one, claim)) else 0) for one in workloads for claim in more]
        more = set[str]().union(*(group for group in groups if more.intersection(group))) - found
    return found
