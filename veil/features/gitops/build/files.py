"""Reads a commit for a build: through links, within limits, each file once."""

from collections.abc import Callable
from posixpath import join, normpath

from veil.errors import InvalidInput, LimitExceeded, NotFound
from veil.features.gitops.build.tree import EntryKind, Tree
from veil.model.manifest.parse import documents
from veil.model.manifest.validation.explain import near
from veil.model.manifest.values.located import Located

FILES_MAX = 20_000
"""How many files one commit is built from at most; a file that several folders name counts for each of them."""
BYTES_MAX = 128 * 1024 * 1024
"""How many bytes the files of one build hold at most."""


class CommitFiles:
    """Reads the files of one commit. The paths that it returns have no link in them."""

    def __init__(self, tree: Tree, decrypt: Callable[[str, bytes], bytes]) -> None:
        self._decrypt = decrypt
        self._tree = tree
        self._folders: dict[str, dict[str, EntryKind]] = {}
        self._texts: dict[str, bytes] = {}
        self._parsed: dict[str, list[Located]] = {}
        self._bytes = 0
        self._used = 0

    def beside(self, tree: Tree) -> CommitFiles:
        """Returns the files of another commit, which the same keys open."""
        return CommitFiles(tree, self._decrypt)

    def folder(self, path: str) -> dict[str, EntryKind]:
        """Returns what is in a folder, by name and in its order."""
        if path not in self._folders:
            self._folders[path] = {entry.name: entry.kind for entry in sorted(self._tree.folder(path))}
        return self._folders[path]

    def find(self, path: str) -> tuple[str, EntryKind]:
        """Returns where ``path`` leads through all links, and whether that is a file or a folder.

        Raises NotFound; ManifestInvalid for what leads out of the commit or is not fetched.
        """
        try:
            real = self._tree.target(path)
        except NotFound as error:
            raise NotFound(self._missing(path) or error.message) from error
        folder, _, name = real.rpartition("/")
        return real, self.folder(folder)[name] if real else EntryKind.FOLDER

    def _missing(self, path: str) -> str:
        """Returns a message that says which part of ``path`` is missing, and suggests a similar name."""
        here = ""
        for name in path.split("/"):
            known = self.folder(here)
            if name not in known:
                return f"there is no {join(here, name)} in this commit{near(name, list(known))}"
            here = join(here, name)
        return ""

    def text(self, path: str) -> bytes:
        """Returns what :meth:`raw` does, decrypted."""
        return self._decrypt(path, self.raw(path))

    def raw(self, path: str) -> bytes:
        """Returns a file's contents. Raises ManifestInvalid for one that was not fetched, and LimitExceeded."""
        self.count(path)
        if path not in self._texts:
            text = self._tree.read(path)
            self._bytes += len(text)
            if self._bytes > BYTES_MAX:
                raise LimitExceeded(f"with {path} the files hold more than BYTES_MAX={BYTES_MAX} bytes: split the source")
            self._texts[path] = text
        return self._texts[path]

    def documents(self, path: str) -> list[Located]:
        """Returns the documents of a file, none for an empty one. Raises ManifestInvalid besides what :meth:`text` raises."""
        text = self.text(path)
        if path not in self._parsed:
            self._parsed[path] = documents(text, path)
        return self._parsed[path]

    def count(self, path: str) -> None:
        """Counts one use of a file or folder. Raises LimitExceeded."""
        self._used += 1
        if self._used > FILES_MAX:
            raise LimitExceeded(f"with {path} there are more than FILES_MAX={FILES_MAX} files: split the source")


def below(folder: str, path: str) -> str:
    """Returns ``path``, which is relative to ``folder``, from the root of the commit.

    Raises InvalidInput when it leaves the commit.
    """
    if path.startswith("/"):
        raise InvalidInput(f"{path} is an absolute path: write it relative to this folder")
    whole = normpath(join(folder, path))
    if whole == ".." or whole.startswith("../"):
        raise InvalidInput(f"{path} leads out of the repository")
    return "" if whole == "." else whole
