"""Lets a home node ask the node that has a claim's data to copy it, to list its copies, or to restore one."""

from typing import Annotated, Literal

from msgspec import Meta

from veil.wire.claims import ClaimAddress
from veil.wire.codec import Message
from veil.wire.scalars import Bytes16, UInt

BACKUP = "backup/1"

TEXT_MAX_CHARS = 1000
COPIES_LISTED_MAX = 400
"""Twice the most that a claim may keep: old copies stay while their removal fails."""

ACCESS_MAX_BYTES = 32 * 1024
"""Room for a repository's address, its credentials, an ssh key and a certificate."""

_Text = Annotated[str, Meta(max_length=TEXT_MAX_CHARS)]
_Name = Annotated[str, Meta(max_length=253, pattern=r"^[A-Za-z0-9._-]*\Z")]
_CopyId = Annotated[str, Meta(max_length=64, pattern=r"^[A-Za-z0-9-]*\Z")]


class BackupOrder(Message, frozen=True, tag="veil/backup-order.1"):
    """Starts a job. Sent again with the same ``id``, it asks how that job fares."""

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
    hook_timeout_s: UInt = 0
    copy: _CopyId = ""
    """The copy to restore."""


class ListedCopy(Message, frozen=True, tag="veil/listed-copy.1"):
    id: _CopyId
    at_s: Annotated[int, Meta(ge=0, lt=2**36)]
    size_bytes: UInt = 0


class BackupProgress(Message, frozen=True, tag="veil/backup-progress.1"):
    """Says how a job fares, or how it ended."""

    done: bool = False
    step: _Text = ""
    error: _Text = ""
    copies: Annotated[tuple[ListedCopy, ...], Meta(max_length=COPIES_LISTED_MAX)] = ()
    """The repository's copies after a copy or a listing, the oldest first."""
    notes: Annotated[tuple[_Text, ...], Meta(max_length=32)] = ()
