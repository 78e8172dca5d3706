"""Restores a backup beside the data, verifies it, and exchanges the two in one step. Until then the data is not touched.

The files are read back, and their names, types, sizes, owners and modes compared with the backup's list. When restic reports that
it could not set an attribute, it has checked the contents as it decrypted them, and does not read the files back.
"""

import asyncio
import os
import re
from collections.abc import Callable
from pathlib import Path

from veil.features.backups.restic.entries import altered_links, summarize_paths
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.invocation import DATA, TARGET
from veil.features.backups.restic.listing import LISTING_MAX_BYTES, BackupListing, too_many_files
from veil.features.backups.restic.process import ResticOutcome
from veil.features.backups.restic.session import ResticSession
from veil.features.backups.restic.snapshots import RestoredBackup, StoredBackup
from veil.features.backups.restic.space import SpaceWatch, free_bytes
from veil.host.runtime.machine.disk_use import UNCOUNTABLE, remove_tree, tree_bytes
from veil.host.runtime.machine.projects import begin_project
from veil.host.runtime.machine.trees import exchange, sync_disk
from veil.model.released.sentences import CANNOT_RESTORE

SLACK_BYTES = 1 << 20
"""What a restore may take beyond the claim's size: the claim's own directory, and what file systems round differently."""

FILE_LEAST_BYTES = 256 << 20
"""The lowest limit on the size of one file. It also applies to restic's cache, whose packs have up to 128 MiB."""

_COMPLAINT = re.compile(r"ignoring error for (.*?): (.*)")
_ATTRIBUTE = re.compile(r"(xattr|chmod|chown)\b.*: (operation not (permitted|supported)|invalid argument)$", re.IGNORECASE)
_COUNTED = re.compile(r"Fatal: There were \d+ errors")


async def restore_copy(
    session: ResticSession,
    copy: StoredBackup,
    directory: Path,
    *,
    size_bytes: int,
    old: Path | None,
    progress: Callable[[int, int], None],
    in_share: bool = False,
) -> RestoredBackup:
    """See :meth:`veil.features.backups.restic.engine.BackupEngine.restore`."""
    listing = await _listing(session, copy)
    beside = directory.with_name(f".{directory.name}.restoring")
    target = beside / "target"  # restic could change this directory's mode, but not its parent's
    await asyncio.to_thread(remove_tree, beside)
    beside.mkdir(mode=0o700, parents=True)
    try:
        target.mkdir()
        if in_share:
            await asyncio.to_thread(begin_project, target)
        watch = _watch(session, target, listing, size_bytes, progress, in_share=in_share)
        excluded = [f"--exclude={_pattern(path)}" for path in listing.devices]
        outcome = await session.attempt(
            *("restore", "--no-lock", "--verify", "--target", TARGET, *excluded, "--", copy.id),
            directories={TARGET: (target, True)},
            watches=[watch],
            file_bytes=max(size_bytes, FILE_LEAST_BYTES),
        )
        await asyncio.to_thread(watch.count)
        restored = target / DATA.lstrip("/")
        missing = await asyncio.to_thread(_verify, session, outcome, listing, restored)
        await asyncio.to_thread(sync_disk, target)
        _exchange(restored, directory, old)
    finally:
        await asyncio.to_thread(remove_tree, beside)
    progress(listing.total_bytes, listing.total_bytes)
    return RestoredBackup(copy=copy, files=listing.files, size_bytes=listing.total_bytes, missing=missing)


