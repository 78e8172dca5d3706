"""Changes an object by a JSON merge patch (RFC 7386) or a JSON patch (RFC 6902). Pure: nothing given is changed.

Kubernetes is more lenient than RFC 6902: a field that is not there counts as null, so that it can be replaced and tested, and
a negative index counts from the end.
"""

import copy
import json
import re
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput, LimitExceeded

JSON_PATCH_MAX_OPERATIONS = 1000
COPIED_MAX_CHARS = 3 << 20
"""How much the operations of one patch may copy, as in Kubernetes. Each can double the object."""

_INDEX = re.compile(r"[+-]?[0-9]{1,18}")


def merge(target: Any, patch: Any) -> Any:
    """Applies a merge patch (RFC 7386): objects merge, null deletes, everything else replaces."""
    if not isinstance(patch, dict):
        return copy.deepcopy(patch) if isinstance(target, dict) else _without_null_fields(patch)
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = merge(result.get(key), value)
    return result


def _without_null_fields(value: Any) -> Any:
    """Drops the fields that are null. Kubernetes also drops them from the items of a list, unless that replaces a map."""
    if isinstance(value, list):
        return [_without_null_fields(item) for item in value]
    return merge({}, value) if isinstance(value, dict) else value


def difference(before: Any, after: Any) -> Any:
    """Returns the merge patch that makes ``before`` into ``after`` (which must not contain null)."""
    if not isinstance(before, dict) or not isinstance(after, dict):
        return after
    patch = {key: None for key in before if key not in after}
    for key, value in after.items():
        if key not in before:
            patch[key] = value
        elif before[key] != value:
            patch[key] = difference(before[key], value)
    return patch


def json_patch(target: Obj, operations: Any) -> Obj:
    """Applies a JSON patch (RFC 6902). Raises InvalidInput when it is malformed or does not fit the object."""
    if not isinstance(operations, list) or len(operations) > JSON_PATCH_MAX_OPERATIONS:
        raise InvalidInput(
            "a JSON patch is a list of operations", hint=f"at most JSON_PATCH_MAX_OPERATIONS={JSON_PATCH_MAX_OPERATIONS}"
        )
    holder = {"": copy.deepcopy(target)}
    copied_chars = 0
    for operation in operations:
        try:
            copied_chars += _operate(holder, operation)
        except (InvalidInput, RecursionError) as error:
            raise InvalidInput(f"the JSON patch does not fit the object: {error}") from error
        if copied_chars > COPIED_MAX_CHARS:
            raise LimitExceeded(f"a JSON patch copies more than COPIED_MAX_CHARS={COPIED_MAX_CHARS}")
    if not isinstance(result := holder.get(""), dict):
        raise InvalidInput("the JSON patch turns the object into a value that is not an object")
    return result


def _operate(holder: Obj, operation: Any) -> int:
    """Changes the object in ``holder``, and returns how many characters it has copied."""
    match operation:
        case {"op": "add", "path": str(path), "value": value}:
            _add(holder, path, copy.deepcopy(value))
        case {"op": "replace", "path": str(path), "value": value}:
            parent, key = _find(holder, path)
            parent[key] = copy.deepcopy(value)
        case {"op": "remove", "path": str(path)}:
            _remove(holder, path)
        case {"op": "move", "path": str(path), "from": str(source)}:
            _add(holder, path, _remove(holder, source))
        case {"op": "copy", "path": str(path), "from": str(source)}:
            text = json.dumps(_read(*_find(holder, source)))
            _add(holder, path, json.loads(text))
            return len(text)
        case {"op": "test", "path": str(path), "value": value}:
            present = _read(*_find(holder, path))
            if present != value or isinstance(present, bool) != isinstance(value, bool):
                raise InvalidInput(f"the test of {path!r} has failed")
        case _:
            raise InvalidInput("an operation has a path: add, replace and test with a value, move and copy with from, or remove")
    return 0


def _add(holder: Obj, path: str, value: Any) -> None:
    parent, key = _find(holder, path, is_new=True)
    if isinstance(parent, list):
        parent.insert(key, value)
    else:
        parent[key] = value


def _remove(holder: Obj, path: str) -> Any:
    parent, key = _find(holder, path)
    if isinstance(parent, dict) and key not in parent:
        raise InvalidInput(f"{path!r} is not there")
    return parent.pop(key)


def _read(parent: Any, key: Any) -> Any:
    return parent.get(key) if isinstance(parent, dict) else parent[key]


def _find(holder: Obj, path: str, *, is_new: bool = False) -> tuple[Any, Any]:
    """Returns the map or list that a JSON pointer ends in, and the name or index there."""
    first, *steps = (step.replace("~1", "/").replace("~0", "~") for step in path.split("/"))
    if first:
        raise InvalidInput(f"{path!r} does not begin with /")
    parent: Any = holder
    key: Any = ""
    for number, step in enumerate(steps, start=1):
        parent = _read(parent, key)
        key = step
        if isinstance(parent, list):
            places = len(parent) + (is_new and number == len(steps))
            key = len(parent) if step == "-" else int(step) if _INDEX.fullmatch(step) else places
            if not -places <= key < places:
                raise InvalidInput(f"{path!r} names no item of its list")
            key %= places
        elif not isinstance(parent, dict):
            raise InvalidInput(f"what is above {path!r} is not there")
    return parent, key
