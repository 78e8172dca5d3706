"""Replaces ``$(NAME)`` in commands, arguments and variables, as Kubernetes does. Pure."""

import re
from collections import ChainMap
from collections.abc import Iterable, Mapping

from veil.errors import LimitExceeded

REPLACED_MAX_CHARS = 2 << 20
"""How much the references of a container's variables, or of its arguments, may stand for together. Linux starts no program that
has more, and forty variables that each name the last one twice would fill any memory."""

_REFERENCE = re.compile(r"(\$?)\$\(([^)]*)(\)?)")
"""It also matches what is never closed, or each ``$(`` of that would be read to the end."""


class _Replacing:
    """Replaces references in any number of texts, within one limit."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        self._variables = variables
        self._left_chars = REPLACED_MAX_CHARS

    def __call__(self, text: str) -> str:
        return _REFERENCE.sub(self._value, text)

    def _value(self, found: re.Match[str]) -> str:
        escaped, name, closed = found.groups()
        if escaped and closed:
            return found[0][1:]
        if not closed or (value := self._variables.get(name)) is None:
            return found[0]
        self._left_chars -= len(value)
        if self._left_chars < 0:
            raise LimitExceeded(
                f"a container's $(…) stand for more than {REPLACED_MAX_CHARS >> 20} MiB", hint="give large texts as files"
            )
        return value


def expanded(text: str, variables: Mapping[str, str]) -> str:
    """Returns ``text`` with the values of ``variables``. Raises LimitExceeded.

    What names none of them stays, as does ``$$(NAME)`` without its first sign.

    Elsewhere ``$$`` is the shell's own, and is left alone.
    """
    return _Replacing(variables)(text)


def expanded_words(words: Iterable[str], variables: Mapping[str, str]) -> tuple[str, ...]:
    """Returns each word as :func:`expanded` does. Raises LimitExceeded for all of them together."""
    return tuple(map(_Replacing(variables), words))


def literal(text: str) -> str:
    """Returns what :func:`expanded` makes into ``text`` again."""
    return _REFERENCE.sub(lambda found: f"${found[0]}" if found[3] else found[0], text)


def environment(entries: Iterable[tuple[str, str]], known: Mapping[str, str]) -> dict[str, str]:
    """Returns variables in their order: each may name the ones before it, and those that are ``known``.

    Raises LimitExceeded.
    """
    found: dict[str, str] = {}
    replaced = _Replacing(ChainMap(dict(known), found))
    for name, value in entries:
        found[name] = replaced(value)
    return found
