"""Server-side apply gives each field of an object to the manager that applied it.

Maps are granular, and so are lists whose items have a key, such as containers and their variables; every other list is one field.
A manager that changes an applied field by other means owns it from then on, and the next apply of another value is a conflict.
`veil apply` undoes such changes, as `kubectl apply` does without --server-side.
https://kubernetes.io/docs/reference/using-api/server-side-apply/
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec

from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.status import Rejected
from veil.errors import ManifestInvalid
from veil.manifest.fates.judging import misspelt
from veil.manifest.kubernetes.strategic import MERGE_KEYS
from veil.manifest.validation.validate import validate
from veil.manifest.values.located import Located
from veil.types import Obj

MANAGERS_MAX = 64
FIELD_DEPTH_MAX = 64

Path = tuple[str, ...]
"""Names of fields, and of lists' items what :func:`_key` gives."""

_ITEM = "k:"

APPLY, UPDATE = "Apply", "Update"

VEIL = "veil"
"""The manager of `veil apply` and of the console."""

_METADATA = ("labels", "annotations", "finalizers", "ownerReferences")
"""The parts of metadata that can be owned; name, uid and so on are the server's."""


def apply(live: Obj | None, applied: Obj, *, manager: str, force: bool, now: str) -> Obj:
    """Returns the object after ``manager`` applied ``applied``: its fields set, those it no longer applies removed.

    Raises Rejected (409, Conflict) with one cause for each field that another manager applied with another value, unless
    ``force``, which takes those fields over.
    """
    new: Obj = (
        copy.deepcopy(live) if live else {key: applied[key] for key in applied if key in ("apiVersion", "kind", *_empty(applied))}
    )
    metadata = new.setdefault("metadata", {})
    entries: list[Obj] = metadata.pop("managedFields", None) or []
    metadata |= {key: applied["metadata"][key] for key in ("name", "namespace") if key in applied["metadata"]}
    mine = _fields(applied)
    own = (manager, APPLY)
    before = {path for entry in entries if _owner(entry) == own for path in _paths(entry["fieldsV1"])}
    before |= _applied_by_kubectl(live) if live and manager == VEIL else set()
    theirs = [(entry, set(_paths(entry["fieldsV1"]))) for entry in entries if _owner(entry) != own]
    _settle(live, mine, theirs, lambda entry: force or (manager == VEIL and _owner(entry)[1] == UPDATE))
    kept = {path for _, paths in theirs for path in paths}
    for path in before - mine.keys() - kept:
        _remove(new, path)
    for path, value in mine.items():
        _set(new, path, copy.deepcopy(value))
    _order(new, mine)
    left = {_owner(entry): {**entry, "fieldsV1": _tree(paths)} for entry, paths in theirs if paths}
    left[own] = _entry(entries, manager, applied, mine, now)
    if len(left) > MANAGERS_MAX:
        raise Rejected(
            422, "Invalid", f"over MANAGERS_MAX={MANAGERS_MAX} field managers", hint="use the same field manager for each apply"
        )
    new["metadata"]["managedFields"] = [left[name] for name in sorted(left)]
    return new


def _applied_by_kubectl(live: Obj) -> set[Path]:
    """Returns the labels and fields that `kubectl apply` has set, so that `veil apply` removes those that it lacks."""
    text = (live["metadata"].get("annotations") or {}).get(LAST_APPLIED)
    try:
        fields = _fields(validate(Located(msgspec.json.decode(text)), rules=False)) if text else {}
    except (msgspec.DecodeError, ManifestInvalid):
        return set()
    paths = {path for path in fields if path[0] == "spec" or path[:2] == ("metadata", "labels")}
    # A value that was changed since is no longer kubectl's. Lists and maps are stored in another form, so they always count.
    return {path for path in paths if isinstance(fields[path], list | dict) or str(_at(live, path)) == str(fields[path])}


def noted(live: Obj, new: Obj, *, manager: str, now: str) -> list[Obj]:
    """Returns the managedFields of ``new``, by which ``manager`` replaces ``live`` otherwise than by an apply.

    An entry of `veil` has another name than that of `veil apply`, by which --prune knows what it may remove.
    """
    manager = f"{VEIL}-edit" if manager == VEIL else manager
    left: list[Obj] = []
    taken: set[Path] = set()
    for entry in live["metadata"].get("managedFields") or []:
        paths = set(_paths(entry["fieldsV1"]))
        changed = {path for path in paths if _at(live, path) != _at(new, path)}
        taken |= {path for path in changed if _at(new, path) is not None}
        if _owner(entry) == (manager, UPDATE):
            taken |= paths - changed
        elif paths - changed:
            left.append({**entry, "fieldsV1": _tree(paths - changed)} if changed else entry)
    if taken:
        left.append(_made(manager, UPDATE, live.get("apiVersion", ""), now, _tree(taken)))
    return left


def _owner(entry: Obj) -> tuple[str, str]:
    return entry["manager"], entry.get("operation", APPLY)


def _settle(
    live: Obj | None, mine: Mapping[Path, Any], theirs: list[tuple[Obj, set[Path]]], yields: Callable[[Obj], bool]
) -> None:
    """Find the conflicts; an entry that ``yields`` has none, and loses those fields."""
    causes = []
    for entry, paths in theirs:
        clash = {path for path in paths if any(_overlaps(path, own) and _at(live, own) != mine[own] for own in mine)}
        if yields(entry):
            paths -= clash
            continue
        causes += [
            {
                "reason": "FieldManagerConflict",
                "field": "." + ".".join(path),
                "message": f'conflict with "{entry["manager"]}" using {entry["apiVersion"]}',
            }
            for path in sorted(clash)
        ]
    if causes:
        fields = "\n".join(f"- {cause['field']}" for cause in causes)
        raise Rejected(
            409,
            "Conflict",
            f"Apply failed with {len(causes)} conflict{'s' * (len(causes) > 1)}: {causes[0]['message']}:\n{fields}",
            causes=causes,
        )


