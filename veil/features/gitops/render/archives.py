"""Reads a chart's or an artifact's archive in memory."""

import io
import tarfile
import zlib
from collections.abc import Mapping

from veil.errors import InvalidInput, NotFound
from veil.features.gitops.build.files import FILES_MAX, below
from veil.features.gitops.build.tree import EntryKind, TreeEntry

UNPACKED_MAX_BYTES = 64 << 20


def unpacked(archive: bytes) -> dict[str, bytes]:
    """Returns the plain files of a .tgz, by path. Raises InvalidInput."""
    files = {}
    size_bytes = 0
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:gz") as tar:
            for count, member in enumerate(tar):
                size_bytes += member.size
                if size_bytes > UNPACKED_MAX_BYTES or count > FILES_MAX:
                    raise InvalidInput(
                        f"the archive holds over {UNPACKED_MAX_BYTES >> 20} MB or {FILES_MAX} files: make it smaller"
                    )
                if member.isfile() and (content := tar.extractfile(member)):
                    files[below("", member.name)] = content.read()
    except tarfile.TarError, OSError, EOFError, zlib.error:
        raise InvalidInput("what was fetched is no .tgz archive: check its address") from None
    return files


class ArchiveTree:
    """Implements :class:`veil.features.gitops.build.tree.Tree` over what :func:`unpacked` returns."""

    def __init__(self, files: Mapping[str, bytes]) -> None:
        self._files = files
        self._folders: dict[str, dict[str, EntryKind]] = {"": {}}
        for path in files:
            kind = EntryKind.FILE
            while path:
                path, _, name = path.rpartition("/")
                self._folders.setdefault(path, {})[name] = kind
                kind = EntryKind.FOLDER

    def folder(self, path: str) -> list[TreeEntry]:
        return [TreeEntry(*entry) for entry in self._folders.get(self.target(path), {}).items()]

    def read(self, path: str) -> bytes:
        if path not in self._files:
            raise NotFound(f"the artifact has no file {path}")
        return self._files[path]

    def target(self, path: str) -> str:
        if path not in self._files and path not in self._folders:
            raise NotFound(f"the artifact has no {path}")
        return path
