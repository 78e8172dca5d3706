"""Fetches large repositories in parts: their folders first, and of their files only those that the build reads.

A repository with few files below 1 MB is fetched whole, because every further request costs time.
"""

from collections.abc import Sequence

from dulwich.objects import ObjectID
from dulwich.repo import Repo

from veil.errors import CommitGone, LimitExceeded
from veil.features.gitops.fetch import transport
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.commits import Found
from veil.model.manifest.parse import MANIFEST_MAX_BYTES

WHOLE_MAX_BYTES = 8 << 20
"""What a server may send of a commit before only its folders are asked for."""

SMALL_FILES = f"blob:limit={MANIFEST_MAX_BYTES + 1}"
NO_FILES = "blob:none"
ONE_FILE_MAX_BYTES = MANIFEST_MAX_BYTES + (64 << 10)
"""How many bytes a server may send for one file, with what it says about it."""


class FileFetcher:
    """Brings files of the commit ``want`` into ``repository``, which has its folders."""

    def __init__(self, remote: Remote, repository: Repo, want: str, path: str) -> None:
        """``path`` is the followed folder, which is fetched all at once. Files in the folders above it come one by one."""
        self._remote = remote
        self._repository = repository
        self._want = want
        self._path = path.strip("/")
        self._asked: set[ObjectID] = set()
        self._is_whole = False

    def bring(self, way: Sequence[Found], file: ObjectID) -> None:
        """Fetches a file that is read, and with it what is likely to be read next. ``way`` has the folders above it."""
        followed = next((folder for folder in way if folder.path == self._path), None)
        around = way[-1]
        alone = followed is None and f"{self._path}/".startswith(f"{around.path}/".lstrip("/"))
        wanted = file if alone else (followed or around).id
        if self._is_whole or wanted in self._asked:
            return
        self._asked.add(wanted)
        limit = ONE_FILE_MAX_BYTES if alone else None
        try:
            transport.fetch(self._remote, self._repository, wanted.decode(), leave=SMALL_FILES, at_most_bytes=limit)
        except LimitExceeded:
            return  # the reader of the file finds that it is not there
        except CommitGone:  # a server that gives whole commits only
            self._is_whole = True
            transport.fetch(self._remote, self._repository, self._want, depth=1, leave=SMALL_FILES)


def fetch(remote: Remote, repository: Repo, want: str, path: str) -> FileFetcher | None:
    """Fetches the commit ``want`` without its large files. Returns a fetcher for the other files, unless they are there."""
    try:
        transport.fetch(remote, repository, want, depth=1, leave=SMALL_FILES, at_most_bytes=WHOLE_MAX_BYTES)
    except LimitExceeded:
        transport.fetch(remote, repository, want, depth=1, leave=NO_FILES)
        return FileFetcher(remote, repository, want, path)
    return None
