"""Finds where kubectl reads another value than Veil does: it goes by YAML 1.1, in which ``no`` is false and 0644 is 420.

Source: YAML 1.1, as go-yaml reads it for kubectl.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

import yaml
from yaml.events import ScalarEvent

from veil.model.manifest.parse import GIVEN_FILE, LOADER, documents
from veil.model.manifest.values.located import Path
from veil.model.manifest.values.scalars import WORDS

_NUMBER = re.compile(r"[-+]?(?:0[0-9_]+|0b[01_]+|[0-9][0-9_]*_[0-9_]*)\Z", re.ASCII)


def read_otherwise(text: str | bytes, file: str) -> Iterator[str]:
    """Yields a sentence for each value of a valid manifest that kubectl reads differently.

    It does not repeat numbers, which may be secrets.

    Where the field is a number, or true or false, both read the same (:mod:`veil.model.manifest.typed_fields`).
    """
    read_alike: set[tuple[int, str]] | None = None
    for event in yaml.parse(text, Loader=LOADER):
        if not isinstance(event, ScalarEvent) or event.style or event.tag:
            continue
        if event.value not in WORDS and not _NUMBER.match(event.value):
            continue
        line = event.start_mark.line + 1 if event.start_mark else 0
        read_alike = set(_typed_by_field(text)) if read_alike is None else read_alike
        if (line, event.value) in read_alike:
            continue
        if event.value in WORDS:
            kubectl_value = json.dumps(WORDS[event.value])
            yield f"{file}:{line}: {event.value} is text here, and {kubectl_value} for kubectl: put it in quotes"
        else:
            why = "a number that begins with 0, or has _ in it, is text here and another number for kubectl"
            yield f"{file}:{line}: {why}: quote it"


def _typed_by_field(text: str | bytes) -> Iterator[tuple[int, str]]:
    """Yields the line and text of each value that its field reads as a number or a boolean."""
    for located in documents(text, limits=GIVEN_FILE):
        for path, typed in located.typed.items():
            if not isinstance(_at(located.value, path), str):
                yield located.line_of(path), typed


def _at(value: Any, path: Path) -> Any:
    """Returns the value at ``path``, or an empty text if there is none.

    It skips a merge key, whose entries are in the mapping that has it.
    """
    for step in path:
        if isinstance(value, list) and isinstance(step, int):
            value = value[step]
        elif isinstance(value, dict) and isinstance(step, str) and step != "<<":
            value = value.get(step, "")
    return value
