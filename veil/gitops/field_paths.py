"""Names the fields of an object as server-side apply does, and reads, sets and removes them by those names. Pure.

Maps are granular, and so are lists whose items have a key, such as containers and their variables; every other list is one field.
"""

from typing import Any

import msgspec

from veil.errors import FieldError, ManifestInvalid
from veil.kube_rules.strategic import MERGE_KEYS
from veil.manifest.fates.judging import misspelt
from veil.types import Obj

FIELD_DEPTH_MAX = 64

Path = tuple[str, ...]
"""Names of fields, and of lists' items what :func:`item_key` gives."""

ITEM = "k:"

_METADATA = ("labels", "annotations", "finalizers", "ownerReferences")
"""The parts of metadata that can be owned; name, uid and so on are the server's."""


def fields_of(obj: Obj) -> dict[Path, Any]:
    """The leaves of what was applied, without what is the server's."""
    found: dict[Path, Any] = {}
    for key, value in obj.items():
        if key == "metadata":
            for part in (*_METADATA, *misspelt(value)):
                if value.get(part):
                    _leaves(value[part], ("metadata", part), found)
        elif key not in ("apiVersion", "kind", "status", *empty_parts(obj)):
            _leaves(value, (key,), found)
    return found


def empty_parts(obj: Obj) -> list[str]:
    """The parts of an object that say nothing, and belong to nobody: kubectl also applies an annotation alone."""
    return [key for key, value in obj.items() if value == {}]


def _leaves(value: Any, path: Path, found: dict[Path, Any]) -> None:
    if len(path) > FIELD_DEPTH_MAX:
        raise ManifestInvalid([FieldError("", f"nested deeper than FIELD_DEPTH_MAX={FIELD_DEPTH_MAX}")])
    if isinstance(value, list) and (keys := _keys(path[-1], value)):
        for key, item in zip(keys, value, strict=True):
            _leaves(item, (*path, key), found)
    elif isinstance(value, dict) and value:
        for key, sub in value.items():
            _leaves(sub, (*path, key), found)
    else:
        found[path] = value


def _keys(field: str, items: list[Any]) -> list[str]:
    """Those of a list's items; none where it is one field."""
    keys = [item_key(field, item) for item in items]
    return keys if all(keys) and len(set(keys)) == len(keys) else []


def item_key(field: str, item: Any) -> str:
    """By which an item is known, as managedFields has it; empty for one without."""
    name = next((name for name in MERGE_KEYS.get(field, ()) if name in item), "") if isinstance(item, dict) else ""
    if not name:
        return ""
    protocol = {"protocol": item.get("protocol", "TCP")} if field == "ports" else {}
    return ITEM + msgspec.json.encode({name: item[name], **protocol}).decode()


def _item(items: Any, field: str, key: str) -> Obj | None:
    return next((item for item in items if item_key(field, item) == key), None) if isinstance(items, list) else None


def value_at(obj: Any, path: Path) -> Any:
    for before, part in zip(("", *path), path, strict=False):
        obj = _item(obj, before, part) if part.startswith(ITEM) else obj.get(part) if isinstance(obj, dict) else None
    return obj


def set_field(obj: Any, path: Path, value: Any) -> None:
    """Make what is missing on the way, in place of what has another form."""
    for before, part, after in zip(("", *path), path, (*path[1:], ""), strict=False):
        if part.startswith(ITEM):
            item = _item(obj, before, part)
            if item is None:
                item = msgspec.json.decode(part.removeprefix(ITEM))
                obj.append(item)
            obj = item
        elif not after:
            obj[part] = value
        else:
            form = list if after.startswith(ITEM) else dict
            if not isinstance(obj.get(part), form):
                obj[part] = form()
            obj = obj[part]


def remove_field(obj: Any, path: Path) -> None:
    """Remove a field, and the maps and lists that it leaves empty."""
    if not path or obj is None:
        return
    part, rest = path[0], path[1:]
    if not isinstance(obj, dict) or part not in obj:
        return
    if not rest:
        del obj[part]
        return
    inner = obj[part]
    if rest[0].startswith(ITEM):
        item, named = _item(inner, part, rest[0]), _named(rest[0])
        if item is not None and not {*rest[1:2]} & named:
            remove_field(item, rest[1:])
        if item is not None and not item.keys() - named:
            inner[:] = [one for one in inner if one is not item]
    else:
        remove_field(inner, rest)
    if inner in ({}, []):
        del obj[part]


def _named(key: str) -> set[str]:
    """The fields by which an item is known. It has them until it has no others."""
    return set(msgspec.json.decode(key.removeprefix(ITEM)))
