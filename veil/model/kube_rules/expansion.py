"""Replaces ``$(NAME)`` in commands, arguments and variables. Pure.

A kubelet turns every ``$$`` into one ``$``. Without ``as_kubelet`` that happens only before a reference, which templates without
``podRules`` rely on.
"""

import re
from collections import ChainMap
from collections.abc import Iterable, Mapping

from veil.errors import LimitExceeded

REPLACED_MAX_CHARS = 2 << 20
"""How much the references of a container's variables, or of its arguments, may stand for together.

Linux starts no program that has more, and forty variables that each name the last one twice would fill any memory.
"""

_REFERENCE = re.compile(r"(\$?)\$\(([^)]*)(\)?)")
"""Also matches a ``$(`` that is never closed. Otherwise the search would scan to the end of the text for each of them."""
_REFERENCE_OR_ESCAPE = re.compile(r"\$\$|\$\(([^)]*)(\)?)")
_BEFORE_SIGN = re.compile(r"\$(?=[$(])")


class Expansion:
    """Replaces references in any number of texts, within one limit. Raises LimitExceeded."""

    def __init__(self, variables: Mapping[str, str], *, max_chars: int = REPLACED_MAX_CHARS) -> None:
        self._variables = variables
        self._max_chars = max_chars
        self._left_chars = max_chars

    def as_host(self, text: str) -> str:
        return _REFERENCE.sub(self._for_host, text)

    def as_kubelet(self, text: str) -> str:
        return _REFERENCE_OR_ESCAPE.sub(self._for_kubelet, text)

    def _for_host(self, match: re.Match[str]) -> str:
        escaped, name, closed = match.groups()
        if not closed:
            return match[0]
        return match[0][1:] if escaped else self._value(name)

    def _for_kubelet(self, match: re.Match[str]) -> str:
        name, closed = match.groups()
        return self._value(name) if closed else match[0].replace("$$", "$")

    def _value(self, name: str) -> str:
        if (value := self._variables.get(name)) is None:
            return f"$({name})"
        self._left_chars -= len(value)
        if self._left_chars < 0:
            raise LimitExceeded(f"a container's $(…) stand for more than {self._max_chars >> 20} MiB: give large texts as files")
        return value


def referenced(text: str) -> list[str]:
    """Returns the names that a kubelet looks up for ``text``."""
    return [name for name, closed in _REFERENCE_OR_ESCAPE.findall(text) if closed]


def expanded(text: str, variables: Mapping[str, str], *, as_kubelet: bool = False) -> str:
    """Returns ``text`` with the values of ``variables``. A reference to an unknown name stays. Raises LimitExceeded."""
    return expanded_words([text], variables, as_kubelet=as_kubelet)[0]


def expanded_words(words: Iterable[str], variables: Mapping[str, str], *, as_kubelet: bool = False) -> tuple[str, ...]:
    """Returns each word as :func:`expanded` does. Raises LimitExceeded for all of them together."""
    expansion = Expansion(variables)
    return tuple(map(expansion.as_kubelet if as_kubelet else expansion.as_host, words))


def literal(text: str, *, as_kubelet: bool = False) -> str:
    """Escapes ``text``, so that :func:`expanded` turns the result into ``text`` again."""
    if as_kubelet:
        return _BEFORE_SIGN.sub("$$", text)
    return _REFERENCE.sub(lambda match: f"${match[0]}" if match[3] else match[0], text)


def has_two_meanings(text: str) -> bool:
    """True if ``as_kubelet`` changes what ``text`` stands for."""
    variables = dict.fromkeys(referenced(text), "")
    return "$$" in text and expanded(text, variables) != expanded(text, variables, as_kubelet=True)


def environment(entries: Iterable[tuple[str, str]], known: Mapping[str, str], *, as_kubelet: bool = False) -> dict[str, str]:
    """Returns variables in their order: each may name the ones before it, and those that are ``known``.

    Raises LimitExceeded.
    """
    variables: dict[str, str] = {}
    expansion = Expansion(ChainMap(dict(known), variables))
    for name, value in entries:
        variables[name] = expansion.as_kubelet(value) if as_kubelet else expansion.as_host(value)
    return variables
