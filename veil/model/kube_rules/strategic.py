"""Applies Kubernetes' strategic merge patches, which kubectl sends for Kubernetes' own kinds.

Lists of some fields are merged item by item, by a key of their items; all other lists are replaced. Which these are is a part
of Kubernetes' types: see :mod:`veil.model.kube_rules.merge_keys`.
https://kubernetes.io/docs/tasks/manage-kubernetes-objects/update-api-object-kubectl-patch/
"""

import copy
from collections import deque
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.merge_keys import MERGE_KEYS, SETS, merge_key

_DIRECTIVE = "$patch"
_ORDER = "$setElementOrder/"
_DELETED = "$deleteFromPrimitiveList/"
_RETAINED = "$retainKeys"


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
        if key.startswith("$"):
            continue
        if change is None:
            result.pop(key, None)
        elif isinstance(change, dict):
            result[key] = _map(result.get(key), change)
        elif isinstance(change, list):
            result[key] = _list(key, result.get(key), change, patch.get(_ORDER + key))
        else:
            result[key] = change
    for key, order in patch.items():
        field = key.removeprefix(_ORDER)
        if field not in patch and isinstance(items := result.get(field), list):
            result[field] = _in_order(field, items, _texts(order, key), items)
    for key, deleted in patch.items():
        field = key.removeprefix(_DELETED)
        if key.startswith(_DELETED) and isinstance(items := result.get(field), list):
            result[field] = [item for item in items if item not in _texts(deleted, key)]
    return result


def _list(field: str, target: Any, change: list[Any], order: Any) -> list[Any]:
    before = target if isinstance(target, list) else []
    if field in SETS:
        merged = list({_key(field, item): item for item in (*before, *change)}.values())
        kept = before
        patch_items = change
    elif field in MERGE_KEYS and all(isinstance(item, dict) for item in (*before, *change)):
        patch_items = [item for item in change if item.get(_DIRECTIVE) not in ("delete", "replace")]
        if target is None or any(item.get(_DIRECTIVE) == "replace" for item in change):
            return [_map({}, item) for item in patch_items]  # two items may share a key, as a port for TCP and UDP
        deleted = {_key(field, item) for item in change if item.get(_DIRECTIVE) == "delete"}
        kept = [item for item in before if _key(field, item) not in deleted]
        merged = _merged_items(field, kept, patch_items)
    else:
        return copy.deepcopy(change)
    result = _in_order(field, merged, patch_items, kept)
    if order is None:
        return result
    # Kubernetes merges in place, so for each deleted item a new one counts as stored, at the end of the list.
    return _in_order(field, result, _texts(order, _ORDER + field), merged[: len(before)])


def _merged_items(field: str, stored: list[Obj], changes: list[Obj]) -> list[Obj]:
    """Returns the stored items with their changes, and then the new ones."""
    items = list(stored)
    places = _places(field, stored)
    for change in changes:
        place = places.setdefault(_key(field, change), len(items))
        if place == len(items):
            items.append({})
        items[place] = _map(items[place], change)
    return items


def _key(field: str, item: Any) -> str:
    """Returns what tells an item from the others of its list."""
    if field not in MERGE_KEYS or not isinstance(item, dict):
        return repr(item)
    if name := merge_key(field, item):
        return repr(item[name])
    raise InvalidInput(f"an item of {field} in a strategic merge patch needs its {MERGE_KEYS[field][0]}")


def _places(field: str, items: list[Any]) -> dict[str, int]:
    """Returns the index of the first item with each key."""
    places: dict[str, int] = {}
    for index, item in enumerate(items):
        places.setdefault(_key(field, item), index)
    return places


def _in_order(field: str, items: list[Any], order: list[Any], stored: list[Any]) -> list[Any]:
    """Returns the items that ``order`` names in that order, each after the unnamed ones that were stored before it.

    Nothing was stored before a new item, so it comes as early as it can.
    Source: `normalizeElementOrder` in k8s.io/apimachinery/pkg/util/strategicpatch.
    """
    wanted = _places(field, order)
    places = _places(field, stored)

    def stored_at(item: Any) -> int:
        return places.get(_key(field, item), -1)

    named = [item for item in items if _key(field, item) in wanted]
    unnamed = deque(sorted((item for item in items if _key(field, item) not in wanted), key=stored_at))
    result = []
    for item in sorted(named, key=lambda item: wanted[_key(field, item)]):
        while unnamed and stored_at(unnamed[0]) < stored_at(item):
            result.append(unnamed.popleft())
        result.append(item)
    return [*result, *unnamed]


def _texts(value: Any, key: str) -> list[Any]:
    if not isinstance(value, list):
        raise InvalidInput(f"{key}: must be a list")
    return value
