"""Reads the files of one commit from Git's own objects: nothing is written under a name that the commit chose."""

import stat
from collections import deque
from collections.abc import Callable, Sequence
from typing import NamedTuple

from dulwich.object_store import BaseObjectStore
from dulwich.objects import Blob, ObjectID
from dulwich.objects import Tree as TreeObject

from veil.errors import FieldError, ManifestInvalid, NotFound
from veil.features.gitops.build.tree import EntryKind, TreeEntry
from veil.model.manifest.parse import MANIFEST_MAX_BYTES

LINKS_MAX = 40
"""How many links may lie on the way to one file, as in Linux."""

_SUBMODULE_MODE = 0o160000
_LFS_POINTER = b"version https://git-lfs.github.com/spec/"


class Found(NamedTuple):
    """Says where a path leads, without links in it."""

    path: str
    kind: EntryKind
    id: ObjectID


class CommitTree:
    """Implements :class:`veil.features.gitops.build.tree.Tree` over Git's objects.

    Links are followed anywhere in a path, inside the commit.

    ``bring`` is called for a file that ``store`` lacks, with the folders that lead to it, and may put it there.
    """

    def __init__(
        self, store: BaseObjectStore, root: ObjectID, bring: Callable[[Sequence[Found], ObjectID], None] | None = None
    ) -> None:
        self._store = store
        self._root = Found("", EntryKind.FOLDER, root)
        self._bring = bring
        self._folders: dict[ObjectID, dict[str, tuple[EntryKind, ObjectID]]] = {}

    def folder(self, path: str) -> list[TreeEntry]:
        entry = self._find(path)
        if entry.kind is not EntryKind.FOLDER:
            raise NotFound(f"{path} is a file, not a folder")
        return [TreeEntry(name, kind) for name, (kind, _) in sorted(self._entries(entry.id).items())]

    def read(self, path: str) -> bytes:
        *way, entry = self._way(path)
        if entry.kind is not EntryKind.FILE:
            raise NotFound(f"{path or 'the root'} is a folder, not a file")
        content = self._blob(entry.id, way)
        if content is None or len(content) > MANIFEST_MAX_BYTES:
            raise _invalid(path, f"more than MANIFEST_MAX_BYTES={MANIFEST_MAX_BYTES} bytes")
        if content.startswith(_LFS_POINTER):
            raise _invalid(path, "is in Git LFS, which is not fetched", hint="keep manifests in Git itself: git lfs untrack")
        return content

    def target(self, path: str) -> str:
        return self._find(path).path

    def _find(self, path: str) -> Found:
        return self._way(path)[-1]

    def _way(self, path: str) -> list[Found]:
        """Returns the way from the root to where a path ends.

        Each name is looked up in the folder before it; a link's names take its place.
        """
        way = [self._root]
        todo = deque(path.split("/"))
        links = 0
        while todo:
            name = todo.popleft()
            if name in ("", "."):
                continue
            if name == "..":
                if len(way) == 1:
                    raise _invalid(path, "leads out of the repository")
                way.pop()
                continue
            here = way[-1]
            kind, id_ = self._entries(here.id).get(name, (None, None)) if here.kind is EntryKind.FOLDER else (None, None)
            if kind is None or id_ is None:
                if links:
                    raise _invalid(path, f"is a link to {f'{here.path}/{name}'.lstrip('/')}, which the commit does not have")
                raise NotFound(f"the commit has no {path}")
            if kind is EntryKind.SUBMODULE:
                raise _invalid(
                    path, "is in a submodule, which is not fetched", hint="follow its repository with another GitSource"
                )
            if kind is EntryKind.LINK:
                links += 1
                target = (self._blob(id_, way) or b"/").decode(errors="replace")
                if target.startswith("/") or links > LINKS_MAX:
                    raise _invalid(path, "is a circular link" if links > LINKS_MAX else "is a link out of the repository")
                todo.extendleft(reversed(target.split("/")))
                continue
            way.append(Found(f"{here.path}/{name}".lstrip("/"), kind, id_))
        return way

    def _entries(self, folder: ObjectID) -> dict[str, tuple[EntryKind, ObjectID]]:
        if folder not in self._folders:
            tree = self._store[folder]
            assert isinstance(tree, TreeObject)
            self._folders[folder] = {
                entry.path.decode(errors="backslashreplace"): (_kind(entry.mode), entry.sha) for entry in tree.iteritems()
            }
        return self._folders[folder]

    def _blob(self, id_: ObjectID, way: Sequence[Found]) -> bytes | None:
        """Returns a file's contents, or None if it was too large to be fetched."""
        if self._bring is not None and id_ not in self._store:
            self._bring(way, id_)
        try:
            blob = self._store[id_]
        except KeyError:
            return None
        assert isinstance(blob, Blob)
        return blob.data


def _kind(mode: int) -> EntryKind:
    if mode == _SUBMODULE_MODE:
        return EntryKind.SUBMODULE
    if stat.S_ISLNK(mode):
        return EntryKind.LINK
    return EntryKind.FOLDER if stat.S_ISDIR(mode) else EntryKind.FILE


def _invalid(path: str, message: str, *, hint: str = "") -> ManifestInvalid:
    return ManifestInvalid([FieldError(path="", message=message, file=path)], hint=hint)
