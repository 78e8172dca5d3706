"""The files of one commit, as whoever builds manifests from them sees them."""

from enum import Enum
from typing import NamedTuple, Protocol


class EntryKind(Enum):
    """What a name in a folder of a commit is."""

    FILE = "file"
    FOLDER = "folder"
    LINK = "link"
    """A symbolic link; :meth:`Tree.target` says where it leads."""
    SUBMODULE = "submodule"


class TreeEntry(NamedTuple):
    """One name in a folder."""

    name: str
    kind: EntryKind


class Tree(Protocol):
    """Paths are relative to the root of the repository, with ``/`` and without ``.`` or ``..``; the root is the empty one."""

    def folder(self, path: str) -> list[TreeEntry]:
        """What a folder holds, by name. Raises NotFound where there is none."""
        ...

    def read(self, path: str) -> bytes:
        """A file. Raises NotFound, or ManifestInvalid for one that is over the limit of a manifest and was not fetched."""
        ...

    def target(self, path: str) -> str:
        """Where a path leads through every link in it, from the root of the repository.

        Raises NotFound, or ManifestInvalid for one that leaves the repository or is in a submodule.
        """
        ...
