"""Applies Kubernetes' strategic merge patches, which kubectl sends for Kubernetes' own kinds.

Lists of some fields are merged item by item, by a key of their items; all other lists are replaced. Which these are is a part
of Kubernetes' types, and clients know it as well: ``MERGE_KEYS`` has them for the kinds that are served.
https://kubernetes.io/docs/tasks/manage-kubernetes-objects/update-api-object-kubectl-patch/
"""

import copy
from typing import Any

from veil.errors import InvalidInput
from veil.manifest.values.patches import merge
from veil.types import Obj

MERGE_KEYS: dict[str, tuple[str, ...]] = {
    "containers": ("name",),
    "initContainers": ("name",),
    "volumes": ("name",),
    "env": ("name",),
    "imagePullSecrets": ("name",),
    "ports": ("containerPort", "port"),
    "volumeMounts": ("mountPath",),
    "hostAliases": ("ip",),
    "topologySpreadConstraints": ("topologyKey",),
    "conditions": ("type",),
    "ownerReferences": ("uid",),
}
"""The lists of these fields are merged, by the first of the named keys that an item has."""

_SETS = ("finalizers",)
"""These fields have lists of texts that are merged."""

_DIRECTIVE, _ORDER, _DELETED, _RETAINED = "$patch", "$setElementOrder/", "$deleteFromPrimitiveList/", "$retainKeys"


def strategic(target: Obj, patch: Any) -> Obj:
    """Returns ``target`` after a strategic merge patch. Raises InvalidInput."""
    if not isinstance(patch, dict):
        raise InvalidInput("a strategic merge patch is an object")
    merged: Obj = _map(target, patch)
    return merged


def _map(target: Any, patch: Obj) -> Any:
    directive = patch.get(_DIRECTIVE)
    if directive not in (None, "merge", "replace", "delete"):
        raise InvalidInput(f"{_DIRECTIVE}: one of merge, replace and delete, not {directive!r}")
    if directive == "delete":
        return {}
    result = dict(target) if isinstance(target, dict) and directive != "replace" else {}
    if _RETAINED in patch:
        result = {key: value for key, value in result.items() if key in _texts(patch[_RETAINED], _RETAINED)}
    for key, change in patch.items():
        if key.startswith(_DELETED):
            name = key.removeprefix(_DELETED)
            result[name] = [item for item in result.get(name) or [] if item not in _texts(change, key)]
        elif key.startswith("$"):
            continue
        elif change is None:
            result.pop(key, None)
        elif isinstance(change, dict):
            result[key] = _map(result.get(key), change)
        elif isinstance(change, list):
            result[key] = _list(key, result.get(key), change)
        else:
            result[key] = change
    for key, order in patch.items():
        name = key.removeprefix(_ORDER)
        if key.startswith(_ORDER) and isinstance(result.get(name), list) and isinstance(order, list):
            result[name] = _in_order(name, result[name], order)
    return result


def _list(field: str, target: Any, change: list[Any]) -> list[Any]:
    before = target if isinstance(target, list) else []
    if field in _SETS:
        return [*before, *(item for item in change if item not in before)]
    if field not in MERGE_KEYS or not all(isinstance(item, dict) for item in (*before, *change)):
        return copy.deepcopy(change)
    if any(item.get(_DIRECTIVE) == "replace" for item in change):
        return [merge({}, item) for item in change if _DIRECTIVE not in item]
    result = list(before)
    for item in change:
        key = _key(field, item)
        at = next((index for index, one in enumerate(result) if _is(one, key)), None)
        if item.get(_DIRECTIVE) == "delete":
            result = [one for one in result if not _is(one, key)]
        elif at is None:
            result.append(_map({}, item))
        else:
            result[at] = _map(result[at], item)
    return result


def _key(field: str, item: Obj) -> tuple[str, Any]:
    """Returns which field of its items a list is merged by, and this one's."""
    for name in MERGE_KEYS[field]:
        if name in item:
            return name, item[name]
    raise InvalidInput(f"an item of {field} in a strategic merge patch needs its {MERGE_KEYS[field][0]}")


def _is(item: Obj, key: tuple[str, Any]) -> bool:
    return bool(item.get(key[0]) == key[1])


def _in_order(field: str, items: list[Any], order: list[Any]) -> list[Any]:
    """Sorts the items that the patch names into its order; each other one stays behind the one that it followed."""
    keys = [_key(field, item) if isinstance(item, dict) and field in MERGE_KEYS else ("", item) for item in order]

    def place(item: Any) -> int | None:
        matches = (index for index, key in enumerate(keys) if (_is(item, key) if isinstance(item, dict) else item == key[1]))
        return next(matches, None)

    ranked, last = [], -1
    for item in items:
        found = place(item)
        last = last if found is None else found
        ranked.append((last, found is None, item))
    return [item for _, _, item in sorted(ranked, key=lambda entry: entry[:2])]


def _texts(value: Any, key: str) -> list[Any]:
    if not isinstance(value, list):
        raise InvalidInput(f"{key}: must be a list")
    return value
