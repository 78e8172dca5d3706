"""Builds the objects that a commit describes: plain manifests, or what a kustomization file makes of them.

Everything that is wrong is found in one go, and nothing of a commit with a problem is given out. The rules are kustomize's, with
what is Veil's own in docs/reference/gitsource.md.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from posixpath import join

from dulwich.ignore import IgnoreFilter

from veil.errors import FieldError, InvalidInput, LimitExceeded
from veil.gitops.build.changes import changed
from veil.gitops.build.files import CommitFiles, below
from veil.gitops.build.generators import generated
from veil.gitops.build.kustomization import NAMES, Kustomization, kustomization_in, read
from veil.gitops.build.names import followed
from veil.gitops.build.origins import BuiltObject, has_metadata
from veil.gitops.build.problems import Problems, invalid
from veil.gitops.build.tree import EntryKind, Tree
from veil.manifest.kubernetes.shared_names import written_as
from veil.manifest.parse import SUFFIXES
from veil.manifest.schemas import ANCHORED_KINDS, APPLIED_KINDS, ROLE_KINDS, identity_of
from veil.manifest.validation.roles import NO_TOKENS, is_for_accounts
from veil.manifest.validation.validate import NEEDLESS, GivenObject, refusal_of, validate_and_judge
from veil.manifest.values.located import Located
from veil.types import Obj

OBJECTS_MAX = 10_000
"""How many objects one commit has at most."""
BASES_DEPTH_MAX = 16
"""How deep kustomizations may name each other."""

LOCAL_CONFIG = "config.kubernetes.io/local-config"
"""This annotation marks objects that are there for kustomize alone."""


def build(
    tree: Tree,
    path: str,
    *,
    ignore: Sequence[str] = (),
    namespace: str = "",
    needless: Callable[[FieldError], None] | None = None,
    with_roles: bool = False,
) -> list[GivenObject]:
    """Returns the objects that the folder ``path`` of a commit describes, namespaces first; none for a folder without any.

    ``ignore``: files and folders below ``path`` that are no manifests, as .gitignore names them.
    ``namespace``: where objects go that name none; they are left without when it is empty.
    ``needless`` hears of each object that is left out because its kind is not needed here; without it they are errors.
    Unless ``with_roles``, roles for ServiceAccounts are such objects, and roles for people are errors.

    Raises ManifestInvalid with all that is wrong, each with its file and line.
    """
    building = _Building(CommitFiles(tree), ignore, in_sync=not with_roles)
    where = Located(None, path)
    objects: list[BuiltObject] = []
    try:
        with building.problems.collected(where):
            objects = building.resource(*building.files.find(below("", path.strip("/"))), ())
        built = building.finished(objects, namespace, needless)
        built = built if with_roles else building.without_roles(built, needless)
    except LimitExceeded as error:
        building.problems.add(FieldError(path="", message=error.message, file=path))
    building.problems.tell()
    return sorted(built, key=lambda one: APPLIED_KINDS.index(one.obj["kind"]))


def left_out(tree: Tree, path: str, *, ignore: Sequence[str] = ()) -> list[str]:
    """Returns what :func:`build` does not read below a folder without a kustomization file: ignored, hidden or a submodule."""
    files = CommitFiles(tree)
    folder, kind = files.find(below("", path.strip("/")))
    if kind is not EntryKind.FOLDER or kustomization_in(files, folder):
        return []
    building = _Building(files, ignore)
    building.manifests_below(folder)
    return building.left_out


class _Building:
    """Runs one build. A problem does not end it: what has one is left out of what follows."""

    def __init__(self, files: CommitFiles, ignore: Sequence[str], *, in_sync: bool = True) -> None:
        self._in_sync = in_sync
        self.files = files
        self.problems = Problems()
        self.left_out: list[str] = []
        self._ignored = IgnoreFilter([pattern.encode() for pattern in ignore])
        self._objects = 0
        self._kustomizations = 0

    # where objects come from

    def resource(self, path: str, kind: EntryKind, above: tuple[str, ...]) -> list[BuiltObject]:
        """Returns the objects of a file or folder. ``above``: the folders of the kustomizations that lead there."""
        if kind is EntryKind.FILE:
            return self._manifest(path, "remove it from resources")
        self.files.count(path)
        if file := kustomization_in(self.files, path):
            kustomization = read(self.files, path, file, self.problems)
            if kustomization.is_component:
                raise invalid(kustomization.located, ("kind",), "a Component is named under components, not as a resource")
            self._kustomizations += 1
            number = self._kustomizations
            return [replace(obj, within=(number, *obj.within)) for obj in self._kustomized(kustomization, [], above)]
        found = []
        for manifest in self.manifests_below(path):
            found += self._manifest(manifest, "name it under `ignore` in the GitSource if it is something else")
        return found

    def manifests_below(self, folder: str) -> list[str]:
        """Returns the files of a folder without a kustomization; each once, whichever links lead there."""
        found: dict[str, None] = {}
        seen = {folder}
        waiting = [(folder, "")]
        while waiting:
            real, shown = waiting.pop()
            inner = []
            for name, kind in self.files.folder(real).items():
                path, where = join(shown, name), Located(None, join(real, name))
                if name.startswith(".") or kind is EntryKind.SUBMODULE or self._ignored.is_ignored(path):
                    if kind is not EntryKind.FILE or name.lower().endswith(SUFFIXES):
                        self.left_out.append(where.file)
                    continue
                target = where.file
                with self.problems.collected(where):
                    if kind is EntryKind.LINK:
                        target, kind = self.files.find(where.file)
                    if kind is EntryKind.FOLDER and self._ignored.is_ignored(f"{path}/"):
                        self.left_out.append(where.file)
                        continue
                    if kind is EntryKind.FOLDER and target not in seen:
                        seen.add(target)
                        inner.append((target, path))
                    elif kind is EntryKind.FILE and name in NAMES:
                        way_out = f"follow {real}, or give {folder or 'the root'} one that names it"
                        raise invalid(where, (), f"is below a folder without a kustomization: {way_out}")
                    elif kind is EntryKind.FILE and name.lower().endswith(SUFFIXES):
                        found[target] = None
            waiting += reversed(inner)
        return list(found)

    def _manifest(self, path: str, way_out: str) -> list[BuiltObject]:
        found = []
        with self.problems.collected(Located(None, path)):
            for located in (one for document in self.files.documents(path) for one in document.listed()):
                self._objects += 1
                if self._objects > OBJECTS_MAX:
                    raise LimitExceeded(f"with {path} there are more than OBJECTS_MAX={OBJECTS_MAX} objects: split the source")
                with self.problems.collected(located):
                    if not isinstance(located.value, dict) or not {"apiVersion", "kind"} & located.value.keys():
                        raise invalid(located, (), f"is not a manifest, it has neither apiVersion nor kind: {way_out}")
                    if not has_metadata(located.value):
                        validate_and_judge(located, kinds=ANCHORED_KINDS)
                    found.append(BuiltObject.of(located))
        return found

    # what a kustomization makes of them

    def _kustomized(self, kustomization: Kustomization, given: list[BuiltObject], above: tuple[str, ...]) -> list[BuiltObject]:
        """Returns a kustomization's objects. ``given``: those of the kustomization that names a component."""
        objects, above = list(given), (*above, kustomization.folder)
        if len(above) > BASES_DEPTH_MAX:
            raise LimitExceeded(f"{kustomization.folder} is more than BASES_DEPTH_MAX={BASES_DEPTH_MAX} kustomizations deep")
        for path, name in (*kustomization.items("resources"), *kustomization.items("bases")):
            with self.problems.collected(kustomization.located, path):
                found = self.resource(*kustomization.find(self.files, name, above), above)
                objects += [replace(obj, via=(*obj.via, kustomization.origin(path))) for obj in found]
        objects = generated(objects, kustomization, self.files, self.problems)
        for path, name in kustomization.items("components"):
            with self.problems.collected(kustomization.located, path):
                folder, kind = kustomization.find(self.files, name, above)
                file = kustomization_in(self.files, folder) if kind is EntryKind.FOLDER else ""
                if not file:
                    raise InvalidInput(f"{name} is not a folder with a kustomization file")
                self.files.count(folder)
                component = read(self.files, folder, file, self.problems)
                if not component.is_component:
                    raise InvalidInput(f"{name} has no `kind: Component`: name it under resources")
                objects = self._kustomized(component, objects, above)
        return changed(objects, kustomization, self.files, self.problems)

    # the whole

    def finished(
        self, objects: list[BuiltObject], namespace: str, needless: Callable[[FieldError], None] | None = None
    ) -> list[GivenObject]:
        """Checks each object, and that no two are the same."""
        built = []
        first: dict[tuple[str, str, str], BuiltObject] = {}
        for obj in followed(objects, self.problems):
            if obj.within and (obj.value["metadata"].get("annotations") or {}).get(LOCAL_CONFIG, "false") != "false":
                continue
            if needless is not None and obj.kind in NEEDLESS and obj.kind not in ROLE_KINDS:
                needless(obj.error(("kind",), f"{obj.kind} {obj.name} is left out: {NEEDLESS[obj.kind]}"))
                continue
            with self.problems.collected(obj):
                valid, verdicts = validate_and_judge(
                    obj, kinds=ROLE_KINDS if obj.kind in ROLE_KINDS else ANCHORED_KINDS, in_sync=self._in_sync
                )
                valid = _in_namespace(valid, namespace)
                other = first.setdefault(identity_of(valid), obj)
                if other is not obj and not (obj.kind in ROLE_KINDS and other.value == obj.value):
                    also = f", and both are {valid['kind']}s: give one another name" if other.kind != obj.kind else ""
                    message = f"{other.kind} {obj.name} already exists, {_where(other, obj)}{also}"
                    raise invalid(obj, ("metadata", "name"), message)
                built.append(GivenObject(valid, *obj.begins, written_as(obj.kind, valid), verdicts))
        return built

    def without_roles(self, built: list[GivenObject], needless: Callable[[FieldError], None] | None) -> list[GivenObject]:
        """Returns the other objects. A role for people is a problem: a commit that narrows it must not seem applied."""
        roles = [given for given in built if given.obj["kind"] in ROLE_KINDS]
        beside = [given.obj for given in roles]
        for obj, file, line, *_ in roles:
            if needless is not None and is_for_accounts(obj, beside):
                needless(FieldError("kind", f"{obj['kind']} {obj['metadata']['name']} is left out: {NO_TOKENS}", file, line))
            else:
                self.problems.add(FieldError("kind", refusal_of(obj["kind"]), file, line))
        return [given for given in built if given.obj["kind"] not in ROLE_KINDS]


def _in_namespace(obj: Obj, namespace: str) -> Obj:
    if namespace and identity_of(obj)[1]:
        obj["metadata"].setdefault("namespace", namespace)
    return obj


def _where(other: BuiltObject, obj: BuiltObject) -> str:
    """Returns where the same object is besides: in another place, or in the same one that two entries name."""
    if other.begins != obj.begins:
        return f"in {other.begins}"
    ways = next(((one, two) for one, two in zip(other.via, obj.via, strict=False) if one != two), (*obj.via[:1], *obj.via[:1]))
    return f"for {' and '.join(map(str, dict.fromkeys(ways)))} both name {obj.file}"
