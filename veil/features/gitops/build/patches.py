"""Applies the patches of kustomizations: merge patches, which find containers by name, and JSON patches (RFC 6902)."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from veil.errors import InvalidInput
from veil.features.gitops.build.origins import BuiltObject, Origin, copied, has_metadata
from veil.features.gitops.build.problems import invalid
from veil.features.gitops.build.targets import merge_patch_targets
from veil.model.kube_rules.kustomize import DELETED, PatchInvalid, merged
from veil.model.kube_rules.patches import JSON_PATCH_MAX_OPERATIONS, json_patch
from veil.model.manifest.parse import documents
from veil.model.manifest.validation.explain import near
from veil.model.manifest.values.located import Located, Path


def inline(text: str, around: Located, path: Path, source: Sequence[str]) -> list[Located]:
    """Returns the patches that are written in a kustomization itself, at ``path``, with the lines of that file (``source``)."""
    key = around.line_of(path)
    is_block = source[key - 1].partition(" #")[0].rstrip().rstrip("+-0123456789").endswith(("|", ">")) if key else False
    patches = documents("\n" * (key if is_block else key - 1) + text, around.file)
    return patches if is_block else [replace(patch, lines=dict.fromkeys(patch.lines, key)) for patch in patches]


def the_named(objects: Sequence[BuiltObject], patch: Located, *, all_read: bool) -> list[BuiltObject]:
    """Returns the one object that a merge patch names; none when it may be among those that could not be read.

    Raises ManifestInvalid.
    """
    value = patch.value
    if isinstance(value, list):
        raise invalid(patch, (), "a JSON patch needs a target that says what it changes")
    metadata = value.get("metadata") if isinstance(value, dict) else None
    if not isinstance(metadata, dict) or "name" not in metadata or "kind" not in value:
        raise invalid(patch, (), "does not say what it changes: give it kind and metadata.name, or a target")
    matches = merge_patch_targets(objects, value)
    if len(matches) > 1:
        raise invalid(patch, ("metadata", "name"), _ambiguous(matches, metadata["name"]))
    if not matches and all_read:
        others = [obj.name for obj in objects if obj.kind == value["kind"]]
        raise invalid(
            patch,
            ("metadata", "name"),
            f"there is no {value['kind']} {metadata['name']} for this patch{near(str(metadata['name']), others)}",
        )
    return matches


def _ambiguous(matches: Sequence[BuiltObject], name: str) -> str:
    names = sorted({obj.name for obj in matches})
    if len(names) == 1:
        return f"{len(matches)} objects are called {name}: name the namespace too"
    return f"{len(matches)} objects were called {name}: write the current name, {' or '.join(names)}"


def patched(obj: BuiltObject, patch: Located) -> BuiltObject | None:
    """Returns the object with the patch; None when the patch deletes it. Raises ManifestInvalid."""
    if isinstance(patch.value, list):
        value: Any = _by_operations(obj, patch)
    elif isinstance(patch.value, dict):
        try:
            value = merged(obj.value, _without_identity(patch.value))
        except PatchInvalid as error:
            raise invalid(patch, error.place, error.message) from error
    else:
        raise invalid(patch, (), "a patch is an object (merge patch) or a list of operations (JSON patch)")
    if value is DELETED:
        return None
    if not has_metadata(value):
        raise invalid(patch, (), f"{obj.kind} {obj.name} would be left without a valid kind, metadata or spec")
    return obj.become(value, Origin(patch.file, patch.line_of(())), patch if isinstance(patch.value, dict) else None)


def _without_identity(patch: dict[str, Any]) -> dict[str, Any]:
    """Returns a merge patch without apiVersion, kind, name and namespace, which only select its object."""
    rest = {key: item for key, item in patch.items() if key not in ("apiVersion", "kind")}
    if isinstance(metadata := rest.get("metadata"), dict):
        rest["metadata"] = {key: item for key, item in metadata.items() if key not in ("name", "namespace")}
    return rest


def _by_operations(obj: BuiltObject, patch: Located) -> dict[str, Any]:
    """Applies the operations one after the other, so that a wrong one is reported with its line."""
    if len(patch.value) > JSON_PATCH_MAX_OPERATIONS:
        raise invalid(patch, (), f"{len(patch.value)} operations, JSON_PATCH_MAX_OPERATIONS is {JSON_PATCH_MAX_OPERATIONS}")
    value: dict[str, Any] = copied(obj.value)
    for index, operation in enumerate(patch.value):
        try:
            value = json_patch(value, [operation])
        except InvalidInput as error:
            raise invalid(patch, (index,), f"{obj.kind} {obj.name}: {error.message}") from error
    return value
