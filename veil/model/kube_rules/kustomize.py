"""Applies a merge patch as kustomize does. Pure: nothing given is changed.

It differs from a :mod:`strategic <veil.model.kube_rules.strategic>` one. The items that the patch names come first, two ports
with one number are two items, a map that is deleted leaves no empty one, and ``$patch`` is the only directive.
"""

from typing import Any

from veil.errors import InvalidInput
from veil.model.kube_rules.merge_keys import MERGE_KEYS, identifying_fields

Place = tuple[str | int, ...]
"""Holds the names and indices that lead to a part of a patch."""

DELETED = object()
""":func:`merged` returns this for a value that the patch deletes."""

_REPLACED = ("schedulingGates", "resourceClaims", "conditions", "ownerReferences")
"""kustomize merges these lists. Veil replaces them, so that a folder gives the same objects in every release."""


class PatchInvalid(InvalidInput):
    """The part of a patch at ``place`` is wrong."""

    def __init__(self, place: Place, message: str) -> None:
        super().__init__(message)
        self.place = place


def identity(place: Place, item: Any) -> tuple[str | int, ...] | None:
    """Returns what tells an item of the list at ``place`` from the others; None where only its index does."""
    key = _key_at(place)
    if not (key and isinstance(item, dict) and isinstance(item.get(key), str | int)):
        return None
    _, *others = identifying_fields(str(place[-1]), item).values()
    return key, item[key], *map(str, others)


def merged(old: Any, patch: Any, place: Place = ()) -> Any:
    """Returns ``old`` with the patch, or DELETED. Raises PatchInvalid."""
    if isinstance(patch, list):
        if _key_at(place):
            return _merged_items(old if isinstance(old, list) else [], patch, place)
        items = [merged(None, item, (*place, index)) for index, item in enumerate(patch)]
        return [item for item in items if item is not DELETED]
    if not isinstance(patch, dict):
        return patch
    directive = _directive(patch, place)
    if directive == "delete":
        return DELETED
    result = dict(old) if isinstance(old, dict) and directive != "replace" else {}
    for key, item in patch.items():
        if key != "$patch":
            result[key] = DELETED if item is None else merged(result.get(key), item, (*place, key))
    return {key: item for key, item in result.items() if item is not DELETED}


def _merged_items(old: list[Any], patch: list[Any], place: Place) -> list[Any]:
    if {"$patch": "replace"} in patch:
        old = []
        patch = [item for item in patch if item != {"$patch": "replace"}]
    unpatched = {identity(place, item) or index: item for index, item in enumerate(old)}
    patched = []
    for index, item in enumerate(patch):
        item_identity = identity(place, item)
        if item_identity is None:
            raise PatchInvalid((*place, index), f"{_key_at(place)} is missing: a merge patch needs it to find the item")
        patched.append(merged(unpatched.pop(item_identity, None), item, (*place, index)))
    return [item for item in (*patched, *unpatched.values()) if item is not DELETED]


def _key_at(place: Place) -> str:
    """Returns the key of the list at ``place`` of an object; empty for one that is replaced as a whole."""
    field = str(place[-1]) if place else ""
    if field != "ports":
        return MERGE_KEYS[field][0] if field in MERGE_KEYS and field not in _REPLACED else ""
    if place == ("spec", "ports"):
        return "port"
    return "containerPort" if place[-3:-2] in (("containers",), ("initContainers",)) else ""


def _directive(patch: dict[str, Any], place: Place) -> str:
    for key in patch:
        if key.startswith("$") and (key != "$patch" or patch[key] not in ("delete", "replace", "merge")):
            raise PatchInvalid((*place, key), "is not supported: the only directive is $patch, with delete, replace or merge")
    return str(patch.get("$patch", "merge"))
