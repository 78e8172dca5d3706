"""Holds a parsed document with the line of each field, so that an error can name file, line and path."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from veil.errors import FieldError

KEY_SHOWN_MAX_CHARS = 100
"""How much of a key a message repeats."""

Path = tuple[str | int, ...]

_PLAIN_KEY = re.compile(r"[A-Za-z_][A-Za-z0-9_-]*\Z", re.ASCII)


def as_is(path: Path) -> Path:
    """Returns where a path stands in what its author wrote: at the same place."""
    return path


@dataclass(frozen=True, slots=True)
class Located:
    """Holds one document: its value, and where each part of it stands. ``lines`` begin at 1."""

    value: Any
    file: str = ""
    lines: dict[Path, int] = field(default_factory=dict)
    typed: dict[Path, str] = field(default_factory=dict)
    """Holds the text as typed of each number, or possible number or boolean, that would be shown differently."""
    written_at: Callable[[Path], Path] = as_is
    """Maps a path in ``value`` to the path at which its author wrote that field."""
    fields: Callable[[], dict[str, Any]] | None = None
    """Returns the schema of what its author wrote, if that differs from the schema of ``value``."""
    message: str = ""
    """Names Kubernetes' type of what its author wrote; empty for Veil's own form."""

    def around(self, path: Path) -> dict[str, Any] | None:
        """Returns the part of :attr:`fields` that should have ``path``, empty where it has no such part; None without fields."""
        if self.fields is None:
            return None
        part = self.fields()
        for step in self.written_at(path)[:-1]:
            part = part.get("items", {}) if isinstance(step, int) else part.get("properties", {}).get(step, {})
        return part

    def line_of(self, path: Path) -> int:
        """Returns the line of ``path``, or of the nearest thing around it; 0 when lines are not known."""
        while path and path not in self.lines:
            path = path[:-1]
        return self.lines.get(path, 0)

    def listed(self) -> list[Located]:
        """Returns the items of a list, as tools write several objects into one; anything else is one object.

        The items of ``kind: List`` have any kind; those of a ``ConfigMapList`` are ConfigMaps, whether they say so or not.
        """
        whole = self.value if isinstance(self.value, dict) else {}
        kind = str(whole.get("kind", ""))
        items = whole.get("items")
        if not kind.endswith("List") or not isinstance(items, list):
            return [self]
        if item_kind := kind.removesuffix("List"):
            type_fields = {"apiVersion": whole.get("apiVersion"), "kind": item_kind}
            items = [{**type_fields, **item} if isinstance(item, dict) else item for item in items]

        def below(by_path: dict[Path, Any], index: int) -> dict[Path, Any]:
            return {path[2:]: entry for path, entry in by_path.items() if path[:2] == ("items", index)}

        return [Located(item, self.file, below(self.lines, index), below(self.typed, index)) for index, item in enumerate(items)]

    def error(self, path: Path, message: str) -> FieldError:
        path = self.written_at(path)
        return FieldError(path=path_text(path), message=message, file=self.file, line=self.line_of(path))


def path_text(path: Path) -> str:
    """Returns a path as users write it: ``spec.template.containers[0].image``, ``metadata.labels["example.org/x"]``."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part}]"
            continue
        key = part if len(part) <= KEY_SHOWN_MAX_CHARS else part[:KEY_SHOWN_MAX_CHARS] + "…"
        if _PLAIN_KEY.match(part):
            text += f".{key}" if text else key
        else:
            text += f"[{json.dumps(key, ensure_ascii=False)}]"
    return text
