"""Changes an object by a JSON merge patch (RFC 7386) or a JSON patch (RFC 6902). Pure: nothing given is changed."""

import copy
from typing import Any

import jsonpatch
import jsonpointer

from veil.errors import InvalidInput
from veil.types import Obj

JSON_PATCH_MAX_OPERATIONS = 1000


def merge(target: Any, patch: Any) -> Any:
    """Applies a merge patch (RFC 7386): objects merge, null deletes, everything else replaces."""
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = merge(result.get(key), value)
    return result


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
    try:
        result = jsonpatch.apply_patch(target, operations)
    except (
        jsonpatch.JsonPatchException,
        jsonpointer.JsonPointerException,
        TypeError,
        KeyError,
        AttributeError,
        IndexError,
        ValueError,
    ) as error:
        raise InvalidInput(f"the JSON patch does not fit the object: {error}") from error
    if not isinstance(result, dict):
        raise InvalidInput("the JSON patch turns the object into a value that is not an object")
    return result
