"""Lets a home node ask the node that has a claim's data to back it up, to list its backups, or to restore one."""

from typing import Annotated, Literal

from msgspec import Meta

from veil.model.released import sentences
from veil.model.wire.claims import ClaimAddress, CopyId, ListedCopy
from veil.model.wire.codec import Message
from veil.model.wire.scalars import HOOK_TIMEOUT_MAX_S, Bytes16, UInt

BACKUP = "backup/2"
"""This protocol answers a BackupOrder or a BackupStop with a BackupAnswer."""

OLD_BACKUP = "backup/1"
"""This protocol answers a BackupOrder with a BackupProgress. A node of 0.9.0 uses it until it knows the receiver's release."""

TEXT_MAX_CHARS = 1000
COPIES_LISTED_MAX = 400
"""How many backups an answer lists. It is twice the most that a claim may keep: old backups stay while their removal fails."""

ACCESS_MAX_BYTES = 32 * 1024
"""An order has room for a repository's address, its credentials, an ssh key and a certificate."""

_Text = Annotated[str, Meta(max_length=TEXT_MAX_CHARS)]
_Name = Annotated[str, Meta(max_length=253, pattern=r"^[A-Za-z0-9._-]*\Z")]


class BackupOrder(Message, frozen=True, tag="veil/backup-order.1"):
    """Starts a job. Sent again with the same ``id``, it asks for that job's progress."""

    id: Bytes16
    action: Literal["copy", "list", "restore"]
    claim: ClaimAddress
    name: _Name
    """The claim's name, as users see it."""
    access: Annotated[bytes, Meta(max_length=ACCESS_MAX_BYTES)]
    """The repository of this claim alone, with its derived password, as JSON text."""
    size_bytes: UInt = 0
    keep: UInt = 0
    hook: tuple[str, ...] = ()
    hook_container: str = ""
    hook_timeout_s: Annotated[int, Meta(ge=0, le=HOOK_TIMEOUT_MAX_S)] = 0
    copy: CopyId = ""
    """The backup to restore."""


class BackupStop(Message, frozen=True, tag="veil/backup-stop.1"):
    """Ends the restore with that ``id``, unless it has replaced the data. It is sent again until the answer is ``done``."""

    id: Bytes16
    claim: ClaimAddress


class BackupProgress(Message, frozen=True, tag="veil/backup-progress.1"):
    """Says how far a job is, or how it ended."""

    done: bool = False
    step: _Text = ""
    error: _Text = ""
    copies: Annotated[tuple[ListedCopy, ...], Meta(max_length=COPIES_LISTED_MAX)] = ()
    """The repository's backups after a backup or a listing, the oldest first."""
    notes: Annotated[tuple[_Text, ...], Meta(max_length=32)] = ()


class BackupAnswer(BackupProgress, frozen=True, tag="veil/backup-progress.2"):
    """Adds what a home node has to know before it lets a restore replace data, and after it has cancelled one."""

    earlier: Annotated[tuple[CopyId, ...], Meta(max_length=COPIES_LISTED_MAX)] | None = None
    """Those of the backups that were made of an earlier claim of that name; None if the node does not say."""
    is_empty: bool = False
    """After a listing: true if the node has no file of the claim."""
    is_stopped: bool = False
    """After a BackupStop: true if the restore has ended, and has not replaced the data."""

    @property
    def restore_obstacle(self) -> str:
        """Returns why the new backup cannot be restored; empty if it can."""
        return sentences.restore_obstacle_in(self.notes)

    def in_old_form(self) -> BackupProgress:
        return BackupProgress(self.done, self.step, self.error, self.copies, self.notes)
