"""Renders kubectl's templates of JSONPath: ``{range .items[*]}{.metadata.name}{"\\n"}{end}``.

Paths may have names, quoted names, numbers, slices, lists of these, ``*``, ``..`` and filters. Unlike in kubectl, an index beyond
the end and a comparison of two types find nothing instead of failing, a quoted name may have dots, ``$`` in a range is the root,
and a float has Python's spelling.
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
    if text == "*":
        return _items(value)
    if not isinstance(value, list):
        return []
    if ":" in text:
        return value[slice(*(int(number) if number else None for number in text.split(":")))]
    return [value[int(text)]] if -len(value) <= int(text) < len(value) else []


def _matches(step: Step, item: Any) -> bool:
    left = values(step["left"], item)
    if step["how"] is None or not left:
        return bool(left)
    try:
        return any(_COMPARISONS[step["how"]](left[0], right) for right in _operand(step["right"], item)[:1])
    except TypeError:
        return False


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
