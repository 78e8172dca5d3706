"""Renders kubectl's templates of JSONPath: ``{range .items[*]}{.metadata.name}{"\\n"}{end}``.

Paths may have names, quoted names, numbers, slices, lists of these, ``*``, ``..`` and filters. Unlike in kubectl, ``[*]`` and
filters also go through maps, whole numbers compare with fractions, a word in a filter needs no quotes, a quoted name may have
dots, ``$`` in a range is the root, and a float has Python's spelling.
https://kubernetes.io/docs/reference/kubectl/jsonpath/
"""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from veil.errors import InvalidInput

_PART = re.compile(r"\{((?:[^{}\"']|\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.)*')*)\}")
_QUOTED = r""" "[^"]*"|'[^']*' """.strip()
_NAME = r"(?:[^\s.,\[\]$@{}\\]|\\.)+"
_MEMBER = re.compile(rf"{_QUOTED}|\*|(?:-?\d+)?:(?:-?\d+)?(?::(?:[1-9]\d*)?)?|-?\d+")
_STEP = re.compile(
    rf"""(?P<deep>\.)(?=\.[^.])
    | \.?\[\?\(\s*@(?P<left>[^=!<>\s)]*)\s*(?:(?P<how>==|!=|<=|>=|<|>)\s*(?P<right>{_QUOTED}|[^\s)]+)\s*)?\)\]
    | \.?\[\s*(?P<members>(?:{_MEMBER.pattern})(?:\s*,\s*(?:{_MEMBER.pattern}))*)?\s*\]
    | \.(?P<name>{_NAME})
    """,
    re.VERBOSE,
)
_ESCAPED_BY_GO = re.compile("[<>&\u2028\u2029]")
_COMPARISONS: dict[str, Callable[[Any, Any], bool]] = {
    "==": lambda left, right: left == right,
    "!=": lambda left, right: left != right,
    "<": lambda left, right: left < right,
    "<=": lambda left, right: left <= right,
    ">": lambda left, right: left > right,
    ">=": lambda left, right: left >= right,
}

Step = re.Match[str]


class PathMisfit(InvalidInput):
    """A valid path does not fit a value: an index is out of range, or a step needs another type. A missing field is no error."""


def rendered(template: str, value: Any) -> str:
    """Returns ``value`` as ``template`` says; a path alone needs no braces. Raises InvalidInput."""
    if "{" not in template:
        template = f"{{{template if template.startswith(('.', '[', '$')) else f'.{template}'}}}"
    pieces: list[str] = []
    _render(_parts(template), value, value, pieces)
    return "".join(pieces)


def values(path: str, value: Any) -> list[Any]:
    """Returns everything that ``path`` leads to; nothing where a field is not there. Raises InvalidInput."""
    matches = [value]
    for step in _steps(path):
        if step["deep"]:
            matches = [part for above in matches for part in _descendants(above) if _items(part)]
        elif step["members"]:
            members = _MEMBER.findall(step["members"])
            matches = [below for member in members for above in matches for below in _member(member, above)]
        else:
            matches = [below for above in matches for below in _below(step, above)]
    return matches


def existing(path: str, value: Any) -> list[Any]:
    """Returns what :func:`values` does, and nothing for a path that does not fit."""
    try:
        return values(path, value)
    except PathMisfit:
        return []


def _parts(template: str) -> list[tuple[str, str]]:
    """Returns literal texts and what stands in braces."""
    parts = []
    at = 0
    for match in _PART.finditer(template):
        parts += [("text", template[at : match.start()])] * (match.start() > at) + [("path", match[1].strip())]
        at = match.end()
    rest = template[at:]
    if "{" in rest:
        raise InvalidInput(f"the template {template!r} has an unmatched brace")
    return [*parts, ("text", rest)] if rest else parts


def _render(parts: Sequence[tuple[str, str]], value: Any, root: Any, pieces: list[str]) -> None:
    at = 0
    while at < len(parts):
        kind, text = parts[at]
        at += 1
        if kind == "text":
            pieces.append(text)
        elif text[:1] in ('"', "'"):
            pieces.append(_unquoted(text))
        elif text.startswith("range"):
            end = _end(parts, at)
            for item in values(text.removeprefix("range").strip(), value):
                _render(parts[at:end], item, root, pieces)
            at = end + 1
        elif text == "end":
            raise InvalidInput("the template has an {end} without its {range}")
        else:
            pieces.append(" ".join(_value_text(result) for result in values(text, root if text.startswith("$") else value)))


