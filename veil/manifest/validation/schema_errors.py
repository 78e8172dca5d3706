"""Returns what jsonschema finds in an object that may not be what its schema says."""

from collections.abc import Iterator
from functools import cache
from typing import Any

import jsonschema
from jsonschema.exceptions import ValidationError
from jsonschema.validators import extend

from veil.errors import InvalidInput
from veil.manifest.schemas import Schema, schema
from veil.manifest.validation.formats import FORMATS, pattern

MESSAGE_MAX_CHARS = 300
"""How much of what a wrong value's own parser says is repeated."""


def schema_errors(obj: dict[str, Any], kind: str) -> list[ValidationError]:
    """Returns every error, in the library's own form; none for a valid object."""
    return list(_validator(kind).iter_errors(obj))


def _pattern(validator: Any, text: str, instance: Any, part: Schema) -> Iterator[ValidationError]:
    if isinstance(instance, str) and not pattern(text).search(instance):
        yield ValidationError("does not match")


def _format(validator: Any, name: str, instance: Any, part: Schema) -> Iterator[ValidationError]:
    if isinstance(instance, bool) or not isinstance(instance, (str, int, float)):
        return
    try:
        FORMATS[name](instance)
    except InvalidInput as error:
        yield ValidationError(error.message[:MESSAGE_MAX_CHARS])


def _is_integer(checker: Any, instance: Any) -> bool:
    return isinstance(instance, int) and not isinstance(instance, bool)


@cache
def _validator(kind: str) -> Any:
    base: Any = jsonschema.Draft202012Validator
    types = base.TYPE_CHECKER.redefine("integer", _is_integer)
    extended: Any = extend(  # type: ignore[no-untyped-call]
        base, {"pattern": _pattern, "format": _format}, type_checker=types
    )
    return extended(schema(kind))
