"""Replaces ``$(NAME)`` in commands, arguments and variables, as Kubernetes does. Pure."""

import re
from collections.abc import Iterable, Mapping

_REFERENCE = re.compile(r"(\$?)\$\(([^)]*)\)")


def expanded(text: str, variables: Mapping[str, str]) -> str:
    """Returns ``text`` with the values of ``variables``.

    What names none of them stays, as does ``$$(NAME)`` without its first sign.

    Elsewhere ``$$`` is the shell's own, and is left alone.
    """

    def value(found: re.Match[str]) -> str:
        escaped, name = found.groups()
        return found[0][1:] if escaped else variables.get(name, found[0])

    return _REFERENCE.sub(value, text)


def literal(text: str) -> str:
    """Returns what :func:`expanded` makes into ``text`` again."""
    return _REFERENCE.sub(lambda found: f"${found[0]}", text)


def environment(entries: Iterable[tuple[str, str]], known: Mapping[str, str]) -> dict[str, str]:
    """Returns variables in their order: each may name the ones before it, and those that are ``known``."""
    found: dict[str, str] = {}
    for name, value in entries:
        found[name] = expanded(value, {**found, **known})
    return found
