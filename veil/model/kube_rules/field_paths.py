"""Names the fields of an object as server-side apply does, and reads, sets and removes them by those names. Pure.

A map is *granular*: each of its entries is a field of its own. So are lists whose items have a key, such as containers and their
variables, and finalizers. Every other list is one field.
"""

from collections.abc import Container
from typing import Any

import msgspec

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.model.kube_rules.merge_keys import MERGE_KEYS, SETS, identifying_fields

FIELD_DEPTH_MAX = 64

Path = tuple[str, ...]
"""A path has the names of fields and, for the items of lists, the keys that :func:`item_key` gives."""

ITEM = ("k:{", 'v:"')
_KEYED, _VALUE = ITEM
"""The name of an item begins with one of these."""

_SET_BY_SERVER = ("name", "generateName", "namespace", "selfLink", "uid", "resourceVersion", "generation", "creationTimestamp")
_UNOWNED = (*_SET_BY_SERVER, "deletionTimestamp", "deletionGracePeriodSeconds", "managedFields")
"""No manager owns these parts of metadata. A misspelt part is a field, so that validation gets to see it."""


def fields_of(obj: Obj) -> dict[Path, Any]:
    """Returns the leaf fields of an applied object by their paths, without those that the server sets."""
    fields: dict[Path, Any] = {}
    for key, value in obj.items():
        if key == "metadata":
            for part in value:
                if value[part] and part not in _UNOWNED:
                    _leaves(value[part], ("metadata", part), fields)
        elif key not in ("apiVersion", "kind", "status", *empty_parts(obj)):
            _leaves(value, (key,), fields)
    return fields


def leaves(value: Any, path: Path) -> dict[Path, Any]:
    """Returns the fields in the part of an object that is at ``path``."""
    fields: dict[Path, Any] = {}
    _leaves(value, path, fields)
    return fields


def is_granular(path: Path, value: Any) -> bool:
    """True if the parts of ``value``, which is at ``path``, are fields of their own."""
    if isinstance(value, list):
        return bool(_keys(path[-1], value)) if value else path[-1] in (*MERGE_KEYS, *SETS)
    return isinstance(value, dict)


def path_text(path: Path) -> str:
    """Returns a path as Kubernetes' messages have it: ``.spec.containers[name="main"].image``."""
    texts = []
    for part in path:
        if part.startswith(_KEYED):
            pairs = (f"{name}={msgspec.json.encode(value).decode()}" for name, value in _decoded(part).items())
            texts.append(f"[{','.join(pairs)}]")
        else:
            texts.append(f"[={part.removeprefix('v:')}]" if part.startswith(_VALUE) else f".{part}")
    return "".join(texts)


def empty_parts(obj: Obj) -> list[str]:
    """Returns the empty top-level parts of an object. No manager owns them: kubectl also applies an annotation alone."""
    return [key for key, value in obj.items() if value == {}]


def _leaves(value: Any, path: Path, fields: dict[Path, Any]) -> None:
    if len(path) > FIELD_DEPTH_MAX:
        raise ManifestInvalid([FieldError("", f"nested deeper than FIELD_DEPTH_MAX={FIELD_DEPTH_MAX}")])
    if isinstance(value, list) and (keys := _keys(path[-1], value)):
        for key, item in zip(keys, value, strict=True):
            _leaves(item, (*path, key), fields)
    elif isinstance(value, dict) and value:
        for key, child in value.items():
            _leaves(child, (*path, key), fields)
    else:
        fields[path] = value


def _keys(field: str, items: list[Any]) -> list[str]:
    """Returns the keys of a list's items; none if the list counts as one field."""
    keys = [item_key(field, item) for item in items]
    return keys if all(keys) and len(set(keys)) == len(keys) else []


def item_key(field: str, item: Any) -> str:
    """Returns the key that identifies an item in managedFields; empty if it has none."""
    if field in SETS and isinstance(item, str):
        return "v:" + msgspec.json.encode(item).decode()
    fields = identifying_fields(field, item) if isinstance(item, dict) else {}
    return "k:" + msgspec.json.encode(fields).decode() if fields else ""


def _item(items: Any, field: str, key: str) -> Any:
    return next((item for item in items if item_key(field, item) == key), None) if isinstance(items, list) else None


def value_at(obj: Any, path: Path) -> Any:
    for before, part in zip(("", *path), path, strict=False):
        obj = _item(obj, before, part) if part.startswith(ITEM) else obj.get(part) if isinstance(obj, dict) else None
    return obj


def set_field(obj: Any, path: Path, value: Any) -> None:
    """Sets the field at ``path``. It creates the missing maps and lists on the way, and replaces those of the wrong type."""
    for before, part, after in zip(("", *path), path, (*path[1:], ""), strict=False):
        if part.startswith(ITEM):
            item = _item(obj, before, part)
            if item is None:
                item = _decoded(part)
                obj.append(item)
            obj = item
        elif not after:
            obj[part] = value
        else:
            container_type = list if after.startswith(ITEM) else dict
            if not isinstance(obj.get(part), container_type):
                obj[part] = container_type()
            obj = obj[part]


def remove_field(obj: Any, path: Path, held: Container[Path] = ()) -> None:
    """Removes a field, and what that leaves empty. An item is empty with its key alone, unless it is ``held``."""
    for end in range(len(path), 0, -1):
        place = path[:end]
        parent = value_at(obj, place[:-1])
        value = value_at(obj, place)
        is_named = end == len(path)
        if place[-1].startswith(ITEM):
            if value is None or not (is_named or (place not in held and value.keys() <= _decoded(place[-1]).keys())):
                return
            parent[:] = [item for item in parent if item is not value]
        elif not isinstance(parent, dict) or not (is_named or value in ({}, [])):
            return
        elif not is_key(place):
            parent.pop(place[-1], None)


def is_key(path: Path) -> bool:
    """True for a field by which an item is found. It stays for as long as the item."""
    return len(path) > 1 and path[-2].startswith(_KEYED) and path[-1] in _decoded(path[-2])


def _decoded(key: str) -> Any:
    """Returns the fields by which an item is known, or the text that it is."""
    return msgspec.json.decode(key.partition(":")[2])
