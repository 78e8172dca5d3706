"""Renders kubectl's templates of JSONPath: ``{range .items[*]}{.metadata.name}{"\\n"}{end}``.

Paths may have names, quoted names, numbers, slices, ``*``, ``..name`` and filters that compare one path with one value.
https://kubernetes.io/docs/reference/kubectl/jsonpath/
"""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from veil.errors import InvalidInput

_PART = re.compile(r"\{((?:[^{}\"']|\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.)*')*)\}")
_STEP = re.compile(
    r"""\.\.(?P<deep>[\w-]+)
    | \.?\[\?\(\s*@(?P<left>[^=!<>\s)]*)\s*(?:(?P<how>==|!=|<=|>=|<|>)\s*(?P<right>"[^"]*"|'[^']*'|[^\s)]+)\s*)?\)\]
    | \[\s*(?P<quoted>"[^"]*"|'[^']*')\s*\]
    | \[\s*(?P<all>\*)?(?P<from>-?\d+)?(?P<slice>:)?(?P<to>-?\d+)?\s*\]
    | \.(?P<name>\*|(?:[\w/-]|\\.)+)
    """,
    re.VERBOSE,
)
_COMPARED: dict[str, Callable[[Any, Any], bool]] = {
    "==": lambda one, other: one == other,
    "!=": lambda one, other: one != other,
    "<": lambda one, other: one < other,
    "<=": lambda one, other: one <= other,
    ">": lambda one, other: one > other,
    ">=": lambda one, other: one >= other,
}

Step = re.Match[str]


def rendered(template: str, value: Any) -> str:
    """Returns ``value`` as ``template`` says; a path alone needs no braces. Raises InvalidInput."""
    if "{" not in template:
        template = f"{{{template if template.startswith(('.', '[', '$')) else f'.{template}'}}}"
    found: list[str] = []
    _render(_parts(template), value, value, found)
    return "".join(found)


def values(path: str, value: Any) -> list[Any]:
    """Returns everything that ``path`` leads to; nothing where a field is not there. Raises InvalidInput."""
    found = [value]
    for step in _steps(path):
        found = [below for one in found for below in _below(step, one)]
    return found


def _parts(template: str) -> list[tuple[str, str]]:
    """Returns literal texts and what stands in braces."""
    parts, at = [], 0
    for match in _PART.finditer(template):
        parts += [("text", template[at : match.start()])] * (match.start() > at) + [("path", match[1].strip())]
        at = match.end()
    rest = template[at:]
    if "{" in rest or "}" in rest:
        raise InvalidInput(f"the template {template!r} has an unmatched brace")
    return [*parts, ("text", rest)] if rest else parts


def _render(parts: Sequence[tuple[str, str]], value: Any, root: Any, found: list[str]) -> None:
    at = 0
    while at < len(parts):
        kind, text = parts[at]
        at += 1
        if kind == "text":
            found.append(text)
        elif text[:1] in ('"', "'"):
            found.append(_unquoted(text))
        elif text.startswith("range"):
            end = _end(parts, at)
            for item in values(text.removeprefix("range").strip(), value):
                _render(parts[at:end], item, root, found)
            at = end + 1
        elif text == "end":
            raise InvalidInput("the template has an {end} without its {range}")
        else:
            found.append(" ".join(_shown(one) for one in values(text, root if text.startswith("$") else value)))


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
    if step["deep"]:
        return [found for part in _everything(value) if isinstance(part, dict) for found in _named(part, step["deep"])]
    if step["left"] is not None:
        return [item for item in _items(value) if _matches(step, item)]
    if step["quoted"]:
        return _named(value, _unquoted(step["quoted"]))
    if step["name"] == "*" or step["all"]:
        return _items(value)
    if step["name"]:
        return _named(value, re.sub(r"\\(.)", r"\1", step["name"]))
    if not isinstance(value, list):
        return []
    if step["slice"]:
        return value[int(step["from"] or 0) : int(step["to"]) if step["to"] else None]
    index = int(step["from"] or 0)
    return [value[index]] if -len(value) <= index < len(value) else []


def _matches(step: Step, item: Any) -> bool:
    found = values(step["left"], item)
    if step["how"] is None or not found:
        return bool(found)
    right = step["right"]
    wanted = _unquoted(right) if right[0] in "\"'" else json.loads(right) if re.fullmatch(r"-?\d+|true|false", right) else right
    try:
        return _COMPARED[step["how"]](found[0], wanted)
    except TypeError:
        return False


def _named(value: Any, name: str) -> list[Any]:
    return [value[name]] if isinstance(value, dict) and name in value else []


def _items(value: Any) -> list[Any]:
    return list(value.values()) if isinstance(value, dict) else value if isinstance(value, list) else []


def _everything(value: Any) -> Iterator[Any]:
    yield value
    for item in _items(value):
        yield from _everything(item)


def _unquoted(text: str) -> str:
    inner = text[1:-1]
    return re.sub(r"\\(.)", lambda found: {"n": "\n", "t": "\t", "r": "\r"}.get(found[1], found[1]), inner)


def _shown(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
