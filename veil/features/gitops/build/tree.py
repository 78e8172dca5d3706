"""Defines how a build sees the files of one commit."""

from enum import Enum
from typing import NamedTuple, Protocol


class EntryKind(Enum):
    """Says what a name in a folder of a commit is."""

    FILE = "file"
    FOLDER = "folder"
    LINK = "link"
    """The entry is a symbolic link; :meth:`Tree.target` says where it leads."""
    SUBMODULE = "submodule"


class TreeEntry(NamedTuple):
    """Holds one name in a folder."""

    name: str
    kind: EntryKind


class Tree(Protocol):
    """Shows the files of one commit.

    Paths are relative to the root of the repository, with ``/`` and without ``.`` or ``..``; the root is the empty one.
    """

    def folder(self, path: str) -> list[TreeEntry]:
        """Returns what a folder holds, by name. Raises NotFound where there is none."""
        ...

    def read(self, path: str) -> bytes:
        """Returns a file's contents.

        Raises NotFound, or ManifestInvalid for one that is over the limit of a manifest and was not fetched.
        """
        ...

    def target(self, path: str) -> str:
        """Returns where a path leads through every link in it, from the root of the repository.

        Raises NotFound, or ManifestInvalid for one that leaves the repository or is in a submodule.
        """
        ...