async def restore_obstacle(session: ResticSession, copy: StoredBackup, directory: Path, *, size_bytes: int) -> str:
    """Returns why :func:`restore_copy` would refuse ``copy``, which was just made of ``directory``; empty if it would not."""
    written_bytes = await asyncio.to_thread(tree_bytes, directory, inodes_count=True, holes_count=True)
    if written_bytes == UNCOUNTABLE:
        return f"{CANNOT_RESTORE}: it has too many files to count; keep fewer, or restore it with restic by hand"
    try:  # the backup's own size counts each hard link, so only a larger one needs its list
        least_bytes = (await _listing(session, copy)).least_bytes if copy.size_bytes > size_bytes else 0
    except BackupFailed as failure:
        return f"{CANNOT_RESTORE}: {failure.message}; {failure.hint}"
    if least_bytes <= size_bytes and written_bytes <= size_bytes + SLACK_BYTES:
        return ""
    needs_mib = -(-max(least_bytes, written_bytes) // (1 << 20))
    return (
        f"{CANNOT_RESTORE}: with sparse files at their full length it takes more than the claim's "
        f"{size_bytes / (1 << 20):g} MiB; raise the claim's size to {needs_mib}Mi or more, which makes this backup usable too"
    )


async def _listing(session: ResticSession, copy: StoredBackup) -> BackupListing:
    path = session.scratch / "listing"
    with path.open("wb") as file:

        def write(line: bytes) -> None:
            file.write(line)
            if file.tell() > LISTING_MAX_BYTES:
                raise too_many_files()

        outcome = await session.attempt("ls", "--no-lock", "--json", "--", copy.id, line=write)
    if outcome.code:
        raise session.failure(outcome)
    listing = BackupListing(path)
    await asyncio.to_thread(listing.survey)
    return listing


def _watch(
    session: ResticSession,
    target: Path,
    listing: BackupListing,
    size_bytes: int,
    progress: Callable[[int, int], None],
    *,
    in_share: bool,
) -> SpaceWatch:
    """Returns the watch over the restore's size. Raises BackupFailed if the listing says that the backup does not fit.

    The listing may lie, so the watch measures what is written.
    """
    loop = asyncio.get_running_loop()
    reserve_bytes = 0 if in_share else session.settings.free_mib << 20
    needs = f"{listing.least_bytes / (1 << 20):.1f} MiB"
    too_large = BackupFailed(BackupReason.TOO_LARGE, f"the backup takes more than the claim's {size_bytes / (1 << 20):g} MiB")
    disk_full = BackupFailed(
        BackupReason.DISK_FULL, f"the node's disk cannot hold the backup's {needs} and keep {reserve_bytes >> 20} MiB free"
    )
    if listing.least_bytes > size_bytes:
        raise BackupFailed(BackupReason.TOO_LARGE, f"{too_large.message}: at least {needs}")
    if free_bytes(target) - listing.least_bytes < reserve_bytes:
        raise disk_full

    def report_progress(used_bytes: int) -> None:
        loop.call_soon_threadsafe(progress, min(used_bytes, listing.total_bytes), listing.total_bytes)

    most_bytes = size_bytes + SLACK_BYTES
    return SpaceWatch(
        target, most_bytes=most_bytes, free_bytes=reserve_bytes, too_large=too_large, disk_full=disk_full, counted=report_progress
    )


def _pattern(path: str) -> str:
    """Returns the restic pattern that matches only ``path``."""
    return re.sub(r"([*?\[\]\\])", r"\\\1", path)


def _verify(session: ResticSession, outcome: ResticOutcome, listing: BackupListing, restored: Path) -> tuple[str, ...]:
    """Returns what was left out. Raises BackupFailed unless all files are there with their contents."""
    complaints = [(match[1].removeprefix(TARGET), match[2]) for line in outcome.complaints if (match := _COMPLAINT.search(line))]
    attributes = sorted({path for path, cause in complaints if _ATTRIBUTE.search(cause)})
    broken = sorted({path for path, cause in complaints if not _ATTRIBUTE.search(cause)})
    finished = any(_COUNTED.search(line) for line in outcome.complaints)
    if outcome.code and (broken or outcome.cut or not attributes or not finished):
        failure = session.failure(outcome)
        if failure.why is BackupReason.REPOSITORY_FULL:  # a restore writes nothing there
            raise BackupFailed(BackupReason.DISK_FULL, "the node's disk ran full during the restore")
        if not broken or failure.why not in (BackupReason.DAMAGED, BackupReason.FAILED):
            raise failure
    differences = listing.compare(restored)
    if wrong := sorted({*broken, *differences.wrong}):
        raise BackupFailed(
            BackupReason.RESTORE_INCOMPLETE, f"the backup cannot give back {summarize_paths(wrong)}; the data is unchanged"
        )
    explained = {*differences.owners, *differences.bits}
    lacking = (
        ("the devices", listing.devices),
        ("the targets, which are not UTF-8, of the links", altered_links(restored)),
        ("the owners of", differences.owners),
        ("the setuid or setgid bits of", differences.bits),
        ("extended attributes of", [path for path in attributes if path not in explained]),
    )
    return tuple(f"{what} {summarize_paths(paths)}" for what, paths in lacking if paths)


def _exchange(restored: Path, directory: Path, old: Path | None) -> None:
    """Puts the restored data in place.

    ``directory`` has data at every moment, and ``old`` never lies where it would be removed.
    """
    if not os.path.lexists(directory):
        restored.rename(directory)
        return
    new = restored.rename(old) if old else restored
    exchange(new, directory)
