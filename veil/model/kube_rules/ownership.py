"""Server-side apply gives each field of an object to the managers that applied it. Pure: nothing given is changed.

A manager that changes an applied field by other means owns it from then on, and the next apply of another value is a conflict.
https://kubernetes.io/docs/reference/using-api/server-side-apply/
"""

import copy
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from veil.base.types import Obj
from veil.errors import Conflict
from veil.model.kube_rules.field_paths import (
    FIELD_DEPTH_MAX,
    ITEM,
    Path,
    empty_parts,
    fields_of,
    is_granular,
    is_key,
    item_key,
    leaves,
    path_text,
    remove_field,
    set_field,
    value_at,
)

APPLY = "Apply"
UPDATE = "Update"


class FieldConflicts(Conflict):
    """Other managers own fields with other values. ``causes`` has one entry for each, as a Status lists them."""

    def __init__(self, causes: list[Obj]) -> None:
        lines = []
        last = ""
        for cause in causes:
            lines += [f"{cause['message']}:"] * (cause["message"] != last) + [f"- {cause['field']}"]
            last = cause["message"]
        super().__init__(f"Apply failed with {len(causes)} conflict{'s' * (len(causes) > 1)}: " + "\n".join(lines))
        self.causes = causes


def owner_of(entry: Obj) -> tuple[str, str]:
    """Returns the manager and the operation of an entry of managedFields."""
    return entry["manager"], entry.get("operation", APPLY)


def applied_by(live: Obj | None, manager: str) -> set[Path]:
    """Returns the fields that ``manager`` has applied."""
    return {path for entry in _entries(live) if owner_of(entry) == (manager, APPLY) for path in _paths(entry["fieldsV1"])}


def apply(
    live: Obj | None,
    applied: Obj,
    *,
    manager: str,
    force: bool,
    now: str,
    earlier: set[Path] | None = None,
    overrules: Callable[[Obj], bool] = lambda entry: False,
) -> Obj:
    """Returns the object after ``manager`` applied ``applied``: its fields set, and those that it has dropped removed.

    ``earlier`` replaces the result of :func:`applied_by`. An entry for which ``overrules`` is true causes no conflicts, and also
    loses its fields to an empty map or list. Raises FieldConflicts unless ``force``, which takes those fields over.
    """
    own = (manager, APPLY)
    mine = fields_of(applied)
    theirs = [(entry, set(_paths(entry["fieldsV1"]))) for entry in _entries(live) if owner_of(entry) != own]
    causes = []
    for entry, paths in theirs:
        clashes = _clashes(live, mine, paths, empties_clash=overrules(entry))
        paths -= clashes
        causes += [] if force or overrules(entry) else [_cause(entry, path) for path in sorted(clashes)]
    if causes:
        raise FieldConflicts(causes)
    head = {key: applied[key] for key in applied if key in ("apiVersion", "kind", *empty_parts(applied))}
    new: Obj = copy.deepcopy(live or head)
    metadata = new.setdefault("metadata", {})
    metadata |= {key: applied["metadata"][key] for key in ("name", "namespace") if key in applied["metadata"]}
    dropped = (applied_by(live, manager) if earlier is None else earlier) - mine.keys()
    _write(new, mine, dropped, theirs)
    _order(new, live, mine)
    entries = {}
    for entry, paths in theirs:
        if kept := {path for path in paths if value_at(new, path) is not None or value_at(live, path) is None}:
            entries[owner_of(entry)] = {**entry, "fieldsV1": _tree(kept)}
    entries[own] = _entry(_entries(live), manager, applied, mine, now)
    new["metadata"]["managedFields"] = [entries[name] for name in sorted(entries)]
    return new


def managed_fields_after_update(live: Obj, new: Obj, *, manager: str, now: str) -> list[Obj]:
    """Returns the managedFields of ``new``, after ``manager`` has replaced ``live`` with it by an update, not an apply."""
    entries: list[Obj] = []
    owned: set[Path] = set()
    for entry in _entries(live):
        paths = set(_paths(entry["fieldsV1"]))
        changed = {path for path in paths if _is_change(path, value_at(live, path), value_at(new, path))}
        owned |= {path for path in changed if value_at(new, path) is not None}
        if owner_of(entry) == (manager, UPDATE):
            owned |= paths - changed
        elif paths - changed:
            entries.append({**entry, "fieldsV1": _tree(paths - changed)} if changed else entry)
    if owned:
        entries.append(_new_entry(manager, UPDATE, live.get("apiVersion", ""), now, _tree(owned)))
    return entries


