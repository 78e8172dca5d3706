"""Replaces the variables of compose files, and reads the files that set them.

Source: the Compose specification ("Interpolation"), and Docker's "Syntax for environment variables files".
"""

import re
from collections.abc import Mapping

_VARIABLE = re.compile(
    r"\$(?:(?P<escaped>\$)|(?P<plain>[A-Za-z_]\w*)|\{(?P<name>[A-Za-z_]\w*)(?:(?P<how>:?[-?+])(?P<other>(?:[^{}]|\{[^{}]*\})*))?\})",
    re.ASCII,
)
_NAME = re.compile(r"\s*(?:export\s+)?([\w.\[\]-]+)[^\S\n]*(?:[=:][^\S\n]*|(?=\n|\Z))")
"""Matches a name and what stands before its value.

``NAME: VALUE`` is accepted as well, and a name alone gets the environment's value.
"""
_BLANK_LINE = re.compile(r"\s*(?:#[^\n]*)?(?:\n|\Z)")
_QUOTED = re.compile(r"""(["'])((?:\\.|(?!\1)[^\\])*)\1[^\n]*""", re.DOTALL)
"""A quoted value may have several lines. What follows on the last one is a comment."""
_PLAIN = re.compile(r"(?:(?!\s#)[^\n])*")
_ESCAPE = re.compile(r"\\(.)", re.DOTALL)
_ESCAPES = {"n": "\n", "r": "\r", "t": "\t", "a": "\a", "b": "\b", "f": "\f", "v": "\v", "$": "$$", '"': '"', "\\": "\\"}
"""Maps each escape in double quotes to what it means.

An escaped dollar becomes ``$$``, which :func:`filled` reads as one dollar.
"""


def filled(text: str, variables: Mapping[str, str], unset: set[str]) -> str:
    """Returns ``text`` with its variables replaced.

    A variable that is not set is empty, and put into ``unset``. Raises ValueError if a required variable is not set.
    """

    def value(match: re.Match[str]) -> str:
        if match["escaped"]:
            return "$"
        name = match["plain"] or match["name"]
        operator = match["how"] or ""
        operand = match["other"] or ""
        current = variables.get(name)
        is_set = bool(current) if operator.startswith(":") else current is not None
        if operator.endswith("+"):
            return filled(operand, variables, unset) if is_set else ""
        if is_set:
            return current or ""
        if operator.endswith("-"):
            return filled(operand, variables, unset)
        if operator.endswith("?"):
            raise ValueError(f"the variable {name} has to be set: {operand}")
        unset.add(name)
        return ""

    return _VARIABLE.sub(value, text)


def variables_of(content: str, environment: Mapping[str, str], unset: set[str]) -> dict[str, str]:
    """Returns the variables of a file such as ``.env``.

    A variable that a value names is looked up in ``environment`` first, then in the lines before; unknown names are put into
    ``unset``. Raises ValueError, with the line, for a malformed file.
    """
    variables: dict[str, str] = {}
    content = content.replace("\r\n", "\n")
    at = 0
    while at < len(content):
        if blank := _BLANK_LINE.match(content, at):
            at = blank.end()
            continue
        line = content.count("\n", 0, at) + 1
        name = _NAME.match(content, at)
        if name is None:
            raise ValueError(f"line {line} sets no variable: write NAME=VALUE")
        at = name.end()
        if name[0].rstrip()[-1] not in "=:":
            if name[1] in environment:
                variables[name[1]] = environment[name[1]]
            continue
        value = _QUOTED.match(content, at)
        if value is None and content[at : at + 1] in ('"', "'"):
            raise ValueError(f"line {line}: the value of {name[1]} has no closing quote")
        value = value or _PLAIN.match(content, at)
        assert value is not None
        at = value.end()
        variables[name[1]] = _value_of(value, {**variables, **environment}, unset)
    return variables


def _value_of(value: re.Match[str], known: Mapping[str, str], unset: set[str]) -> str:
    """Returns the value that a match of _QUOTED or _PLAIN stands for, with its escapes and variables replaced."""
    if value.re is _PLAIN:
        text = value[0].strip()
        return filled("" if text.startswith("#") else text.replace("\\$", "$$"), known, unset)
    if value[1] == "'":
        return value[2].replace("\\'", "'")
    return filled(_ESCAPE.sub(lambda match: _ESCAPES.get(match[1], match[0]), value[2]), known, unset)
