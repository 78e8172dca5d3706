"""Replaces ``${NAME}`` as a Kustomization's postBuild does. Pure.

Flux replaces in the YAML that kustomize prints. So ``replicas: ${COUNT}`` becomes a number, and a value without quotes is read
again here. Unlike there, a variable cannot change the fields around it.
"""

import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

import yaml

from veil.errors import InvalidInput, ManifestInvalid
from veil.model.manifest.parse import documents

_USE = re.compile(r"\$\$|\$\{((?:\$\{[^{}]*\}|[^}])*+)\}")
_EXPRESSION = re.compile(r"(#?)(\w+)(:[-=]|[-=:]|\^\^?|,,?|##?|%%?|/[/#%]?|$)(.*)", re.DOTALL)


class Substitution:
    """Replaces ``variables``. ``unset`` collects the names that became empty for lack of a value."""

    def __init__(self, variables: Mapping[str, str]) -> None:
        self._variables = variables
        self.unset: set[str] = set()

    def applied(self, value: Any) -> Any:
        """Returns JSON with the variables replaced. Raises InvalidInput."""
        if isinstance(value, dict):
            return {self._text(name): self.applied(inner) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.applied(item) for item in value]
        if not isinstance(value, str) or (text := self._text(value)) == value:
            return value
        # The result stays a string if kustomize would print the value in quotes, or if YAML would cut a comment off it.
        is_quoted = yaml.safe_dump(value, allow_unicode=True).startswith(("'", '"'))
        has_comment = text.startswith("#") or " #" in text
        if is_quoted or has_comment:
            return text
        try:
            return documents(f"value: {text}")[0].value["value"]
        except ManifestInvalid:
            return text

    def _text(self, text: str) -> str:
        return _USE.sub(lambda use: "$" if use[1] is None else self._evaluated(use[1]), text)

    def _evaluated(self, expression: str) -> str:
        match = _EXPRESSION.fullmatch(expression)
        if match is None or (match[3] == ":" and not re.fullmatch(r" *-?\d+(:\d+)?", match[4])):
            raise InvalidInput(f"${{{expression[:40]}}} is no substitution that Veil knows: write $${{…}} to keep the text")
        counts, name, operator, argument = match.groups()
        value = self._variables.get(name, "")
        if operator in (":-", ":=", "-", "="):
            return value or self._text(argument)
        if name not in self._variables:
            self.unset.add(name)
        return str(len(value)) if counts else _changed(value, operator, self._text(argument))


def _changed(value: str, operator: str, argument: str) -> str:
    """Returns the value after one of bash's operators."""
    if operator == ":":
        start, _, length = argument.partition(":")
        return value[int(start) :][: int(length) if length else None]
    if operator.startswith("/"):
        old, _, new = argument.partition("/")
        pattern = "^" * (operator == "/#") + re.escape(old) + "$" * (operator == "/%")
        return re.sub(pattern, lambda _: new, value, count=0 if operator == "//" else 1)
    # `#` and `##` remove the shortest and the longest prefix that matches, `%` and `%%` such a suffix. The first cut that matches
    # wins, so the search runs from the left for the shortest prefix and the longest suffix, and from the right for the others.
    cuts = range(len(value) + 1) if operator in ("#", "%%") else range(len(value), -1, -1)
    if operator.startswith("#"):
        return next((value[cut:] for cut in cuts if fnmatchcase(value[:cut], argument)), value)
    if operator.startswith("%"):
        return next((value[:cut] for cut in cuts if fnmatchcase(value[cut:], argument)), value)
    cases = {"^^": value.upper(), ",,": value.lower(), "^": value[:1].upper() + value[1:], ",": value[:1].lower() + value[1:]}
    return cases.get(operator, value)
