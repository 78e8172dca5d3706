"""Reads plain manifests, and builds kustomizations where the real kustomize cannot.

Everything that is wrong is found in one go. The rules are kustomize's, and `veil explain kustomization` lists Veil's own.
"""

from collections.abc import Sequence
from dataclasses import replace
from posixpath import join

from dulwich.ignore import IgnoreFilter

from veil.errors import InvalidInput, LimitExceeded
from veil.features.gitops.build.changes import changed
from veil.features.gitops.build.files import CommitFiles
from veil.features.gitops.build.generators import generated
from veil.features.gitops.build.kustomization import NAMES, Kustomization, kustomization_in, read
from veil.features.gitops.build.origins import BuiltObject, has_metadata
from veil.features.gitops.build.problems import Problems, invalid
from veil.features.gitops.build.tree import EntryKind
from veil.model.manifest.parse import SUFFIXES
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.manifest.validation.validate import validate_and_judge
from veil.model.manifest.values.located import Located

OBJECTS_MAX = 10_000
"""How many objects one commit has at most."""
BASES_DEPTH_MAX = 16
"""How deep kustomizations may name each other."""

CHART = "Chart.yaml"


class OwnBuild:
    """Runs one build. A problem does not end it: the part that has the problem is left out of the later steps.

    ``ignore`` names files and folders that are no manifests, as .gitignore does.
    """

    def __init__(self, files: CommitFiles, problems: Problems, ignore: Sequence[str] = ()) -> None:
        self.files = files
        self.problems = problems
        self.left_out: list[str] = []
        self._ignored = IgnoreFilter([pattern.encode() for pattern in ignore])
        self._objects = 0
        self._kustomizations = 0

    # where objects come from

    def resource(self, path: str, kind: EntryKind, above: tuple[str, ...]) -> list[BuiltObject]:
        """Returns the objects of a file or folder. ``above`` has the folders of the kustomizations that lead there."""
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
        objects = []
        for manifest in self.manifests_below(path):
            objects += self._manifest(manifest, "name it under `ignore` in the GitSource if it is something else")
        return objects

    def is_chart(self, folder: str) -> bool:
        return CHART in self.files.folder(folder) and not self._ignored.is_ignored(CHART)

    def jsonnet_in(self, folder: str) -> list[str]:
        """Returns the folder's own files of Jsonnet."""
        names = [name for name in self.files.folder(folder) if name.endswith(".jsonnet") and not name.startswith(".")]
        return [join(folder, name) for name in names if not self._ignored.is_ignored(name)]

    def manifests_below(self, folder: str, *, as_flux: bool = False) -> list[str]:
        """Returns the files of a folder without a kustomization; each once, whichever links lead there.

        With ``as_flux``, a folder with a kustomization is returned in place of its files, and is no error.
        """
        manifests: dict[str, None] = {}
        seen = {folder}
        waiting = [(folder, "")]
        while waiting:
            real, relative_path = waiting.pop()
            inner = []
            for name, kind in self.files.folder(real).items():
                path = join(relative_path, name)
                where = Located(None, join(real, name))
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
                    if kind is EntryKind.FOLDER and as_flux and kustomization_in(self.files, target):
                        manifests[target] = None
                    elif kind is EntryKind.FOLDER and self.is_chart(target) and not self._ignored.is_ignored(join(path, CHART)):
                        raise invalid(
                            where, (), "is a chart of Helm: follow that folder, or name it in a HelmRelease and under `ignore`"
                        )
                    elif kind is EntryKind.FOLDER and target not in seen:
                        seen.add(target)
                        inner.append((target, path))
                    elif kind is EntryKind.FILE and name in NAMES:
                        way_out = f"follow {real}, or give {folder or 'the root'} one that names it"
                        raise invalid(where, (), f"is below a folder without a kustomization: {way_out}")
                    elif kind is EntryKind.FILE and name.lower().endswith(SUFFIXES):
                        manifests[target] = None
            waiting += reversed(inner)
        return list(manifests)

    def _manifest(self, path: str, way_out: str) -> list[BuiltObject]:
        """Returns the objects of a file that a kustomization can change."""
        objects = []
        for obj in self.manifest(path, way_out):
            with self.problems.collected(obj):
                if not has_metadata(obj.value):
                    validate_and_judge(obj, kinds=ANCHORED_KINDS)
                objects.append(obj)
        return objects

    def manifest(self, path: str, way_out: str) -> list[BuiltObject]:
        """Returns the objects of a file, unchecked."""
        objects = []
        with self.problems.collected(Located(None, path)):
            for located in (item for document in self.files.documents(path) for item in document.listed()):
                self._objects += 1
                if self._objects > OBJECTS_MAX:
                    raise LimitExceeded(f"with {path} there are more than OBJECTS_MAX={OBJECTS_MAX} objects: split the source")
                with self.problems.collected(located):
                    if not isinstance(located.value, dict) or not {"apiVersion", "kind"} & located.value.keys():
                        raise invalid(located, (), f"is not a manifest, it has neither apiVersion nor kind: {way_out}")
                    objects.append(BuiltObject.of(located))
        return objects

    # what a kustomization makes of them

    def _kustomized(self, kustomization: Kustomization, given: list[BuiltObject], above: tuple[str, ...]) -> list[BuiltObject]:
        """Returns a kustomization's objects. For a component, ``given`` has those of the kustomization that names it."""
        objects = list(given)
        above = (*above, kustomization.folder)
        if len(above) > BASES_DEPTH_MAX:
            raise LimitExceeded(f"{kustomization.folder} is more than BASES_DEPTH_MAX={BASES_DEPTH_MAX} kustomizations deep")
        for path, name in (*kustomization.items("resources"), *kustomization.items("bases")):
            with self.problems.collected(kustomization.located, path):
                resource_objects = self.resource(*kustomization.find(self.files, name, above), above)
                objects += [replace(obj, via=(*obj.via, kustomization.origin(path))) for obj in resource_objects]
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
