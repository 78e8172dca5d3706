"""Parses YAML into plain values that know their lines.

It builds them from parser events and not from PyYAML's constructors. So nothing but JSON's types can come out, keys are unique,
size, depth and expansion are bounded, and every field remembers the line that it stands on. What plain scalars stand for is in
:mod:`veil.model.manifest.values.scalars`.
"""

import json
from collections.abc import Iterator
from typing import Any, NamedTuple, NoReturn

import yaml
from yaml.events import (
    AliasEvent,
    DocumentStartEvent,
    Event,
    MappingEndEvent,
    MappingStartEvent,
    ScalarEvent,
    SequenceEndEvent,
    SequenceStartEvent,
)

from veil.errors import FieldError, ManifestInvalid
from veil.model.manifest.values.located import Located, Path, path_text
from veil.model.manifest.values.scalars import Unquoted, plain

SUFFIXES = (".yaml", ".yml", ".json")
"""The names of manifest files end in one of these."""

MANIFEST_MAX_BYTES = 1024 * 1024
DOCUMENTS_MAX = 1000
"""How many objects one file may have."""
DEPTH_MAX = 64
NODES_MAX = 100_000
"""How many values one file may have, each alias counted as all that it stands for: this stops an alias bomb."""

LOADER: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_TAGS = {f"tag:yaml.org,2002:{name}": name for name in ("null", "bool", "int", "float", "str", "seq", "map")}


class FileLimits(NamedTuple):
    """Says how much one file may hold, and what to do with a larger one."""

    size_bytes: int
    objects: int
    values: int
    hint: str = ""


ANY_FILE = FileLimits(MANIFEST_MAX_BYTES, DOCUMENTS_MAX, NODES_MAX)
"""A node parses others' files within these limits."""
GIVEN_FILE = FileLimits(
    32 << 20, 10_000, 1_000_000, "split the file, as `helm template --output-dir DIR` does, and use -R -f DIR"
)
"""A command parses its user's own files within these limits. One of them may hold a whole chart."""


def load(text: str | bytes, file: str = "", *, limits: FileLimits = ANY_FILE) -> list[Located]:
    """Returns every document of ``text``. Raises what :func:`documents` does, and ManifestInvalid when there is none."""
    parsed = documents(text, file, limits=limits)
    if not parsed:
        _fail("there is no object in it", file, 0)
    return parsed


def documents(text: str | bytes, file: str = "", *, limits: FileLimits = ANY_FILE) -> list[Located]:
    """Returns every document of ``text`` that is not empty.

    Raises ManifestInvalid (with file and line) for what is not YAML, passes a limit or repeats a key.
    """
    data = text.encode(errors="surrogatepass") if isinstance(text, str) else text
    if len(data) > limits.size_bytes:
        _fail(f"larger than {limits.size_bytes >> 20} MiB (MANIFEST_MAX_BYTES)", file, 0, limits.hint)
    try:
        decoded = data.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        _fail(f"not UTF-8 text: byte {error.start} is 0x{data[error.start]:02x}", file, data[: error.start].count(b"\n") + 1)
    try:
        return list(_Builder(decoded, file, limits).documents())
    except yaml.YAMLError as error:
        _fail(*_explain(error, decoded, file))


def _fail(message: str, file: str, line: int, hint: str = "") -> NoReturn:
    raise ManifestInvalid([FieldError(path="", message=message, file=file, line=line)], hint=hint)


def _explain(error: yaml.YAMLError, text: str, file: str) -> tuple[str, str, int]:
    mark = getattr(error, "problem_mark", None) or getattr(error, "context_mark", None)
    problem = getattr(error, "problem", None) or getattr(error, "reason", None) or str(error)
    context = getattr(error, "context", None)
    message = f"{context}: {problem}" if context else str(problem)
    if "maximum nesting depth" in message:  # the scanner reads ahead, and has a limit of its own
        message = f"nested deeper than DEPTH_MAX={DEPTH_MAX}"
    if mark and "cannot start any token" in message:
        character = (text.splitlines()[mark.line : mark.line + 1] or [""])[0][mark.column :][:1]
        message = f"{character!r} cannot begin a value: put it in quotes"
        if character == "\t":
            message = "a tab is used to indent: YAML requires spaces"
    return " ".join(f"not YAML: {message}".split()), file, mark.line + 1 if mark else 0


