"""Runs restic's commands at one repository, for one backup, list or restore."""

import os
import shutil
import ssl
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from veil.base.confinement import jail
from veil.base.outbound.hosts import Hosts
from veil.base.settings.groups import BackupSettings
from veil.features.backups.restic.diagnosis import explained, is_absent
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.invocation import AUTHORITIES, CACHE, REPOSITORY, RESTIC, SSH, SSH_LOG, invocation
from veil.features.backups.restic.process import ResticOutcome, ResticProcess
from veil.features.backups.restic.relay import RepositoryRelay, inside_address
from veil.features.backups.restic.repositories import ClaimRepository, FolderPlace, SftpPlace
from veil.features.backups.restic.snapshots import StoredBackup, read_snapshots
from veil.features.backups.restic.space import SpaceWatch, free_bytes

CACHE_MAX_BYTES = 2 << 30
"""What restic may keep on the node's disk of a repository's index and directories. Without that much room it keeps nothing."""

SSH_LOG_MAX_BYTES = 1 << 16
"""How many bytes of errors ssh may write in one run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ResticSession:
    """Runs restic at one repository.

    ``scratch`` is an empty directory, ``folder`` the repository if it is a folder, and ``user`` the name in this node's locks.
    """

    repository: ClaimRepository
    settings: BackupSettings
    hosts: Hosts
    scratch: Path
    folder: Path | None
    user: str

    async def attempt(
        self,
        *arguments: str,
        directories: Mapping[str, tuple[Path, bool]] | None = None,
        line: Callable[[bytes], object] = len,
        watches: Sequence[Callable[[], None]] = (),
        file_bytes: int = 0,
    ) -> ResticOutcome:
        """Runs a command and returns how it ended. Raises BackupFailed for a limit, and for a server that is out of reach.

        ``directories``: what else restic sees, each with whether it may write there. ``file_bytes``: how large a file may get.
        """
        place = self.repository.place
        call = invocation(self.repository, self.settings)
        mounts = dict(directories or {})
        restores = arguments[0] == "restore"
        if self.folder:
            mounts[REPOSITORY] = (self.folder, "--no-lock" not in arguments)
        cached = not self.folder and free_bytes(self.scratch) > CACHE_MAX_BYTES + (self.settings.free_mib << 20)
        if cached:
            mounts[CACHE] = (self._scratch_directory("cache"), True)
            watches = (*watches, self._cache_watch())
        log = self.scratch / "ssh-log"
        log.write_bytes(b"")
        if isinstance(place, SftpPlace):  # the file alone: in a directory, a forged backup could put a link in its place
            mounts[SSH_LOG] = (log, True)
        plan = {
            "root": str(self._scratch_directory("root")),
            "command": [RESTIC, *call.options, *(("--cache-dir", CACHE) if cached else ("--no-cache",)), *arguments],
            "environment": {**call.environment, "USER": self.user},
            "files": {**call.files, "/etc/passwd": f"{self.user}:x:{os.geteuid()}:{os.getegid()}::/veil:/bin/sh\n"},
            "programs": self._programs(),
            "directories": {inside: (str(path), writable) for inside, (path, writable) in mounts.items()},
            "listen": None if isinstance(place, FolderPlace) else inside_address(place),
            "capabilities": [jail.DAC_OVERRIDE, *((jail.CHOWN, jail.FOWNER, jail.FSETID) if restores else ())],
            "memory_bytes": self.settings.memory_mib << 20,
            "file_bytes": file_bytes,
        }

        def watch() -> None:
            if log.stat().st_size > SSH_LOG_MAX_BYTES:
                raise BackupFailed(
                    BackupReason.UNREACHABLE, f"the server of {self.repository.address} does not speak ssh properly"
                )
            for check in watches:
                check()

        relay = None if isinstance(place, FolderPlace) else RepositoryRelay(place, self.hosts)
        outcome = await ResticProcess(relay, line=line, watch=watch, stall_s=self.settings.stall_s).run(plan)
        with log.open(errors="replace") as log_file:
            outcome.complaints[:0] = log_file.read(SSH_LOG_MAX_BYTES).splitlines()
        return outcome

    async def run(self, *arguments: str) -> None:
        """Runs a command that has to succeed. Raises BackupFailed."""
        if (outcome := await self.attempt(*arguments)).code:
            raise self.failure(outcome)

    def failure(self, outcome: ResticOutcome) -> BackupFailed:
        """Returns why a command failed."""
        return explained(outcome.code, outcome.complaints, self.repository)

    async def snapshots(self) -> tuple[tuple[StoredBackup, ...], tuple[str, ...]] | None:
        """Returns the backups and the ids of unproven snapshots; None if there is no repository. It ignores locks."""
        if isinstance(self.repository.place, FolderPlace) and not self.folder:
            return None
        printed: list[bytes] = []
        outcome = await self.attempt("snapshots", "--no-lock", "--json", line=printed.append)
        if outcome.code and is_absent(outcome.complaints):
            return None
        if outcome.code:
            raise self.failure(outcome)
        listing = read_snapshots(printed[-1] if printed else b"")
        if skipped := [line for line in outcome.complaints if line.startswith(("Ignoring", "could not load"))]:
            raise explained(1, skipped, self.repository)  # restic lists the others and succeeds, and the newest may be missing
        return listing

    def _scratch_directory(self, name: str) -> Path:
        (self.scratch / name).mkdir(exist_ok=True)
        return self.scratch / name

    def _cache_watch(self) -> SpaceWatch:
        return SpaceWatch(
            self.scratch / "cache",
            most_bytes=CACHE_MAX_BYTES,
            free_bytes=self.settings.free_mib << 20,
            too_large=BackupFailed(
                BackupReason.TOO_LARGE,
                f"the index and the directories of {self.repository.address} exceed {CACHE_MAX_BYTES >> 30} GiB",
                hint="forget some backups with restic by hand, and keep fewer",
            ),
            disk_full=BackupFailed(BackupReason.DISK_FULL, f"the node's disk has under {self.settings.free_mib} MiB free"),
        )

    def _programs(self) -> dict[str, str]:
        wanted = {RESTIC: self.settings.restic, **({SSH: "ssh"} if isinstance(self.repository.place, SftpPlace) else {})}
        paths = {}
        for inside, name in wanted.items():
            if not (path := shutil.which(name)):
                raise BackupFailed(BackupReason.UNAVAILABLE, f"the claim's node has no {Path(name).name}")
            paths[inside] = path
        authorities = ssl.get_default_verify_paths().cafile
        return {**paths, AUTHORITIES: authorities} if authorities else paths
