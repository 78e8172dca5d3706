"""Makes a backup, verifies it, and only then forgets older ones. A failure at any step leaves the older ones as they were."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from pathlib import Path

import msgspec

from veil.features.backups.restic.entries import is_gone, summarize_paths
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.folders import folder_watch
from veil.features.backups.restic.invocation import DATA
from veil.features.backups.restic.process import ResticOutcome
from veil.features.backups.restic.session import ResticSession
from veil.features.backups.restic.snapshots import UNPROVEN, MadeBackup, backups_to_keep, proven_tags

_EXIT_UNREAD = 3
"""restic exits with this code if it made a snapshot, but could not read some files."""


class _Message(msgspec.Struct):
    """A line of ``restic backup --json``."""

    message_type: str = ""
    bytes_done: int = 0
    total_bytes: int = 0
    total_bytes_processed: int = 0
    total_files_processed: int = 0
    data_added: int = 0
    snapshot_id: str = ""
    item: str = ""


async def make_copy(
    session: ResticSession, directory: Path, *, keep: int, series: str, progress: Callable[[int, int], None]
) -> MadeBackup:
    """See :meth:`veil.features.backups.restic.engine.BackupEngine.copy`."""
    if (existing := await session.snapshots()) is None:
        await session.run("init")
    before = existing[0] if existing else ()
    try:
        summary = await _snapshot(session, directory, progress)
    except BackupFailed as failure:
        if failure.why is BackupReason.REPOSITORY_FULL:  # otherwise the part that was sent would keep it full
            with contextlib.suppress(BackupFailed):
                await _run_or_raise(session, "prune", "--max-repack-size", "0")
        raise
    await _check(session)
    tags = proven_tags(series, summary.total_bytes_processed, summary.total_files_processed)
    await _run_or_raise(session, "tag", "--set", tags, "--", summary.snapshot_id)
    copies, unproven = await session.snapshots() or ((), ())
    new = [backup for backup in copies if backup not in before]  # a tag changes the id
    if not new:
        raise BackupFailed(BackupReason.DAMAGED, f"{session.repository.address} does not list the backup that was just made")
    staying = backups_to_keep(copies, new[-1], keep)
    warning = ""
    if surplus := [*(backup.id for backup in copies if backup not in staying), *unproven]:
        try:
            await _run_or_raise(session, "forget", "--prune", "--", *surplus)
        except BackupFailed as failure:
            warning = f"older backups may still take room: {failure.message}"
    return MadeBackup(copy=new[-1], kept=staying, added_bytes=summary.data_added, warning=warning)


async def _snapshot(session: ResticSession, directory: Path, progress: Callable[[int, int], None]) -> _Message:
    summary = _Message()

    def read(line: bytes) -> None:
        nonlocal summary
        message = _message(line)
        if message.message_type == "status":
            progress(message.bytes_done, message.total_bytes)
        elif message.message_type == "summary":
            summary = message

    watches = [folder_watch(session.folder, session.repository, session.settings)] if session.folder else []
    for watch in watches:
        await asyncio.to_thread(watch)
    command = ("backup", "--json", "--host", "veil", "--tag", UNPROVEN, DATA)
    mounts = {DATA: (directory, False)}
    outcome = await _retry_after_unlock(
        session, lambda: session.attempt(*command, directories=mounts, line=read, watches=watches)
    )
    if outcome.code not in (0, _EXIT_UNREAD) or not summary.snapshot_id:
        raise session.failure(outcome)
    if outcome.code and (unread := await asyncio.to_thread(_unread, outcome, directory)):
        with contextlib.suppress(BackupFailed):  # it is not listed, and the next backup removes it otherwise
            await session.run("forget", "--", summary.snapshot_id)
        raise BackupFailed(BackupReason.COPY_INCOMPLETE, f"restic could not read {summarize_paths(unread)}")
    progress(summary.total_bytes_processed, summary.total_bytes_processed)
    return summary


def _unread(outcome: ResticOutcome, directory: Path) -> list[str]:
    """Returns what the snapshot lacks. A file that its program removed meanwhile is no loss."""
    items = sorted({message.item for line in outcome.complaints if (message := _message(line.encode())).message_type == "error"})
    unread = [item for item in items if not is_gone(directory, item)]
    return unread or (["some files"] if outcome.cut or not items else [])


def _message(line: bytes) -> _Message:
    try:
        return msgspec.json.decode(line[max(line.find(b"{"), 0) :], type=_Message)
    except ValueError:  # restic prints some notes as text
        return _Message()


async def _check(session: ResticSession) -> None:
    """Checks the whole repository, because the new snapshot shares data with the older ones."""
    await _run_or_raise(session, "check", f"--read-data-subset={session.settings.check_mib}M")


async def _run_or_raise(session: ResticSession, *arguments: str) -> None:
    if (outcome := await _retry_after_unlock(session, lambda: session.attempt(*arguments))).code:
        raise session.failure(outcome)


async def _retry_after_unlock(session: ResticSession, attempt: Callable[[], Awaitable[ResticOutcome]]) -> ResticOutcome:
    """Runs a command, and again after stale locks are removed.

    restic calls a lock stale after 30 minutes. A lock of this node is stale at once, because the node runs one command at a time
    in a repository.
    """
    outcome = await attempt()
    if not outcome.code or session.failure(outcome).why is not BackupReason.LOCKED:
        return outcome
    ours = any(f" by {session.user} " in line for line in outcome.complaints)
    await session.run("unlock", *(["--remove-all"] if ours else []))
    return await attempt()