class _Builder:
    """Turns events into values, one document after the other."""

    def __init__(self, text: str, file: str, limits: FileLimits) -> None:
        self._events: Iterator[Event] = yaml.parse(text, Loader=LOADER)
        self._file = file
        self._limits = limits
        self._nodes = 0
        self._lines: dict[Path, int] = {}
        self._typed: dict[Path, str] = {}
        self._anchors: dict[str, tuple[Any, int, int]] = {}
        self._is_unsettled = False
        """True if the present document has a value whose type depends on its field."""

    def documents(self) -> Iterator[Located]:
        count = 0
        for event in self._events:
            if not isinstance(event, DocumentStartEvent):
                continue
            self._lines = {}
            self._typed = {}
            self._anchors = {}
            self._is_unsettled = False
            value = self._value(next(self._events), ())
            if value is None:
                continue
            count += 1
            if count > self._limits.objects:
                self._stop(f"more than DOCUMENTS_MAX={self._limits.objects} objects", event, self._limits.hint)
            yield Located(_settled(value) if self._is_unsettled else value, self._file, self._lines, self._typed)

    def _stop(self, message: str, event: Event, hint: str = "") -> NoReturn:
        _fail(message, self._file, _line(event), hint)

    def _value(self, event: Event, path: Path) -> Any:
        before = self._nodes
        self._count(1, event)
        self._lines.setdefault(path, _line(event))
        if len(path) > DEPTH_MAX:
            self._stop(f"nested deeper than DEPTH_MAX={DEPTH_MAX}", event)
        if isinstance(event, AliasEvent):
            return self._alias(event, len(path))
        value: Any
        if isinstance(event, MappingStartEvent):
            value = self._mapping(event, path)
        elif isinstance(event, SequenceStartEvent):
            value = self._sequence(event, path)
        else:
            assert isinstance(event, ScalarEvent)
            value = self._scalar(event)
            if isinstance(value, Unquoted) or (type(value) in (int, float) and event.value != json.dumps(value)):
                self._typed[path] = event.value
            self._is_unsettled = self._is_unsettled or isinstance(value, Unquoted | float)
        if event.anchor:
            self._anchors[event.anchor] = (value, self._nodes - before, _height(value))
        return value

    def _count(self, more: int, event: Event) -> None:
        self._nodes += more
        if self._nodes > self._limits.values:
            self._stop(f"more than NODES_MAX={self._limits.values} values (aliases expanded)", event, self._limits.hint)

    def _alias(self, event: AliasEvent, depth: int) -> Any:
        if event.anchor not in self._anchors:
            self._stop("an alias has no anchor before it: put a value that begins with * in quotes", event)
        value, nodes, height = self._anchors[event.anchor]
        self._count(nodes, event)
        if depth + height > DEPTH_MAX:
            self._stop(f"nested deeper than DEPTH_MAX={DEPTH_MAX} (aliases expanded)", event)
        return value

    def _tag(self, event: Any, *allowed: str) -> str:
        """Returns the short name of an explicit tag, empty for none."""
        if event.tag in (None, "!", "?"):
            return ""
        name = _TAGS.get(event.tag, "")
        if name not in allowed:
            self._stop("such a tag is not supported: put a value that begins with ! in quotes", event)
        return name

    def _mapping(self, event: MappingStartEvent, path: Path) -> dict[str, Any]:
        self._tag(event, "map")
        value: dict[str, Any] = {}
        merged: dict[str, Any] = {}
        for key_event in self._events:
            if isinstance(key_event, MappingEndEvent):
                break
            if isinstance(key_event, ScalarEvent) and key_event.value == "<<" and not key_event.style:
                merged = {**self._merged(key_event, path), **merged}
                continue
            key = self._key(key_event)
            if key in value:
                first = self._lines[(*path, key)]
                self._stop(f"{path_text((*path, key))} appears twice, first in line {first}", key_event)
            self._lines[(*path, key)] = _line(key_event)
            value[key] = self._value(next(self._events), (*path, key))
        return {**merged, **value}

    def _merged(self, event: Event, path: Path) -> dict[str, Any]:
        """Returns what a merge key (``<<``) stands for: the fields of one mapping or several, of which earlier ones win."""
        sources = self._value(next(self._events), (*path, "<<"))
        merged: dict[str, Any] = {}
        for source in sources if isinstance(sources, list) else [sources]:
            if not isinstance(source, dict):
                self._stop("<< merges mappings: write *NAME of one after it, or a list of such", event)
            merged = {**source, **merged}
        return merged

    def _key(self, event: Event) -> str:
        if not isinstance(event, ScalarEvent):
            self._stop("a key must be a string", event)
        key = self._scalar(event)
        if not isinstance(key, str):
            self._stop("a key is not a string: put it in quotes", event)
        return str(key)  # an Unquoted key is plain text

    def _sequence(self, event: SequenceStartEvent, path: Path) -> list[Any]:
        self._tag(event, "seq")
        value: list[Any] = []
        for item in self._events:
            if isinstance(item, SequenceEndEvent):
                break
            value.append(self._value(item, (*path, len(value))))
        return value

    def _scalar(self, event: ScalarEvent) -> Any:
        tag = self._tag(event, "null", "bool", "int", "float", "str")
        if not event.value.isascii() and any("\ud800" <= character <= "\udfff" for character in event.value):
            self._stop("half of a surrogate pair is not text", event)
        if tag == "str" or (event.style and not tag):
            return event.value
        value = plain(event.value)
        if tag and type(value).__name__ != {"null": "NoneType"}.get(tag, tag):
            self._stop(f"the value is not of the tag's type {tag}", event)
        return value


def _settled(value: Any) -> Any:
    from veil.model.manifest.typed_fields import settled  # it loads all forms of Kubernetes, which few documents need

    return settled(value)


def _line(event: Event) -> int:
    return event.start_mark.line + 1 if event.start_mark else 0


def _height(value: Any) -> int:
    """Returns how many levels are below ``value``."""
    if isinstance(value, dict):
        value = list(value.values())
    return 1 + max(map(_height, value), default=0) if isinstance(value, list) else 0
