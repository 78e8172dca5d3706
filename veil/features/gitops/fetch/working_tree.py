"""Builds files of this machine as a commit with these files would be built."""

import os
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from veil.base import presence
from veil.base.outbound.hosts import Hosts
from veil.base.settings.values import hosts
from veil.errors import FieldError, ManifestInvalid, NotFound
from veil.features.gitops.build.tree import EntryKind, TreeEntry
from veil.features.gitops.fetch.downloads import Downloads
from veil.features.gitops.fetch.rendering import BuildScope, render
from veil.features.gitops.flux.inputs import StoredSpecs, StoredWanted
from veil.features.gitops.render.programs import RenderPrograms
from veil.model.manifest.parse import MANIFEST_MAX_BYTES
from veil.model.manifest.validation.validate import GivenObject


def build_folder(
    folder: Path, *, left_out: Callable[[str], None], namespace: str = "", stored: Callable[[], StoredSpecs] = dict
) -> list[GivenObject]:
    """Returns the objects that ``folder`` describes, as a GitSource that follows it would find them, and its roles.

    ``left_out`` is called for each object of a kind that is not needed here, and for each warning. Charts see ``namespace``.
    ``stored`` is asked only if a file of Flux needs it.

    Raises ManifestInvalid, with paths relative to the current folder.
    """
    tree = WorkingTree(_repository_of(folder))

    def from_here(file: str) -> str:
        return os.path.relpath(tree.root / file)

    def with_path_from_here(error: FieldError) -> FieldError:
        return error._replace(file=from_here(error.file))

    def relocated(given: GivenObject) -> GivenObject:
        verdicts = tuple(verdict._replace(remark=with_path_from_here(verdict.remark)) for verdict in given.verdicts)
        return given._replace(file=from_here(given.file), verdicts=verdicts)

    scope = BuildScope(path=tree.path_of(folder), name=folder.resolve().name, in_sync=False, namespace=namespace)
    allowed = Hosts(hosts(os.environ.get("VEIL_GIT_HOSTS", "")), private=True, on="this machine")
    try:
        with tempfile.TemporaryDirectory() as scratch, Downloads(allowed, Path(scratch)) as servers:
            try:
                rendered = render(tree, scope, servers, RenderPrograms())
            except StoredWanted:
                rendered = render(tree, replace(scope, stored=stored()), servers, RenderPrograms())
        for remark in (*rendered.needless, *rendered.warnings):
            left_out(str(with_path_from_here(remark)))
        for unit in rendered.units:
            if unit.depends_on:
                left_out(f"{unit.name}: only a GitSource waits for dependsOn")
        return [relocated(given) for given in rendered.objects]
    except ManifestInvalid as invalid:
        raise ManifestInvalid([with_path_from_here(error) for error in invalid.errors], hint=invalid.hint) from None


def _repository_of(folder: Path) -> Path:
    """Returns the root of the folder's repository. Outside a repository that is ``/``, so any other folder can be named."""
    absolute = folder.resolve()
    return next(
        (candidate for candidate in (absolute, *absolute.parents) if presence.exists(candidate / ".git")), Path(absolute.anchor)
    )


class WorkingTree:
    """Implements :class:`veil.features.gitops.build.tree.Tree` over a folder of this machine.

    Files that Git ignores are there, too.
    """

    def __init__(self, root: Path) -> None:
        self.root = root.resolve()

    def path_of(self, path: Path) -> str:
        """Returns ``path`` in the form that the other methods take."""
        relative = path.resolve().relative_to(self.root).as_posix()
        return "" if relative == "." else relative

    def folder(self, path: str) -> list[TreeEntry]:
        try:
            with os.scandir(self.root / path) as entries:
                return [TreeEntry(entry.name, self._kind(entry)) for entry in entries]
        except OSError as error:
            raise NotFound(f"{path or self.root}: {error.strerror}") from None

    def read(self, path: str) -> bytes:
        try:
            with (self.root / path).open("rb") as file:
                content = file.read(MANIFEST_MAX_BYTES + 1)
        except OSError as error:
            raise _invalid(path, f"cannot be read: {error.strerror}") from None
        if len(content) > MANIFEST_MAX_BYTES:
            raise _invalid(path, f"more than MANIFEST_MAX_BYTES={MANIFEST_MAX_BYTES} bytes")
        return content

    def target(self, path: str) -> str:
        try:
            real = (self.root / path).resolve(strict=True)
        except OSError, RuntimeError:
            raise NotFound(f"there is no {path}") from None
        if not real.is_relative_to(self.root):
            raise _invalid(path, "is a link out of the repository")
        inside = [real, *real.parents]
        if any(presence.exists(folder / ".git") for folder in inside[: inside.index(self.root)]):
            raise _invalid(path, "is in a submodule, which is not fetched", hint="follow its repository with another GitSource")
        return self.path_of(real)

    def _kind(self, entry: os.DirEntry[str]) -> EntryKind:
        if entry.is_symlink():
            return EntryKind.LINK
        if not entry.is_dir():
            return EntryKind.FILE
        return EntryKind.SUBMODULE if presence.exists(Path(entry.path) / ".git") else EntryKind.FOLDER


def _invalid(path: str, message: str, *, hint: str = "") -> ManifestInvalid:
    return ManifestInvalid([FieldError(path="", message=message, file=path)], hint=hint)
