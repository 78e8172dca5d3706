"""Puts what the schema's validator finds into words that say what to write instead."""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from difflib import get_close_matches
from typing import Any

from veil.errors import FieldError
from veil.model.manifest.kubernetes.forms import fate_of
from veil.model.manifest.schemas import has_field
from veil.model.manifest.values.located import Located, Path, path_text

SHOWN_MAX_CHARS = 60

MASK = "***"
"""Messages have this in place of a value that may be a credential (``x-veil-secret``)."""

_FIELD_NAME = re.compile(r"(?=.{1,40}\Z)[A-Za-z]+(?:[-_./][A-Za-z]+)*[0-9]{0,3}")
"""Matches what looks like the name of a field, which a message may repeat.

Anything else may be a secret that was typed in the wrong place.
"""

_ARTICLES = {
    "object": "an object",
    "array": "a list",
    "string": "a string",
    "integer": "an integer",
    "number": "a number",
    "boolean": "true or false",
    "null": "null",
}


def explain(located: Located, path: Path, error: Any) -> Iterator[FieldError]:
    """Yields one schema error as field errors: one for each unknown or missing field."""
    if error.validator == "additionalProperties" and error.validator_value is False:
        for name in (name for name in error.instance if not has_field(error.schema, name)):
            if fate := fate_of(located, (*path, name)):
                yield located.error((*path, name), f"is not supported: {fate.why}")
                continue
            parent_schema = located.around((*path, name))
            parent_schema = error.schema if parent_schema is None else parent_schema
            known = [other for other in parent_schema.get("properties", {}) if other != name]
            suggestion = near(name, known)
            field_error = located.error((*path, name), f"unknown field{suggestion or _known_names_hint(known)}")
            may_show_name = not error.schema.get("x-veil-secret") and (suggestion or _FIELD_NAME.fullmatch(name))
            yield field_error if may_show_name else field_error._replace(path=path_text((*path, MASK)))
    elif error.validator == "required":
        for name in (name for name in error.validator_value if name not in error.instance):
            yield located.error(path, f"{name} is missing")
    elif "propertyNames" in error.absolute_schema_path:
        yield located.error((*path, str(error.instance)), _message(error))
    else:
        yield located.error(path, _message(error, located.typed.get(located.written_at(path), "")))


def _message(error: Any, typed: str = "") -> str:
    """Returns the text of one error; ``typed`` is a number as its author wrote it, where that differs."""
    wanted = error.validator_value
    part = error.schema
    may_be_secret = part.get("x-veil-secret") and not isinstance(error.instance, bool | None)
    value = MASK if may_be_secret else typed if typed and not isinstance(error.instance, str) else display_value(error.instance)
    messages: dict[str, Callable[[], str]] = {
        "type": lambda: (
            part.get("x-veil-refused") or f"must be {_type_text(wanted)}, not {value}{_quoting_advice(wanted, error.instance)}"
        ),
        "enum": lambda: part.get("x-veil-refused") or f"unsupported value {value}: supported are {', '.join(map(str, wanted))}",
        "const": lambda: f'must be "{wanted}", not {value}',
        "minimum": lambda: f"must be at least {wanted}, not {value}",
        "maximum": lambda: f"must be at most {wanted}, not {value}",
        "pattern": lambda: f"{value} {part.get('x-veil-message', f'does not match {wanted}')}",
        "minLength": lambda: f"{value} is too short" if error.instance else "must not be empty",
        "maxLength": lambda: f"has {len(error.instance)} characters, at most {wanted} are allowed",
        "minItems": lambda: f"needs at least {wanted} of them",
        "maxItems": lambda: f"has {len(error.instance)} items, at most {wanted} are allowed",
        "maxProperties": lambda: f"has {len(error.instance)} entries, at most {wanted} are allowed",
        "uniqueItems": lambda: "has an item twice",
    }
    message = messages.get(str(error.validator))
    return message() if message else str(error.message)


def _type_text(wanted: str | list[str]) -> str:
    if isinstance(wanted, str):
        return _ARTICLES[wanted]
    if set(wanted) == {"string", "integer", "number"}:
        return "a quantity"
    return " or ".join(_ARTICLES[name] for name in wanted)


def _quoting_advice(wanted: str | list[str], value: Any) -> str:
    return ": put it in quotes" if wanted == "string" and isinstance(value, (bool, int, float)) else ""


def display_value(value: Any) -> str:
    """Returns a value as JSON, shortened."""
    if isinstance(value, (dict, list)):
        return "an object" if isinstance(value, dict) else "a list"
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= SHOWN_MAX_CHARS else text[:SHOWN_MAX_CHARS] + "…"


def near(name: str, known: Sequence[str]) -> str:
    """Returns the known name that was probably meant, as the end of a sentence; empty when there is none."""
    folded = {word.lower(): word for word in known} | {word.rpartition("/")[2].lower(): word for word in known}
    matches = get_close_matches(name.lower(), folded, n=1, cutoff=0.6)
    return f", did you mean {folded[matches[0]]}?" if matches else ""


def _known_names_hint(known: Sequence[str]) -> str:
    return f": known are {', '.join(known)}" if 0 < len(known) <= 12 else ""
