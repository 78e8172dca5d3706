"""Before a node starts from an older state, this removes what it may have used or taken back since.

The file ``rolled-back`` asks for that, and is removed last, so an interrupted reset runs again.
"""

import logging
from pathlib import Path

from veil.base.durable import replace_file, sync_folder
from veil.errors import StorageUnavailable
from veil.host.agent.volumes.made_claims import RESTORED_MARK
from veil.host.datasets.site import DatasetFiles
from veil.host.runtime.machine.disk_use import remove_tree
from veil.model.store.journal.excerpt import excerpt_of

log = logging.getLogger(__name__)

REQUEST = "rolled-back"

RESTORED = b"restored from a backup\n"
"""`veil node restore` writes this into the request. It tells the operator itself what to repeat."""

NOTICE = "rolled-back.log"
"""The node shows a condition while this file is there."""

MESSAGE = "this machine was rolled back to a snapshot, so its tokens and its datasets' approvals are void"

_OUTDATED = ("api/tokens", "channel-*.db*", "sealing-keys", "ceremony", "posts", "renewal")
"""With an older copy of these, the node would accept a revoked token, or sign two messages for one step."""


def request_reset(directory: Path) -> None:
    """Has the next start reset the node. Raises StorageUnavailable."""
    try:
        replace_file(directory / REQUEST, b"")
    except OSError as error:
        raise _unavailable(error) from error


def reset_if_requested(directory: Path, now_s: float) -> None:
    """Call it before the node opens any of its files. Raises StorageUnavailable, ConfigInvalid."""
    request = directory / REQUEST
    if not request.exists():
        return
    try:
        DatasetFiles(directory, None).approvals.withdraw_all(
            by="the node", at_s=now_s, note="The node started from an older state."
        )
        _remove(directory, *_OUTDATED)
        if request.read_bytes() != RESTORED:
            log.warning(MESSAGE)
            _replace_journal(directory)
            replace_file(directory / "claims-made" / RESTORED_MARK, b"")
            replace_file(directory / NOTICE, f"{MESSAGE}\n".encode())
        _remove(directory, REQUEST)
    except OSError as error:
        raise _unavailable(error) from error


def _replace_journal(directory: Path) -> None:
    """Keeps what a backup keeps. The new journal has another id, so the registry gives it no share of the present keys."""
    if (journal := directory / "journal.db").exists():
        excerpt = excerpt_of(journal)
        _remove(directory, "journal.db-*")
        replace_file(journal, excerpt)


def _remove(directory: Path, *patterns: str) -> None:
    for path in [path for pattern in patterns for path in directory.glob(pattern)]:
        if path.is_dir():
            remove_tree(path)
        else:
            path.unlink()
        sync_folder(path.parent)


def _unavailable(error: OSError) -> StorageUnavailable:
    return StorageUnavailable(f"this machine was rolled back, and cannot be reset: {error}", hint="check the node's disk")
