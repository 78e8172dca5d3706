"""Before a node starts from an older state, this removes what it may have used or taken back since.

The file ``rolled-back`` asks for that, and is removed last, so an interrupted reset runs again.
"""

import logging
import sqlite3
from contextlib import closing
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file, sync_folder
from veil.base.types import Clock
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.host.agent.volumes.made_claims import RESTORED_MARK
from veil.host.datasets.site import DatasetFiles
from veil.host.runtime.machine.disk_use import remove_tree
from veil.model.store.database import is_damaged
from veil.model.store.journal import open_journal
from veil.model.store.journal.excerpt import excerpt_of
from veil.node.renewal.ledger import RenewalLedger
from veil.secrecy.ceremony.post.leftovers import STATE as CEREMONY

log = logging.getLogger(__name__)

REQUEST = "rolled-back"
"""This file is empty, or has RESTORED, or the ``reset_s`` of the bookmark that was the proof."""

RESTORED = b"restored from a backup\n"
"""A backup has nothing unsafe but tokens and approvals, and `veil node restore` itself says what to repeat."""

NOTICE = "rolled-back.log"
"""The node shows a condition while this file is there."""

MESSAGE = "this machine was rolled back to a snapshot, so its tokens and its datasets' approvals are void"

RESET_COUNTER = "reset"


def request_reset(directory: Path, after_s: int) -> None:
    """Has the next start reset the node, at a time later than ``after_s``. Raises StorageUnavailable."""
    try:
        replace_file(directory / REQUEST, str(after_s).encode())
    except OSError as error:
        raise _unavailable(error) from error


def reset_if_requested(directory: Path, clock: Clock) -> None:
    """Call it before the node opens any of its files. Raises StorageUnavailable, ConfigInvalid."""
    if presence.exists(directory / "store.db") and not presence.exists(directory / "journal.db"):  # the journal is lost
        request_reset(directory, 0)
    if not presence.exists(directory / REQUEST):
        return
    try:
        request = (directory / REQUEST).read_bytes()
        _remove(directory, "api/tokens")
        DatasetFiles(directory, None).approvals.withdraw_all(
            by="the node",
            at_s=clock.now_s(),
            note="The node went back to an older state, and so did this record.",
        )
        if request != RESTORED:
            log.warning(MESSAGE)
            _remove(directory, "api/token", "channel-*.db*", "sealing-keys", "posts")
            _leave_ceremony(directory, clock)
            _replace_journal(directory)
            replace_file(directory / "claims-made" / RESTORED_MARK, b"")
            replace_file(directory / NOTICE, f"{MESSAGE}\n".encode())
        with closing(open_journal(directory)) as journal:
            after_s = max(journal.counters.value(RESET_COUNTER), int(request) if request.isdigit() else 0)
            journal.counters.raise_to(RESET_COUNTER, max(after_s + 1, int(clock.now_s())))
        _remove(directory, REQUEST)
    except OSError as error:
        raise _unavailable(error) from error


def _leave_ceremony(directory: Path, clock: Clock) -> None:
    """The dealer would sign two messages for one step. Its records of cheats stay."""
    if presence.exists(directory / CEREMONY):
        from veil.secrecy.ceremony.joint.files import CeremonyFiles  # most nodes are never dealers

        CeremonyFiles(directory / CEREMONY).discard()
    RenewalLedger(directory, clock).forget_begun()


def _replace_journal(directory: Path) -> None:
    """Keeps what a backup keeps. The new journal has another id, so the registry gives it no share of the present keys."""
    journal = directory / "journal.db"
    try:
        open_journal(directory).close()  # this empties the write-ahead log into the file
        excerpt = excerpt_of(journal)
    except (ConfigInvalid, StorageUnavailable, sqlite3.Error) as error:
        if not is_damaged(error.__cause__ or error):
            raise
        excerpt = b""  # SQLite takes an empty file for a new database
    _remove(directory, "journal.db-*")
    replace_file(journal, excerpt)


def _remove(directory: Path, *patterns: str) -> None:
    for path in [path for pattern in patterns for path in presence.glob(directory, pattern)]:
        if presence.is_dir(path):
            remove_tree(path)
        else:
            path.unlink()
        sync_folder(path.parent)


def _unavailable(error: OSError) -> StorageUnavailable:
    return StorageUnavailable(f"this machine was rolled back, and cannot be reset: {error}", hint="check the node's disk")