def _end(parts: Sequence[tuple[str, str]], at: int) -> int:
    depth = 1
    for index in range(at, len(parts)):
        kind, text = parts[index]
        depth += (kind == "path") * (text.startswith("range") - (text == "end"))
        if not depth:
            return index
    raise InvalidInput("the template has a {range} without its {end}")


def _steps(path: str) -> Iterator[Step]:
    at = len(path) - len(path.removeprefix("$").removeprefix("@"))
    while at < len(path) and path != ".":
        step = _STEP.match(path, at)
        if step is None:
            raise InvalidInput(f"{path!r} is not a JSONPath: {path[at:]!r} is not understood")
        yield step
        at = step.end()


def _below(step: Step, value: Any) -> list[Any]:
    if step["left"] is not None:
        if not isinstance(value, list | dict):
            raise PathMisfit(f"{step[0]}: only a list can be filtered")
        return [item for item in _items(value) if _matches(step, item)]
    if step["name"] == "*":
        return _items(value)
    if step["name"]:
        return _select_field(value, re.sub(r"\\(.)", r"\1", step["name"]))
    return _member("0", value)


def _member(text: str, value: Any) -> list[Any]:
    """Returns what one name, index or slice in brackets leads to."""
    if text[0] in "\"'":
        return _select_field(value, _unquoted(text))
    if value is None or (text == "*" and isinstance(value, list | dict)):
        return _items(value)
    if not isinstance(value, list):
        raise PathMisfit(f"[{text}]: only a list has indexes")
    if ":" not in text:
        if not -len(value) <= int(text) < len(value):
            raise PathMisfit(f"array index out of bounds: index {text}, length {len(value)}")
        return [value[int(text)]]
    first, last, step = f"{text}:".split(":")[:3]
    start, end = (bound + len(value) if bound < 0 else bound for bound in (int(first or 0), int(last or len(value))))
    if start != end and not 0 <= start < end <= len(value):
        raise PathMisfit(f"array index out of bounds: slice {text}, length {len(value)}")
    return value[start : end : int(step or 1)]


def _matches(step: Step, item: Any) -> bool:
    if step["how"] is None:
        return bool(existing(step["left"], item))
    if not (left := values(step["left"], item)) or not (right := _operand(step["right"], item)):
        return False
    types = {type(left[0]), type(right[0])}
    if not (types <= {int, float} or types == {str} or (types == {bool} and step["how"] in ("==", "!="))):
        raise PathMisfit(f"{step[0]}: incompatible types for comparison")
    return _COMPARISONS[step["how"]](left[0], right[0])


def _operand(text: str, item: Any) -> list[Any]:
    if text[0] in "\"'":
        return [_unquoted(text)]
    if text[0] == "@":
        return values(text, item)
    return [json.loads(text) if re.fullmatch(r"-?(0|[1-9]\d*)(\.\d+)?|true|false", text) else text]


def _select_field(value: Any, name: str) -> list[Any]:
    return [value[name]] if isinstance(value, dict) and name in value else []


def _items(value: Any) -> list[Any]:
    return list(value.values()) if isinstance(value, dict) else value if isinstance(value, list) else []


def _descendants(value: Any) -> Iterator[Any]:
    yield value
    for item in _items(value):
        yield from _descendants(item)


def _unquoted(text: str) -> str:
    inner = text[1:-1]
    return re.sub(r"\\(.)", lambda escape: {"n": "\n", "t": "\t", "r": "\r"}.get(escape[1], escape[1]), inner)


def _value_text(value: Any) -> str:
    if isinstance(value, str):
        return value
    text = json.dumps(value, ensure_ascii=False, sort_keys=True, separators=(",", ":"))
    return _ESCAPED_BY_GO.sub(lambda sign: f"\\u{ord(sign[0]):04x}", text)
