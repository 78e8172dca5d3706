"""Checks quickly whether a value is surely what its schema says.

Most are, and then the command need not load jsonschema, which takes longer than all the rest of it.

Only a yes means something. A caller that hears no asks :mod:`veil.manifest.validation.schema_errors`, which knows every keyword
and what is wrong.
"""

from collections.abc import Callable
from typing import Any

from veil.errors import InvalidInput
from veil.manifest.schemas import Schema
from veil.manifest.validation.formats import FORMATS, pattern

_SILENT = ("description", "title", "default", "$schema", "$id")
"""Keywords that ask for nothing; so do those that begin with ``x-``."""

_TYPES: dict[str, tuple[type, ...]] = {
    "object": (dict,),
    "array": (list,),
    "string": (str,),
    "boolean": (bool,),
    "integer": (int,),
    "number": (int, float),
    "null": (type(None),),
}


def conforms(value: Any, part: Schema | bool) -> bool:
    """True if ``value``, made of JSON's own types, surely conforms to the schema ``part``."""
    if isinstance(part, bool):
        return part
    for keyword, wanted in part.items():
        if keyword in _SILENT or keyword.startswith("x-"):
            continue
        kinds, holds = _CHECKS.get(keyword, _UNKNOWN)
        if type(value) in kinds and not holds(value, wanted, part):
            return False
    return True


def _has_format(value: Any, name: str, part: Schema) -> bool:
    try:
        FORMATS[name](value)
    except InvalidInput:
        return False
    return True


def _has_type(value: Any, kinds: str | list[str], part: Schema) -> bool:
    return any(type(value) in _TYPES[kind] for kind in ((kinds,) if isinstance(kinds, str) else kinds))


def _is_one_of(value: Any, wanted: list[Any]) -> bool:
    """Python takes true for 1, and JSON does not."""
    return type(value) in (str, bool, int) and any(type(one) is type(value) and one == value for one in wanted)


def _is_plainly_unique(items: list[Any]) -> bool:
    """Among other types 1, 1.0 and true are not told apart here as they are in JSON."""
    return all(type(item) in (str, int) for item in items) and len({*items}) == len(items)


_ANY, _NUMBER = (dict, list, str, bool, int, float, type(None)), (int, float)

_CHECKS: dict[str, tuple[tuple[type, ...], Callable[[Any, Any, Schema], bool]]] = {
    "type": (_ANY, _has_type),
    "const": (_ANY, lambda value, wanted, part: _is_one_of(value, [wanted])),
    "enum": (_ANY, lambda value, wanted, part: _is_one_of(value, wanted)),
    "format": ((str, *_NUMBER), _has_format),
    "minimum": (_NUMBER, lambda value, wanted, part: value >= wanted),
    "maximum": (_NUMBER, lambda value, wanted, part: value <= wanted),
    "pattern": ((str,), lambda value, wanted, part: pattern(wanted).search(value) is not None),
    "minLength": ((str,), lambda value, wanted, part: len(value) >= wanted),
    "maxLength": ((str,), lambda value, wanted, part: len(value) <= wanted),
    "items": ((list,), lambda value, wanted, part: all(conforms(item, wanted) for item in value)),
    "minItems": ((list,), lambda value, wanted, part: len(value) >= wanted),
    "maxItems": ((list,), lambda value, wanted, part: len(value) <= wanted),
    "uniqueItems": ((list,), lambda value, wanted, part: _is_plainly_unique(value)),
    "properties": ((dict,), lambda value, wanted, part: all(conforms(value[key], wanted[key]) for key in value.keys() & wanted)),
    "additionalProperties": (
        (dict,),
        lambda value, wanted, part: all(conforms(value[key], wanted) for key in value.keys() - part.get("properties", {})),
    ),
    "propertyNames": ((dict,), lambda value, wanted, part: all(conforms(key, wanted) for key in value)),
    "required": ((dict,), lambda value, wanted, part: value.keys() >= {*wanted}),
    "minProperties": ((dict,), lambda value, wanted, part: len(value) >= wanted),
    "maxProperties": ((dict,), lambda value, wanted, part: len(value) <= wanted),
}
"""Gives each keyword the types of values that it speaks of, and what it asks of them."""

_UNKNOWN = (_ANY, lambda value, wanted, part: False)
