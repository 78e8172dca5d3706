"""Says which of restic's snapshots are backups, which one a restore uses, and which may be forgotten.

A snapshot begins with the tag UNPROVEN and gets PROVEN when it is whole and checked. Only those are backups: whatever a killed
child or a failed check leaves behind is never listed, restored or counted. Snapshots with neither tag are the owner's, and stay.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Protocol, TypeVar

import msgspec

from veil.features.backups.restic.failures import BackupFailed, BackupReason

PROVEN = "veil"
UNPROVEN = "veil-unproven"

SNAPSHOTS_MAX = 1000
"""The most snapshots that an order may keep; an annotation allows fewer. Each check reads the directories of all of them."""

EARLIER_SERIES = 3
"""For how many earlier claims of the same name the last backup is kept as well.

A claim that was created again starts empty, and its backups must not push out the last one with the data.
"""

EMPTIED_FACTOR = 10
"""A claim counts as emptied while its backups have less than a tenth of the bytes of an earlier one."""


SERIES = re.compile(r"[A-Za-z0-9-]{0,64}")
SNAPSHOT_ID = re.compile(r"[0-9a-f]{64}")
_FIGURE = re.compile(r"[0-9]{1,18}")


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredBackup:
    """A backup that was whole and checked. ``id`` is restic's, and ``time_s`` is when the backup began."""

    id: str
    time_s: float
    size_bytes: int = 0
    files: int = 0
    series: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class MadeBackup:
    """A new backup, and all that there are now, the oldest first. ``warning`` says why older ones could not be removed."""

    copy: StoredBackup
    kept: tuple[StoredBackup, ...]
    added_bytes: int
    warning: str = ""
    obstacle: str = ""
    """Why a restore into the claim as it is would refuse the new backup, and what to do; empty if it would not."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoredBackup:
    """What a restore put in place. ``missing`` says what it left out, for people: devices, or attributes that need rights."""

    copy: StoredBackup
    files: int
    size_bytes: int
    missing: tuple[str, ...] = ()


class _Snapshot(msgspec.Struct):
    id: str
    time: datetime
    tags: list[str] | None = None


def proven_tags(series: str, size_bytes: int, files: int) -> str:
    """Returns the tags of a backup. They carry its figures, which restic 0.14 does not keep."""
    return f"{PROVEN},series={series},bytes={size_bytes},files={files}"


def read_snapshots(printed: bytes) -> tuple[tuple[StoredBackup, ...], tuple[str, ...]]:
    """Returns the backups, the oldest first, and the ids of unproven snapshots, from ``restic snapshots --json``."""
    try:
        snapshots = msgspec.json.decode(printed, type=list[_Snapshot] | None) or []
        valid = [snapshot for snapshot in snapshots if SNAPSHOT_ID.fullmatch(snapshot.id)]
        copies = sorted((_copy(item) for item in valid if PROVEN in (item.tags or ())), key=lambda item: (item.time_s, item.id))
    except (msgspec.DecodeError, ValueError, OverflowError) as error:
        raise BackupFailed(BackupReason.DAMAGED, "the repository's list of snapshots cannot be read") from error
    return tuple(copies), tuple(snapshot.id for snapshot in valid if snapshot.tags == [UNPROVEN])


def _copy(snapshot: _Snapshot) -> StoredBackup:
    tags = dict(tag.partition("=")[::2] for tag in snapshot.tags or ())
    size_bytes, files = (int(tags[name]) if _FIGURE.fullmatch(tags.get(name, "")) else 0 for name in ("bytes", "files"))
    series = tags.get("series", "")
    time_s = snapshot.time.astimezone(UTC).timestamp()
    return StoredBackup(
        id=snapshot.id, time_s=time_s, size_bytes=size_bytes, files=files, series=series if SERIES.fullmatch(series) else ""
    )


def chosen(copies: Sequence[StoredBackup], *, at_s: float | None = None, copy_id: str = "") -> StoredBackup:
    """Returns the newest backup whose id begins with ``copy_id``, and that began in the second ``at_s`` or before it."""
    fitting = [backup for backup in copies if backup.id.startswith(copy_id) and (at_s is None or int(backup.time_s) <= at_s)]
    if fitting:
        return max(fitting, key=lambda backup: backup.time_s)
    if not copies:
        raise BackupFailed(BackupReason.NO_COPY, "there is no backup of this claim")
    oldest = datetime.fromtimestamp(min(backup.time_s for backup in copies), UTC)
    raise BackupFailed(
        BackupReason.NO_COPY,
        f"no backup {'has this id' if copy_id else 'is that old'}: the oldest is of {oldest:%Y-%m-%dT%H:%M:%SZ}",
        hint="choose one that `veil backup list` shows",
    )


class _Measured(Protocol):
    @property
    def size_bytes(self) -> int: ...


C = TypeVar("C", bound=_Measured)


def before_losses(copies: Sequence[C]) -> list[C]:
    """Returns the backups after which the claim was emptied and has stayed so, of ``copies`` with the oldest first.

    The newest comes first. Each is EMPTIED_FACTOR times as large as the one before it, so they are few.
    """
    large = []
    later_bytes = copies[-1].size_bytes if copies else 0
    for backup in reversed(copies):
        if backup.size_bytes > EMPTIED_FACTOR * later_bytes:
            large.append(backup)
        later_bytes = max(later_bytes, backup.size_bytes)
    return large


def backups_to_keep(copies: Sequence[StoredBackup], new: StoredBackup, keep: int) -> tuple[StoredBackup, ...]:
    """Returns the backups that stay, of ``copies`` with the oldest first. ``new`` stays whatever other clocks said."""
    others = [backup for backup in reversed(copies) if backup != new]
    last_by_series: dict[str, StoredBackup] = {}
    for backup in others:
        if backup.series != new.series:
            last_by_series.setdefault(backup.series, backup)
    lasts = [new, *list(last_by_series.values())[:EARLIER_SERIES]]
    ordered = [*reversed(others), new]
    staying = {*lasts, *others[: keep - 1], *before_losses(ordered)}
    for last in lasts:
        staying.update(before_losses([backup for backup in ordered if backup.series == last.series]))
    return tuple(backup for backup in copies if backup in staying)
