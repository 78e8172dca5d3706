"""Applies the patches of kustomizations: merge patches, which find containers by name, and JSON patches (RFC 6902)."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from veil.errors import InvalidInput
from veil.gitops.build.merge_keys import identity, merge_key
from veil.gitops.build.origins import BuiltObject, Origin, copied, has_metadata
from veil.gitops.build.problems import invalid
from veil.gitops.build.targets import named
from veil.kube_rules.patches import JSON_PATCH_MAX_OPERATIONS, json_patch
from veil.manifest.parse import documents
from veil.manifest.validation.explain import near
from veil.manifest.values.located import Located, Path

_DELETED = object()
"""A merge patch makes this of something that it deletes."""


def inline(text: str, around: Located, path: Path, source: Sequence[str]) -> list[Located]:
    """Returns the patches that stand in a kustomization itself, at ``path``, with the lines of that file (``source``)."""
    key = around.line_of(path)
    is_block = source[key - 1].partition(" #")[0].rstrip().rstrip("+-0123456789").endswith(("|", ">")) if key else False
    found = documents("\n" * (key if is_block else key - 1) + text, around.file)
    return found if is_block else [replace(patch, lines=dict.fromkeys(patch.lines, key)) for patch in found]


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
    found = named(objects, value)
    if len(found) > 1:
        raise invalid(patch, ("metadata", "name"), _ambiguous(found, metadata["name"]))
    if not found and all_read:
        others = [obj.name for obj in objects if obj.kind == value["kind"]]
        raise invalid(
            patch,
            ("metadata", "name"),
            f"there is no {value['kind']} {metadata['name']} for this patch{near(str(metadata['name']), others)}",
        )
    return found


def _ambiguous(found: Sequence[BuiltObject], name: str) -> str:
    names = sorted({obj.name for obj in found})
    if len(names) == 1:
        return f"{len(found)} objects are called {name}: name the namespace too"
    return f"{len(found)} objects were called {name}: write the current name, {' or '.join(names)}"


def patched(obj: BuiltObject, patch: Located) -> BuiltObject | None:
    """Returns the object with the patch; None when the patch deletes it. Raises ManifestInvalid."""
    if isinstance(patch.value, list):
        value: Any = _by_operations(obj, patch)
    elif isinstance(patch.value, dict):
        value = _merged(obj.value, _without_identity(patch.value), patch, ())
    else:
        raise invalid(patch, (), "a patch is an object (merge patch) or a list of operations (JSON patch)")
    if value is _DELETED:
        return None
    if not has_metadata(value):
        raise invalid(patch, (), f"{obj.kind} {obj.name} would be left without a valid kind, metadata or spec")
    return obj.become(value, Origin(patch.file, patch.line_of(())), patch if isinstance(patch.value, dict) else None)


def _without_identity(patch: dict[str, Any]) -> dict[str, Any]:
    """A merge patch says by these which object it means, and changes none of them."""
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
            value = _operated(value, operation)
        except InvalidInput as error:
            raise invalid(patch, (index,), f"{obj.kind} {obj.name}: {error.message}") from error
    return value


def _operated(value: dict[str, Any], operation: Any) -> dict[str, Any]:
    """As kustomize has it, a field that is not there can be replaced too; an item of a list cannot."""
    try:
        return json_patch(value, [operation])
    except InvalidInput:
        replaces = isinstance(operation, dict) and operation.get("op") == "replace"
        field = str(operation.get("path")).rpartition("/")[2] if replaces else "-"
        if field == "-" or field.isdigit():
            raise
    return json_patch(value, [operation | {"op": "add"}])


def _merged(old: Any, new: Any, patch: Located, path: Path) -> Any:
    """Returns ``old`` as the merge patch ``new``, at ``path`` of ``patch``, makes it. Nothing given is changed."""
    if isinstance(new, list):
        if merge_key(path):
            return _merged_items(old if isinstance(old, list) else [], new, patch, path)
        items = [_merged(None, item, patch, (*path, index)) for index, item in enumerate(new)]
        return [item for item in items if item is not _DELETED]
    if not isinstance(new, dict):
        return new
    directive = _directive(new, patch, path)
    if directive == "delete":
        return _DELETED
    result = dict(old) if isinstance(old, dict) and directive != "replace" else {}
    for key, item in new.items():
        if key != "$patch":
            result[key] = _DELETED if item is None else _merged(result.get(key), item, patch, (*path, key))
    return {key: item for key, item in result.items() if item is not _DELETED}


def _merged_items(old: list[Any], new: list[Any], patch: Located, path: Path) -> list[Any]:
    """As kustomize has it: what the patch names comes first, in its order, and then the rest."""
    if {"$patch": "replace"} in new:
        old, new = [], [item for item in new if item != {"$patch": "replace"}]
    left = {identity(path, item) or index: item for index, item in enumerate(old)}
    merged = []
    for index, item in enumerate(new):
        own = identity(path, item)
        if own is None:
            raise invalid(patch, (*path, index), f"{merge_key(path)} is missing: a merge patch needs it to find the item")
        merged.append(_merged(left.pop(own, None), item, patch, (*path, index)))
    return [item for item in (*merged, *left.values()) if item is not _DELETED]


def _directive(value: dict[str, Any], patch: Located, path: Path) -> str:
    for key in value:
        if key.startswith("$") and (key != "$patch" or value[key] not in ("delete", "replace", "merge")):
            raise invalid(patch, (*path, key), "is not supported: the only directive is $patch, with delete, replace or merge")
    return str(value.get("$patch", "merge"))
