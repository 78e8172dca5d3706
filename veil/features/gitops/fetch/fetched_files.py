"""Keeps what the builds of one GitSource have fetched from other servers, in a folder of that source alone. Blocks.

A file is named by the digest of its content. A record beside it says which question it answers. Several builds may use the folder
at once, and any may be killed: so what is missing or damaged counts as never fetched.
"""

import errno
import hashlib
import os
import shutil
from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replacing
from veil.base.types import Obj

STORE_MAX_BYTES = 256 << 20
STORE_MAX_FILES = 4096
"""What one source keeps at most. The files that were used longest ago go first."""

NODE_MAX_BYTES = 2 << 30
"""What all sources together keep after a sweep of the node."""

BLOCK_BYTES = 4096
"""A file counts for at least this much of NODE_MAX_BYTES."""

UNUSED_MAX_S = 30 * 86400.0
"""How long a file stays after its last use, so that a revert finds it."""

_STORES = "sources"


class Answer(msgspec.Struct, frozen=True):
    """Holds what a server has given."""

    content: bytes
    validators: dict[str, str] = {}
    """Lets the next request ask whether that has changed: an ETag, a date, a manifest's digest or a commit."""
    warning: str = ""
    asked_s: float = 0.0
    """When the server last confirmed it."""
    request: str = ""
    """Names the last `veil gitops reconcile` before that."""


class FetchedFiles:
    """Holds the store in ``folder``, for one build that began at ``now_s``. A ``question`` is a digest.

    It finds only what was kept for the same ``reader``, which begins the names of its files.
    """

    def __init__(self, folder: Path, now_s: float, reader: str = "") -> None:
        self._reader = reader
        self._folder = folder
        self._now_s = int(now_s)

    def content(self, digest: str) -> bytes | None:
        """Returns the file with this SHA-256, which a server may have named."""
        name = digest.removeprefix("sha256:")
        content = self._read(name) if name.isalnum() else None
        return content if content is not None and hashlib.sha256(content).hexdigest() == name else None

    def answer(self, question: str) -> Answer | None:
        try:
            digest, record = msgspec.json.decode(self._read(f"{question}.json") or b"", type=tuple[str, Answer])
        except msgspec.DecodeError, UnicodeError:
            return None
        content = self.content(digest)
        return None if content is None else msgspec.structs.replace(record, content=content)

    def keep(self, question: str, answer: Answer) -> None:
        """Stores an answer. Raises OSError, also if this build's own files leave no room."""
        digest = hashlib.sha256(answer.content).hexdigest()
        if self.content(digest) is None:
            self._write(digest, answer.content)
        self._write(f"{question}.json", msgspec.json.encode((digest, msgspec.structs.replace(answer, content=b""))))

    def sweep(self, room_bytes: int = 0) -> bool:
        """Removes old files, and returns whether one more of this size fits. Files that this build has used stay."""
        files = _files_in(self._folder)
        size_bytes = room_bytes + sum(size for _, size, _ in files)
        count = len(files)
        for used_s, size, path in sorted(files):
            is_full = size_bytes > STORE_MAX_BYTES or count >= STORE_MAX_FILES
            if used_s != self._now_s and (is_full or used_s < self._now_s - UNUSED_MAX_S):
                path.unlink(missing_ok=True)
                size_bytes -= size
                count -= 1
        return size_bytes <= STORE_MAX_BYTES and count < STORE_MAX_FILES

    def _read(self, name: str) -> bytes | None:
        path = self._folder / (self._reader + name)
        try:
            content = path.read_bytes()
        except OSError:
            return None
        self._note_use(path)
        return content

    def _write(self, name: str, content: bytes) -> None:
        if not self.sweep(len(content)):
            raise OSError(errno.EDQUOT, f"one build needs more than {STORE_MAX_BYTES >> 20} MB or {STORE_MAX_FILES} files")
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        path = self._folder / (self._reader + name)
        with replacing(path, draft=self._folder / f"{os.getpid()}.new") as file:
            file.write(content)
        self._note_use(path)

    def _note_use(self, path: Path) -> None:
        with suppress(OSError):
            os.utime(path, (self._now_s, self._now_s))


def store_of(base: Path, source: Obj) -> Path:
    """Returns the folder of a source's store. Its author chooses the uid, so the namespace counts too."""
    identity = [source["metadata"].get(key) for key in ("namespace", "name", "uid")]
    return base / _STORES / hashlib.sha256(msgspec.json.encode(identity)).hexdigest()


def sweep_stores(base: Path, sources: Iterable[Obj], now_s: float) -> None:
    """Removes the stores of all sources but these, old files, and what passes NODE_MAX_BYTES.

    For that limit, the namespace that holds most loses the file that it used longest ago.
    """
    namespaces = {store_of(base, source): source["metadata"].get("namespace") for source in sources}
    files: dict[str, list[tuple[float, int, Path]]] = defaultdict(list)
    for folder in presence.glob(base / _STORES, "*"):
        if folder in namespaces:
            FetchedFiles(folder, now_s).sweep()
            files[namespaces[folder]] += [(used_s, max(size, BLOCK_BYTES), path) for used_s, size, path in _files_in(folder)]
        else:
            shutil.rmtree(folder, ignore_errors=True)
    held_bytes: Counter[str] = Counter()
    for namespace, own in files.items():
        own.sort(reverse=True)
        held_bytes[namespace] = sum(size for _, size, _ in own)
    while held_bytes.total() > NODE_MAX_BYTES:
        [(namespace, _)] = held_bytes.most_common(1)
        _, size, path = files[namespace].pop()
        path.unlink(missing_ok=True)
        held_bytes[namespace] -= size


def _files_in(folder: Path) -> list[tuple[float, int, Path]]:
    """Returns the last use, the size and the path of each file."""
    files = []
    for path in presence.glob(folder, "*"):
        with suppress(FileNotFoundError):
            status = path.stat()
            files.append((status.st_mtime, status.st_size, path))
    return files