def _is_change(path: Path, before: Any, after: Any) -> bool:
    """True if the field's own value differs. The owner of an empty map or list does not own what others put there."""
    return before != after and not (is_granular(path, before) and is_granular(path, after))


def _clashes(live: Obj | None, mine: Mapping[Path, Any], paths: set[Path], *, empties_clash: bool) -> set[Path]:
    """Returns those of another manager's ``paths`` whose values ``mine`` would change."""
    changed = set()
    replaced = set()
    for path, value in mine.items():
        before = value_at(live, path)
        if _is_change(path, before, value) or (empties_clash and before != value):
            changed.add(path)
            replaced |= {above for above in _above(path) if above in paths and not is_granular(above, value_at(live, above))}
    return replaced | {path for path in paths if path in changed or not changed.isdisjoint(_above(path))}


def _write(obj: Obj, mine: Mapping[Path, Any], dropped: set[Path], theirs: list[tuple[Obj, set[Path]]]) -> None:
    """Removes the ``dropped`` fields and sets ``mine``, and keeps what others own in either."""
    kept = {path for _, paths in theirs for path in paths}
    shared = {above for path in kept for above in _above(path)}
    held = {path[:-1] for path in (*kept, *mine) if is_key(path)}
    for path in dropped - kept:
        if is_key(path) and path[:-1] not in held:  # remove the whole item, even the fields that updates have changed
            remove_field(obj, path[:-1])
        else:
            for leaf in leaves(value_at(obj, path), path).keys() - kept if path in shared else [path]:
                remove_field(obj, leaf, held)
    for path, value in mine.items():
        if path in shared and is_granular(path, value_at(obj, path)) and is_granular(path, value):
            for leaf in leaves(value_at(obj, path), path).keys() - kept:
                remove_field(obj, leaf, held)
        else:
            set_field(obj, path, copy.deepcopy(value))


def _above(path: Path) -> list[Path]:
    return [path[:end] for end in range(1, len(path))]


def _order(obj: Obj, live: Obj | None, mine: Iterable[Path]) -> None:
    """Gives the applied items of each list their author's order. An item of another manager stays as early as it was."""
    lists: dict[Path, dict[str, None]] = {}
    for path in mine:
        for index, part in enumerate(path):
            if part.startswith(ITEM):
                lists.setdefault(path[:index], {})[part] = None
    for path, applied in lists.items():
        items = value_at(live, path)
        stored = dict.fromkeys(item_key(path[-1], item) for item in items) if isinstance(items, list) else {}
        places = {key: place for place, key in enumerate(_interleaved(stored, applied))}
        value_at(obj, path).sort(key=lambda item: places.get(item_key(path[-1], item), len(places)))


def _interleaved(stored: Mapping[str, None], applied: Mapping[str, None]) -> list[str]:
    """Returns the merged order of a list's keys. Source: `visitListItems` in sigs.k8s.io/structured-merge-diff/typed/merge.go."""
    order: list[str] = []
    waiting = deque(applied)
    in_both = deque(key for key in applied if key in stored)
    for key in stored:
        if key not in applied:
            order.append(key)
        elif in_both and key == in_both[0]:
            in_both.popleft()
            while order[-1:] != [key]:
                order.append(waiting.popleft())
    return [*order, *waiting]


def _cause(entry: Obj, path: Path) -> Obj:
    version = f" using {entry['apiVersion']}" if owner_of(entry)[1] == UPDATE else ""
    return {"reason": "FieldManagerConflict", "field": path_text(path), "message": f'conflict with "{entry["manager"]}"{version}'}


def _entries(obj: Obj | None) -> list[Obj]:
    return (obj or {}).get("metadata", {}).get("managedFields") or []


def _entry(entries: list[Obj], manager: str, applied: Obj, mine: Mapping[Path, Any], now: str) -> Obj:
    tree = _tree(mine)
    for entry in entries:
        if owner_of(entry) == (manager, APPLY) and entry["fieldsV1"] == tree and entry["apiVersion"] == applied.get("apiVersion"):
            return entry
    return _new_entry(manager, APPLY, applied.get("apiVersion", ""), now, tree)


def _new_entry(manager: str, operation: str, api_version: str, now: str, tree: Obj) -> Obj:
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
    for key, subtree in tree.items():
        yield from _paths(subtree, (*path, key.removeprefix("f:")))
