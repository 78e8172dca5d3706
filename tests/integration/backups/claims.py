"""A claim with some files, and the engine that copies it."""

import contextlib
import os
import stat
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.integration.backups.repositories import WrittenRepository
from veil.base.settings.groups import BackupSettings
from veil.features.backups.restic.checked_claims import CHECKED, LocalClaim
from veil.features.backups.restic.engine import BackupEngine
from veil.features.backups.restic.failures import BackupFailed
from veil.features.backups.restic.repositories import ClaimRepository, claim_password, claim_secret, parse_repository
from veil.features.backups.restic.snapshots import MadeBackup, RestoredBackup, StoredBackup

TOOLS = Path(__file__).parents[3] / ".setup"
KEY = "the key of the namespace shop"


class CopiedClaim:
    """Its copies go to an empty repository in ``folder``, until a test changes ``secret``."""

    def __init__(self, home: Path, restic: str) -> None:
        self.home, self.data, self.folder = home, home / "claim" / "data", home / "folder"
        self.data.mkdir(parents=True)
        (self.data / "posts").write_text("monday")
        self.secret = {"RESTIC_REPOSITORY": str(self.folder), "RESTIC_PASSWORD": KEY}
        self.settings = BackupSettings(folders=(self.folder,), restic=restic, hosts=("127.0.0.1",), free_mib=0)
        self.written = self.new_repository()

    def new_repository(self) -> WrittenRepository:
        return WrittenRepository(self.folder / "shop" / "files", claim_password(KEY, "shop", "files"))

    def set(self, **settings: Any) -> None:
        self.settings = replace(self.settings, **settings)

    @property
    def repository(self) -> ClaimRepository:
        return parse_repository(claim_secret(self.secret, "shop", "files"), "shop", "files")

    @property
    def checked(self) -> LocalClaim:
        return LocalClaim(proof=CHECKED, repository=self.repository, directory=self.data)

    @property
    def engine(self) -> BackupEngine:
        return BackupEngine(self.settings, self.home / "node")

    async def copy(self, keep: int = 1, **options: Any) -> MadeBackup:
        return await self.engine.copy(self.checked, keep=keep, **options)

    async def copies(self) -> tuple[StoredBackup, ...]:
        return await self.engine.copies(self.checked)

    async def restore(self, size_bytes: int = 64 << 20, **options: Any) -> RestoredBackup:
        return await self.engine.restore(self.checked, size_bytes=size_bytes, **options)

    def is_untouched(self) -> bool:
        return (self.data / "posts").read_text() == "monday" and os.listdir(self.data.parent) == ["data"]


@contextlib.contextmanager
def fails(reason: str, words: str = "") -> Iterator[None]:
    with pytest.raises(BackupFailed) as caught:
        yield
    assert (caught.value.reason, words in caught.value.message) == (reason, True), caught.value.message
    assert caught.value.hint


def described(root: Path) -> dict[str, object]:
    """Returns all that a restore has to keep."""
    found = {}
    for path in (root, *root.rglob("*")):
        said = path.lstat()
        content = os.readlink(path) if path.is_symlink() else path.read_bytes() if stat.S_ISREG(said.st_mode) else None
        found[str(path.relative_to(root))] = (said.st_mode, said.st_uid, said.st_gid, said.st_nlink, said.st_mtime_ns, content)
    return dict(found)
