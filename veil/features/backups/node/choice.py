"""Decides when a claim is backed up, which backup a restore takes, and which claims move together. Pure."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from veil.base.types import Obj, rfc3339
from veil.errors import InvalidInput, NotFound, RestoreNeedsConfirmation
from veil.features.backups.restic.snapshots import before_losses
from veil.model.manifest.claims import as_own, claims_of
from veil.model.store.backups.records import BackedClaim, BackupState
from veil.model.wire.claims import ListedCopy

FIRST_COPY_AFTER_S = 300
"""A new rule waits this long for its first backup: the program has time to start, and a user to restore into a new claim."""

RETRY_S = 300.0
"""How long after a failed backup the next attempt begins."""

_COPY_ID = re.compile(r"[0-9a-f]{8,64}")


def is_due(claim: BackedClaim, state: BackupState, now_s: float) -> bool:
    """True from one period after the last backup began, so a node that was off makes up for it when it is back."""
    if not claim.place or claim.is_held or claim.rule.problem:
        return False
    return now_s >= (state.copied_s + claim.rule.period_s if state.copied_s else claim.since_s + FIRST_COPY_AFTER_S)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimBackups:
    """Holds a claim's backups, the oldest first, and what a restore would replace."""

    name: str
    copies: Sequence[ListedCopy]
    earlier: Sequence[str] | None = None
    """The IDs of the backups that were made of an earlier claim of that name; None if that is not known."""
    has_files: bool = True
    """False only if the claim is known to have no files."""
    is_waiting: bool = False
    """True if the claim waits for the data of a deleted claim, which no command takes back after a restore."""
    note: str = ""
    """Why ``copies`` comes from the claim's record and not from the repository; empty if the repository was read."""

    def fuller_than(self, copy: ListedCopy) -> ListedCopy | None:
        """Returns the last backup with the data, if ``copy`` was made after the claim was emptied."""
        return next(iter(before_losses(self.copies[: self.copies.index(copy) + 1])), None)


def copy_to_restore(backups: ClaimBackups, at: str, *, confirmed: bool) -> ListedCopy:
    """Returns the backup of :func:`choose_copy`. Without ``at``, a claim that has no files gets the newest that is not empty.

    Raises RestoreNeedsConfirmation for a doubtful one that is not ``confirmed``, and what that function raises.
    """
    filled = [backup for backup in backups.copies if backup.size_bytes] if not (at or backups.has_files) else []
    copy = choose_copy(backups.name, filled or backups.copies, at)
    if confirmed or not (objection := _objection(backups, copy, is_named=bool(at))):
        return copy
    sound = [
        backup
        for backup in backups.copies
        if backup.size_bytes and backup.id not in (backups.earlier or ()) and not backups.fuller_than(backup)
    ]
    better = backups.fuller_than(copy) or (sound[-1] if sound else None)
    other = f"`--at {better.id[:8]}` takes the backup of {_describe(better)}; " if better else ""
    raise RestoreNeedsConfirmation(
        f"the backup {copy.id[:8]} of {backups.name}, of {_describe(copy)}, {objection}, so nothing was changed",
        hint=f"{other}`--yes` restores this one anyway",
    )


def _objection(backups: ClaimBackups, copy: ListedCopy, *, is_named: bool) -> str:
    """Returns what speaks against a backup. Where nothing can be lost, only a choice that the user did not make is doubted."""
    has_data = backups.has_files or backups.is_waiting
    is_emptied = backups.fuller_than(copy) is not None
    if not copy.size_bytes and has_data:
        return "is empty, and would take the place of data"
    if is_emptied and (has_data or not is_named):
        return "has less than a tenth of an older backup's data"
    return (
        "was made of an earlier claim, and this one has data" if backups.has_files and copy.id in (backups.earlier or ()) else ""
    )


def _describe(copy: ListedCopy) -> str:
    return f"{rfc3339(copy.at_s)} with {copy.size_bytes:,} bytes"


def choose_copy(name: str, copies: Sequence[ListedCopy], at: str) -> ListedCopy:
    """Returns the backup whose ID begins with ``at``, or the newest up to the time ``at``; without one, the newest.

    Raises NotFound, InvalidInput.
    """
    if not copies:
        raise NotFound(f"there is no backup of {name}, so nothing was changed", hint=f"see `veil backup list pvc/{name}`")
    if _COPY_ID.fullmatch(at):
        matching = [backup for backup in copies if backup.id.startswith(at)]
    else:
        matching = [backup for backup in copies if not at or backup.at_s <= _time_s(at)]
    if not matching:
        oldest = rfc3339(min(backup.at_s for backup in copies))
        raise NotFound(f"there is no backup of {name} for {at}, so nothing was changed", hint=f"the oldest is of {oldest}")
    return max(reversed(matching), key=lambda backup: backup.at_s)


def _time_s(text: str) -> float:
    """Parses a time or a day. A time without a zone is in UTC, and a day means its end."""
    try:
        at = datetime.fromisoformat(f"{text}T23:59:59" if len(text) == len("2026-12-24") else text)
        return at.replace(tzinfo=at.tzinfo or UTC).timestamp()
    except ValueError, OverflowError:
        raise InvalidInput(
            f"{text!r} is neither a time nor a backup's ID", hint="write 2026-12-24 or 2026-12-24T03:00:00Z"
        ) from None


def claims_sharing_node(name: str, workloads: Sequence[Obj]) -> set[str]:
    """Returns the PersistentVolumeClaims that have to be on one node with ``name``, because replicas have them together."""
    together = set[str]()
    added = {name}
    while added:
        together |= added
        neighbours: set[str] = set()
        for workload in workloads:
            for claim in added:
                own = as_own(workload, claim)
                group = claims_of(workload, own.replica if own else 0)
                if added.intersection(group):
                    neighbours.update(group)
        added = neighbours - together
    return together
