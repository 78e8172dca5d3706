"""Validates objects against their schemas with jsonschema.

The library is imported for the first object, so that a process that validates none does not hold it.
"""

from collections.abc import Iterator
from functools import cache
from typing import TYPE_CHECKING, Any

from veil.errors import InvalidInput
from veil.model.manifest.schemas import Schema, schema
from veil.model.manifest.validation.formats import FORMATS, pattern

if TYPE_CHECKING:
    from jsonschema import ValidationError

MESSAGE_MAX_CHARS = 300
"""How much of a format parser's error message is repeated."""


def schema_errors(obj: dict[str, Any], kind: str) -> list[ValidationError]:
    """Returns every error, in the library's own form; none for a valid object."""
    return list(_validator_class()(schema(kind)).iter_errors(obj))


def conforms(value: Any, part: Schema | bool) -> bool:
    """True if ``value`` is valid by ``part`` of a schema."""
    return bool(_validator_class()(part).is_valid(value))


@cache
def _validator_class() -> Any:
    """Returns jsonschema's validator with Veil's patterns and formats, and with 1.0 not counting as an integer."""
    from jsonschema import Draft202012Validator, ValidationError, validators

    def check_pattern(validator: Any, text: str, instance: Any, part: Schema) -> Iterator[ValidationError]:
        if isinstance(instance, str) and not pattern(text).search(instance):
            yield ValidationError("does not match")

    def check_format(validator: Any, name: str, instance: Any, part: Schema) -> Iterator[ValidationError]:
        if isinstance(instance, bool) or not isinstance(instance, (str, int, float)):
            return
        try:
            FORMATS[name](instance)
        except InvalidInput as error:
            yield ValidationError(error.message[:MESSAGE_MAX_CHARS])

    types = Draft202012Validator.TYPE_CHECKER.redefine("integer", _is_integer)
    keywords = {"pattern": check_pattern, "format": check_format}
    return validators.extend(Draft202012Validator, keywords, type_checker=types)  # type: ignore[no-untyped-call]


def _is_integer(checker: Any, instance: Any) -> bool:
    return isinstance(instance, int) and not isinstance(instance, bool)
