"""Makes, lists and restores the backups of claims on one node."""

import asyncio
import contextlib
import errno
import hmac
import secrets
import tempfile
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from pathlib import Path
from weakref import WeakValueDictionary

from veil.base import presence
from veil.base.concurrency.slots import NamespaceSlots
from veil.base.outbound.hosts import Hosts
from veil.base.settings.groups import BackupSettings
from veil.errors import InvalidInput
from veil.features.backups.restic.backing_up import make_copy
from veil.features.backups.restic.checked_claims import ListableClaim, LocalClaim
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.folders import repository_folder
from veil.features.backups.restic.repositories import ClaimRepository, FolderPlace
from veil.features.backups.restic.restoring import restore_copy, restore_obstacle
from veil.features.backups.restic.session import ResticSession
from veil.features.backups.restic.snapshots import SERIES, SNAPSHOTS_MAX, MadeBackup, RestoredBackup, StoredBackup, chosen
from veil.host.runtime.machine.disk_use import remove_tree

LIST_TIMEOUT_S = 120
"""How long a list may take. A person waits for it."""

LISTS_AT_ONCE = 2
"""How many lists run at a time. They do not wait for backups, which can take hours."""

Progress = Callable[[int, int], None]
"""Such a function receives the bytes that are done, and the total."""


def _unobserved(done_bytes: int, total_bytes: int) -> None:
    """Stands in for a caller that wants no progress."""


class BackupEngine:
    """Runs the backups of one node. ``home`` is a directory of its own, for what restic needs while it runs.

    All methods raise BackupFailed and may be cancelled. ``own`` says that the namespace is the operator's, whose server may be
    in a private network. The caller limits how many backups and restores run at a time.
    """

    def __init__(self, settings: BackupSettings, home: Path) -> None:
        self._settings = settings
        self._home = home.absolute()
        self._lists = NamespaceSlots(LISTS_AT_ONCE, "the list")
        self._busy: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._identity = b""

    async def copy(
        self,
        claim: LocalClaim,
        *,
        keep: int,
        series: str = "",
        size_bytes: int = 0,
        progress: Progress | None = None,
        own: bool = False,
    ) -> MadeBackup:
        """Backs up the claim, checks the repository, and then forgets all but ``keep`` backups. Makes the repository if needed.

        ``series`` tells claims of one name apart (:data:`veil.features.backups.restic.snapshots.EARLIER_SERIES`). ``size_bytes``
        is the claim's size, if it is known: the result then says whether the backup fits into it.
        """
        if not 1 <= keep <= SNAPSHOTS_MAX or not SERIES.fullmatch(series):
            raise InvalidInput(f"cannot keep {keep} backups of the series {series!r}", hint=f"keep 1 to {SNAPSHOTS_MAX}")
        repository = claim.repository
        directory = claim.directory
        async with self._turn(repository):
            if not await asyncio.to_thread(lambda: presence.is_dir(directory) and not presence.is_symlink(directory)):
                raise BackupFailed(BackupReason.NO_DATA, "the claim has no directory on this node")
            async with self._session(repository, self._settings.timeout_s, own=own, create=True) as session:
                result = await make_copy(session, directory, keep=keep, series=series, progress=progress or _unobserved)
                obstacle = await restore_obstacle(session, result.copy, directory, size_bytes=size_bytes) if size_bytes else ""
                return replace(result, obstacle=obstacle)

    async def copies(self, claim: ListableClaim, *, own: bool = False) -> tuple[StoredBackup, ...]:
        """Returns the backups, the oldest first. There are none only if the server says so."""
        slot = self._lists.hold(claim.repository.namespace, at_most_s=2 * LIST_TIMEOUT_S)  # the session's own limit comes first
        async with slot, self._session(claim.repository, LIST_TIMEOUT_S, own=own) as session:
            return await _copies(session)

    async def restore(
        self,
        claim: LocalClaim,
        *,
        size_bytes: int,
        at_s: float | None = None,
        copy_id: str = "",
        old: Path | None = None,
        progress: Progress | None = None,
        own: bool = False,
    ) -> RestoredBackup:
        """Replaces the directory, which nothing may use, by the backup that :func:`.backups.restic.snapshots.chosen` chooses.

        ``size_bytes`` is the claim's size. What was in the directory is removed, or moved to ``old``: a free name on its disk.
        """
        repository = claim.repository
        directory = claim.directory
        async with self._turn(repository), self._session(repository, self._settings.timeout_s, own=own) as session:
            copy = chosen(await _copies(session), at_s=at_s, copy_id=copy_id)
            return await restore_copy(
                session,
                copy,
                directory,
                size_bytes=size_bytes,
                old=old,
                progress=progress or _unobserved,
                in_share=claim.in_share,
            )

    def _turn(self, repository: ClaimRepository) -> asyncio.Lock:
        return self._busy.setdefault(f"{repository.namespace}/{repository.claim}", asyncio.Lock())

    @contextlib.asynccontextmanager
    async def _session(
        self, repository: ClaimRepository, timeout_s: int, *, own: bool, create: bool = False
    ) -> AsyncIterator[ResticSession]:
        settings = self._settings
        scratch = None
        folder = None
        try:
            async with asyncio.timeout(timeout_s):
                if isinstance(repository.place, FolderPlace):
                    folder = await asyncio.to_thread(repository_folder, repository, settings, create=create)
                user = self._user(repository)
                scratch = Path(tempfile.mkdtemp(prefix="run-", dir=self._home))
                hosts = Hosts(settings.hosts, private=own, setting="VEIL_BACKUP_HOSTS", on="the claim's node")
                yield ResticSession(
                    repository=repository, settings=settings, hosts=hosts, scratch=scratch, folder=folder, user=user
                )
        except TimeoutError as error:
            raise BackupFailed(
                BackupReason.TIMED_OUT, f"restic was not done at {repository.address} after {timeout_s} s"
            ) from error
        except OSError as error:
            why = BackupReason.DISK_FULL if error.errno in (errno.ENOSPC, errno.EDQUOT) else BackupReason.FAILED
            raise BackupFailed(why, f"the node failed: {error.strerror}", hint="ask its operator to check its disk") from error
        finally:
            if scratch:
                await asyncio.to_thread(remove_tree, scratch)

    def _user(self, repository: ClaimRepository) -> str:
        """Returns the name by which this node knows its locks after a restart. It differs from one repository to the next."""
        if not self._identity:
            self._home.mkdir(mode=0o700, parents=True, exist_ok=True)
            for leftover in presence.glob(self._home, "run-*"):
                remove_tree(leftover)
            file = self._home / "identity"
            if not presence.exists(file) or not file.stat().st_size:
                file.write_text(secrets.token_hex(16))
            self._identity = file.read_bytes()
        return "veil-" + hmac.new(self._identity, repository.address.encode(), "sha256").hexdigest()[:16]


async def _copies(session: ResticSession) -> tuple[StoredBackup, ...]:
    listing = await session.snapshots()
    return listing[0] if listing else ()
