"""Decides what plain scalars of YAML stand for.

They are read as YAML 1.2's core schema has them, so that ``no`` and ``on`` are strings and 1.10 is the number that its author
sees. Kubernetes' tools go by YAML 1.1, in which ``no`` is false and 0755 is 493. Where a field is a number, or true or false,
such a text can mean nothing else: it is :class:`Unquoted` until the field is known (:mod:`veil.model.manifest.typed_fields`).

Source: YAML 1.1 as go-yaml's ``resolve`` has it, which kubectl uses.
"""

import re
from typing import Any

NUMBER_MAX_CHARS = 64

_NULL = ("", "~", "null", "Null", "NULL")
_BOOL = {"true": True, "True": True, "TRUE": True, "false": False, "False": False, "FALSE": False}
_INT = re.compile(r"[-+]?(?:0|[1-9][0-9]{0,63})\Z", re.ASCII)
_BASED = re.compile(r"0(?:x[0-9a-fA-F]{1,32}|o[0-7]{1,32})\Z", re.ASCII)
_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|(?:0|[1-9][0-9]*)(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]{1,3})?\Z", re.ASCII)

WORDS = {
    word: truth
    for truth, words in ((True, "y yes on"), (False, "n no off"))
    for lower_case in words.split()
    for word in (lower_case, lower_case.capitalize(), lower_case.upper())
}
"""These words are true or false in YAML 1.1 alone."""

_OLD_INT = re.compile(r"([-+]?)(?:0b([01]+)|0x([0-9a-fA-F]+)|0o?([0-7]+)|([0-9]+))\Z", re.ASCII)
_OLD_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]{1,3})?\Z", re.ASCII)


class Unquoted(str):
    """Marks a text that YAML 1.1 has as a number, or as true or false."""

    __slots__ = ()

    @property
    def yaml_1_1_value(self) -> int | float | bool:
        """Returns the value that the text has in YAML 1.1."""
        if self in WORDS:
            return WORDS[self]
        number = _old_number(self)
        assert number is not None
        return number


def plain(text: str) -> Any:
    """Returns the value of a scalar without quotes and tag: one of JSON's types, or :class:`Unquoted`."""
    if text in _NULL:
        return None
    if text in _BOOL:
        return _BOOL[text]
    if _INT.match(text):
        return int(text)
    if _BASED.match(text):
        return int(text, 0)
    if _FLOAT.match(text) and any(mark in text for mark in ".eE"):
        number = float(text)
        return number if number not in (float("inf"), float("-inf")) else text
    return Unquoted(text) if text in WORDS or _old_number(text) is not None else text


def _old_number(text: str) -> int | float | None:
    """Returns the number that YAML 1.1 reads in ``text``; None if it is no number."""
    if len(text) > NUMBER_MAX_CHARS or not text[:1].isascii() or text[:1] not in "+-.0123456789":
        return None
    text = text.replace("_", "")
    if match := _OLD_INT.match(text):
        sign, *digits = match.groups()
        base, digit_text = next((base, group) for base, group in zip((2, 16, 8, 10), digits, strict=True) if group is not None)
        return int(sign + digit_text, base)
    number = float(text) if _OLD_FLOAT.match(text) else None
    return None if number in (float("inf"), float("-inf")) else number