def _overlaps(one: Path, other: Path) -> bool:
    short = min(len(one), len(other))
    return one[:short] == other[:short]


def _entry(entries: list[Obj], manager: str, applied: Obj, mine: Mapping[Path, Any], now: str) -> Obj:
    tree = _tree(mine)
    for entry in entries:
        if _owner(entry) == (manager, APPLY) and entry["fieldsV1"] == tree and entry["apiVersion"] == applied.get("apiVersion"):
            return entry
    return _made(manager, APPLY, applied.get("apiVersion", ""), now, tree)


def _made(manager: str, operation: str, api_version: str, now: str, tree: Obj) -> Obj:
    return {
        "manager": manager,
        "operation": operation,
        "apiVersion": api_version,
        "time": now,
        "fieldsType": "FieldsV1",
        "fieldsV1": tree,
    }


def _fields(obj: Obj) -> dict[Path, Any]:
    """The leaves of what was applied, without what is the server's."""
    found: dict[Path, Any] = {}
    for key, value in obj.items():
        if key == "metadata":
            for part in (*_METADATA, *misspelt(value)):
                if value.get(part):
                    _leaves(value[part], ("metadata", part), found)
        elif key not in ("apiVersion", "kind", "status", *_empty(obj)):
            _leaves(value, (key,), found)
    return found


def _empty(obj: Obj) -> list[str]:
    """The parts of an object that say nothing, and belong to nobody: kubectl also applies an annotation alone."""
    return [key for key, value in obj.items() if value == {}]


def _leaves(value: Any, path: Path, found: dict[Path, Any]) -> None:
    if len(path) > FIELD_DEPTH_MAX:
        raise Rejected(422, "Invalid", f"nested deeper than FIELD_DEPTH_MAX={FIELD_DEPTH_MAX}")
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
    keys = [_key(field, item) for item in items]
    return keys if all(keys) and len(set(keys)) == len(keys) else []


def _key(field: str, item: Any) -> str:
    """By which an item is known, as managedFields has it; empty for one without."""
    name = next((name for name in MERGE_KEYS.get(field, ()) if name in item), "") if isinstance(item, dict) else ""
    if not name:
        return ""
    protocol = {"protocol": item.get("protocol", "TCP")} if field == "ports" else {}
    return _ITEM + msgspec.json.encode({name: item[name], **protocol}).decode()


def _item(items: Any, field: str, key: str) -> Obj | None:
    return next((item for item in items if _key(field, item) == key), None) if isinstance(items, list) else None


def _tree(paths: Iterable[Path]) -> Obj:
    root: Obj = {}
    for path in paths:
        node = root
        for part in path:
            node = node.setdefault(part if part.startswith(_ITEM) else f"f:{part}", {})
    return root


def _paths(tree: Any, path: Path = ()) -> Iterable[Path]:
    if not isinstance(tree, dict) or not tree or len(path) > FIELD_DEPTH_MAX:
        yield path
        return
    for key, sub in tree.items():
        yield from _paths(sub, (*path, key.removeprefix("f:")))


def _at(obj: Any, path: Path) -> Any:
    for before, part in zip(("", *path), path, strict=False):
        obj = _item(obj, before, part) if part.startswith(_ITEM) else obj.get(part) if isinstance(obj, dict) else None
    return obj


def _set(obj: Any, path: Path, value: Any) -> None:
    """Make what is missing on the way, in place of what has another form."""
    for before, part, after in zip(("", *path), path, (*path[1:], ""), strict=False):
        if part.startswith(_ITEM):
            item = _item(obj, before, part)
            if item is None:
                item = msgspec.json.decode(part.removeprefix(_ITEM))
                obj.append(item)
            obj = item
        elif not after:
            obj[part] = value
        else:
            form = list if after.startswith(_ITEM) else dict
            if not isinstance(obj.get(part), form):
                obj[part] = form()
            obj = obj[part]


def _remove(obj: Any, path: Path) -> None:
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
    if rest[0].startswith(_ITEM):
        item, named = _item(inner, part, rest[0]), _named(rest[0])
        if item is not None and not {*rest[1:2]} & named:
            _remove(item, rest[1:])
        if item is not None and not item.keys() - named:
            inner[:] = [one for one in inner if one is not item]
    else:
        _remove(inner, rest)
    if inner in ({}, []):
        del obj[part]


def _named(key: str) -> set[str]:
    """The fields by which an item is known. It has them until it has no others."""
    return set(msgspec.json.decode(key.removeprefix(_ITEM)))


def _order(obj: Obj, mine: Iterable[Path]) -> None:
    """Items of lists that were applied are in their author's order, and those of others behind them."""
    wanted: dict[Path, dict[str, int]] = {}
    for path in mine:
        for index, part in enumerate(path):
            if part.startswith(_ITEM):
                keys = wanted.setdefault(path[:index], {})
                keys.setdefault(part, len(keys))
    for path, keys in wanted.items():
        _at(obj, path).sort(key=lambda item: keys.get(_key(path[-1], item), len(keys)))
