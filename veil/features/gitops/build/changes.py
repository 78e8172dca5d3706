"""Applies a kustomization to its objects, field by field in kustomize's order."""

from typing import Any

from veil.errors import InvalidInput
from veil.features.gitops.build import patches
from veil.features.gitops.build.files import CommitFiles
from veil.features.gitops.build.images import with_image
from veil.features.gitops.build.kustomization import Kustomization
from veil.features.gitops.build.metadata import with_metadata
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.problems import Problems
from veil.features.gitops.build.targets import targeted
from veil.features.gitops.build.tree import EntryKind
from veil.model.manifest.values.located import Located, Path

SCALED = ("Workload", "Deployment", "StatefulSet")
"""These kinds have a number of replicas."""


def changed(
    objects: list[BuiltObject], kustomization: Kustomization, files: CommitFiles, problems: Problems
) -> list[BuiltObject]:
    """Returns the objects as the kustomization changes them. A change that has a problem is left out, and the problem kept."""
    return _Changes(kustomization, files, problems).apply(objects)


class _Changes:
    def __init__(self, kustomization: Kustomization, files: CommitFiles, problems: Problems) -> None:
        self._kustomization = kustomization
        self._files = files
        self._problems = problems

    def apply(self, objects: list[BuiltObject]) -> list[BuiltObject]:
        kustomization = self._kustomization
        for path, text in kustomization.items("patchesStrategicMerge"):
            entry = {"patch": text} if "\n" in text else {"path": text}
            objects = self._patched(objects, entry, path, path)
        for path, entry in kustomization.items("patches"):
            objects = self._patched(objects, entry, path, (*path, "patch"))
        objects = [with_metadata(obj, kustomization) for obj in objects]
        for path, entry in kustomization.items("patchesJson6902"):
            objects = self._patched(objects, entry, path, (*path, "patch"))
        for path, entry in kustomization.items("replicas"):
            objects = self._scaled(objects, entry, path)
        for path, entry in kustomization.items("images"):
            results = [with_image(obj, entry, kustomization.origin(path)) for obj in objects]
            objects = [obj for obj, _ in results]
            self._require(
                any(has_matched for _, has_matched in results), (*path, "name"), f"no container has the image {entry['name']}"
            )
        return objects

    def _patched(self, objects: list[BuiltObject], entry: dict[str, Any], path: Path, inline: Path) -> list[BuiltObject]:
        """Changes the objects by the patches of an entry at ``path``; ``inline`` is the path of its inline patches."""
        with self._problems.collected(self._kustomization.located, path):
            for patch in self._patches(entry, inline):
                with self._problems.collected(patch):
                    objects = self._patched_by(objects, patch, (*path, "target") if "target" in entry else ())
        return objects

    def _patches(self, entry: dict[str, Any], inline: Path) -> list[Located]:
        if ("path" in entry) == ("patch" in entry):
            raise InvalidInput("needs either path or patch")
        if "patch" in entry:
            documents = patches.inline(entry["patch"], self._kustomization.located, inline, self._kustomization.source)
        else:
            path, kind = self._kustomization.find(self._files, entry["path"])
            if kind is not EntryKind.FILE:
                raise InvalidInput(f"{entry['path']} is a folder, not a patch")
            documents = self._files.documents(path)
        if not documents:
            raise InvalidInput("there is no patch in it")
        return documents

    def _patched_by(self, objects: list[BuiltObject], patch: Located, target: Path) -> list[BuiltObject]:
        if target:
            targets = targeted(objects, self._kustomization.located, target)
            self._require(bool(targets), target, "matches no object")
        else:
            targets = patches.the_named(objects, patch, all_read=not self._problems)
        chosen = {id(obj) for obj in targets}
        results = [patches.patched(obj, patch) if id(obj) in chosen else obj for obj in objects]
        return [obj for obj in results if obj is not None]

    def _scaled(self, objects: list[BuiltObject], entry: dict[str, Any], path: Path) -> list[BuiltObject]:
        target_ids = {id(obj) for obj in objects if obj.kind in SCALED and entry["name"] in (obj.name, *obj.names)}
        self._require(bool(target_ids), (*path, "name"), f"there is no {', '.join(SCALED[:-1])} or {SCALED[-1]} {entry['name']}")
        origin = self._kustomization.origin((*path, "count"))
        return [obj.put(("spec", "replicas"), entry["count"], origin) if id(obj) in target_ids else obj for obj in objects]

    def _require(self, has_matched: bool, path: Path, message: str) -> None:
        """Reports a change that matches nothing. After another problem it does not, because the target may be unreadable."""
        if not has_matched and not self._problems:
            self._problems.add(self._kustomization.located.error(path, message))
