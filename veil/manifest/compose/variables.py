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
"""Matches a name and what stands before its value. ``NAME: VALUE`` is taken as well, and a name alone has the environment's
value."""
_NOTHING = re.compile(r"\s*(?:#[^\n]*)?(?:\n|\Z)")
_QUOTED = re.compile(r"""(["'])((?:\\.|(?!\1)[^\\])*)\1[^\n]*""", re.DOTALL)
"""A quoted value may have several lines. What follows on the last one is a comment."""
_PLAIN = re.compile(r"(?:(?!\s#)[^\n])*")
_ESCAPE = re.compile(r"\\(.)", re.DOTALL)
_MEANT = {"n": "\n", "r": "\r", "t": "\t", "a": "\a", "b": "\b", "f": "\f", "v": "\v", "$": "$$", '"': '"', "\\": "\\"}
"""Maps each escape in double quotes to what it means. A dollar stays one: two of them stand for it."""


def filled(text: str, variables: Mapping[str, str], unset: set[str]) -> str:
    """Returns ``text`` with its variables replaced. Variables that are not set are empty, and put into ``unset``. Raises
    ValueError for what has to be set."""

    def value(match: re.Match[str]) -> str:
        if match["escaped"]:
            return "$"
        name, how, other = match["plain"] or match["name"], match["how"] or "", match["other"] or ""
        found = variables.get(name)
        is_there = bool(found) if how.startswith(":") else found is not None
        if how.endswith("+"):
            return filled(other, variables, unset) if is_there else ""
        if is_there:
            return found or ""
        if how.endswith("-"):
            return filled(other, variables, unset)
        if how.endswith("?"):
            raise ValueError(f"the variable {name} has to be set: {other}")
        unset.add(name)
        return ""

    return _VARIABLE.sub(value, text)


def variables_of(content: str, environment: Mapping[str, str], unset: set[str]) -> dict[str, str]:
    """Returns the variables of a file such as ``.env``. A variable that a value names is looked up in ``environment`` first, then
    in the lines before; unknown names are put into ``unset``. Raises ValueError, with the line, for a malformed file."""
    found: dict[str, str] = {}
    content = content.replace("\r\n", "\n")
    at = 0
    while at < len(content):
        if nothing := _NOTHING.match(content, at):
            at = nothing.end()
            continue
        line = content.count("\n", 0, at) + 1
        name = _NAME.match(content, at)
        if name is None:
            raise ValueError(f"line {line} sets no variable: write NAME=VALUE")
        at = name.end()
        if name[0].rstrip()[-1] not in "=:":
            if name[1] in environment:
                found[name[1]] = environment[name[1]]
            continue
        value = _QUOTED.match(content, at)
        if value is None and content[at : at + 1] in ('"', "'"):
            raise ValueError(f"line {line}: the value of {name[1]} has no closing quote")
        value = value or _PLAIN.match(content, at)
        assert value is not None
        at = value.end()
        found[name[1]] = _meant(value, {**found, **environment}, unset)
    return found


def _meant(value: re.Match[str], known: Mapping[str, str], unset: set[str]) -> str:
    """Returns the text that a match of _QUOTED means, or one of _PLAIN, which has no groups."""
    if value.re is _PLAIN:
        text = value[0].strip()
        return filled("" if text.startswith("#") else text.replace("\\$", "$$"), known, unset)
    if value[1] == "'":
        return value[2].replace("\\'", "'")
    return filled(_ESCAPE.sub(lambda match: _MEANT.get(match[1], match[0]), value[2]), known, unset)
