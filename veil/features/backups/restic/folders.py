"""Finds a claim's repository in a folder that the operator gave.

The Secret has to name such a folder itself. If it could name a path below, one namespace could write into another's repository.
"""

from pathlib import Path

from veil.base import presence
from veil.base.settings.groups import BackupSettings
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.repositories import ClaimRepository
from veil.features.backups.restic.space import SpaceWatch


def repository_folder(repository: ClaimRepository, settings: BackupSettings, *, create: bool) -> Path | None:
    """Returns the repository's directory; None if there is none. Blocks. Raises BackupFailed."""
    folder = Path(repository.place.path)
    if folder not in settings.folders:
        raise BackupFailed(
            BackupReason.FORBIDDEN,
            f"the operator of the claim's node has not given {folder} for backups",
            hint="set RESTIC_REPOSITORY to exactly one of the folders in that node's VEIL_BACKUP_FOLDERS, or ask for this one",
        )
    try:
        path = folder.resolve(strict=True)
        for name in (repository.namespace, repository.claim):
            path /= name
            if presence.is_symlink(path):
                raise BackupFailed(BackupReason.FORBIDDEN, f"{repository.address} leads through a link", hint="remove the link")
            if create:
                path.mkdir(mode=0o700, exist_ok=True)
        if presence.exists(path / "config") or not any(presence.glob(path, "keys/*")):
            return path if presence.exists(path) else None
    except OSError as error:
        raise BackupFailed(
            BackupReason.REPOSITORY_FULL if "space" in str(error.strerror) else BackupReason.UNREACHABLE,
            f"the folder {folder} cannot be used: {error.strerror}",
            hint="ask the node's operator whether it is mounted and has room",
        ) from error
    raise BackupFailed(BackupReason.DAMAGED, f"{repository.address} has keys and has lost its file `config`")


def folder_watch(directory: Path, repository: ClaimRepository, settings: BackupSettings) -> SpaceWatch:
    """Returns the limits of a folder: what the namespace may have in it, and what stays free."""
    return SpaceWatch(
        directory.parent,
        most_bytes=settings.folder_gib << 30,
        free_bytes=settings.free_mib << 20,
        too_large=BackupFailed(
            BackupReason.REPOSITORY_FULL,
            f"the namespace's backups in {repository.place} exceed {settings.folder_gib} GiB",
            hint="ask the node's operator to raise VEIL_BACKUP_FOLDER_GIB, or name another place",
        ),
        disk_full=BackupFailed(BackupReason.REPOSITORY_FULL, f"{repository.place} has under {settings.free_mib} MiB free"),
    )
