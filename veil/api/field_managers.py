"""Server-side apply gives each field of an object to the manager that applied it.

A manager that changes an applied field by other means owns it from then on, and the next apply of another value is a conflict.
`veil apply` undoes such changes, as `kubectl apply` does without --server-side, and overrules a sync until the next one.
https://kubernetes.io/docs/reference/using-api/server-side-apply/
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec

from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.status import Rejected
from veil.errors import ManifestInvalid
from veil.gitops.field_paths import (
    FIELD_DEPTH_MAX,
    ITEM,
    Path,
    empty_parts,
    fields_of,
    item_key,
    remove_field,
    set_field,
    value_at,
)
from veil.gitops.owned_fields import SYNC, without_dropped
from veil.manifest.validation.validate import validate
from veil.manifest.values.located import Located
from veil.types import Obj

MANAGERS_MAX = 64

APPLY, UPDATE = "Apply", "Update"

VEIL = "veil"
"""The manager of `veil apply` and of the console."""


def apply(live: Obj | None, applied: Obj, *, manager: str, force: bool, now: str) -> Obj:
    """Returns the object after ``manager`` applied ``applied``: its fields set, those it no longer applies removed.

    Raises Rejected (409, Conflict) with one cause for each field that another manager applied with another value, unless
    ``force``, which takes those fields over.
    """
    live = without_dropped(live, applied) if live and manager == SYNC else live
    new: Obj = (
        copy.deepcopy(live)
        if live
        else {key: applied[key] for key in applied if key in ("apiVersion", "kind", *empty_parts(applied))}
    )
    metadata = new.setdefault("metadata", {})
    entries: list[Obj] = metadata.pop("managedFields", None) or []
    metadata |= {key: applied["metadata"][key] for key in ("name", "namespace") if key in applied["metadata"]}
    mine = fields_of(applied)
    own = (manager, APPLY)
    before = {path for entry in entries if _owner(entry) == own and manager != SYNC for path in _paths(entry["fieldsV1"])}
    before |= _applied_by_kubectl(live) if live and manager == VEIL else set()
    theirs = [(entry, set(_paths(entry["fieldsV1"]))) for entry in entries if _owner(entry) != own]
    _settle(
        live, mine, theirs, lambda entry: force or (manager == VEIL and (_owner(entry)[1] == UPDATE or entry["manager"] == SYNC))
    )
    kept = {path for _, paths in theirs for path in paths}
    for path in before - mine.keys() - kept:
        remove_field(new, path)
    for path, value in mine.items():
        set_field(new, path, copy.deepcopy(value))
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
        fields = fields_of(validate(Located(msgspec.json.decode(text)), rules=False)) if text else {}
    except (msgspec.DecodeError, ManifestInvalid):
        return set()
    paths = {path for path in fields if path[0] == "spec" or path[:2] == ("metadata", "labels")}
    # A value that was changed since is no longer kubectl's. Lists and maps are stored in another form, so they always count.
    return {path for path in paths if isinstance(fields[path], list | dict) or str(value_at(live, path)) == str(fields[path])}


def noted(live: Obj, new: Obj, *, manager: str, now: str) -> list[Obj]:
    """Returns the managedFields of ``new``, by which ``manager`` replaces ``live`` otherwise than by an apply.

    An entry of `veil` has another name than that of `veil apply`, by which --prune knows what it may remove.
    """
    manager = f"{VEIL}-edit" if manager == VEIL else manager
    left: list[Obj] = []
    taken: set[Path] = set()
    for entry in live["metadata"].get("managedFields") or []:
        paths = set(_paths(entry["fieldsV1"]))
        changed = {path for path in paths if value_at(live, path) != value_at(new, path)}
        taken |= {path for path in changed if value_at(new, path) is not None}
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
        clash = {path for path in paths if any(_overlaps(path, own) and value_at(live, own) != mine[own] for own in mine)}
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


def _tree(paths: Iterable[Path]) -> Obj:
    root: Obj = {}
    for path in paths:
        node = root
        for part in path:
            node = node.setdefault(part if part.startswith(ITEM) else f"f:{part}", {})
    return root


def _paths(tree: Any, path: Path = ()) -> Iterable[Path]:
    if not isinstance(tree, dict) or not tree or len(path) > FIELD_DEPTH_MAX:
        yield path
        return
    for key, sub in tree.items():
        yield from _paths(sub, (*path, key.removeprefix("f:")))


def _order(obj: Obj, mine: Iterable[Path]) -> None:
    """Items of lists that were applied are in their author's order, and those of others behind them."""
    wanted: dict[Path, dict[str, int]] = {}
    for path in mine:
        for index, part in enumerate(path):
            if part.startswith(ITEM):
                keys = wanted.setdefault(path[:index], {})
                keys.setdefault(part, len(keys))
    for path, keys in wanted.items():
        value_at(obj, path).sort(key=lambda item: keys.get(item_key(path[-1], item), len(keys)))
