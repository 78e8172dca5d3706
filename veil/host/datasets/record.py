"""Keeps what ran on a site's datasets, and who allowed it: a line of JSON for each event, on disk before its effect.

The lines have the form of the node's access log (:mod:`veil.secrecy.access.log`), so one tool reads both. They have a file of
their own because that log drops old lines, goes on when the disk is full, and never has a command's words.
"""

import os
import uuid
from collections.abc import Iterator
from enum import StrEnum
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import locked, sync_folder
from veil.base.types import rfc3339

RECORD = "record.jsonl"

TEXT_MAX_CHARS = 16_384
"""A longer command or detail is cut, and says so: a container that keeps restarting must not fill the disk."""

_PREFIX = "veil.dev/"
_TEXTS = ("workload", "container", "image", "digest", "command", "detail", "run")


class RecordEvent(StrEnum):
    """Names what happened. The values are the verbs of the lines."""

    RULES = "set-rules"
    APPROVED = "approve"
    WITHDRAWN = "withdraw"
    STARTED = "start"
    ENDED = "end"
    SESSION = "connect"
    RELEASED = "release"
    REFUSED = "refuse"
    DAMAGED = "damaged"
    """Stands for a line that cannot be read."""


class RecordEntry(msgspec.Struct, frozen=True, kw_only=True):
    """Describes one event of one dataset."""

    event: RecordEvent
    dataset: str
    time: str = ""
    """When it happened, in UTC, as RFC 3339 writes it."""
    who: str = ""
    """Names the owner's accounts for a run, and the machine's user for an approval or a review."""
    workload: str = ""
    container: str = ""
    image: str = ""
    digest: str = ""
    command: str = ""
    detail: str = ""
    run: str = ""
    """Identifies a run: its start and its end have the same value."""


class DatasetRecord:
    """Appends to the record in ``folder``, and reads it. The node and `veil dataset` may write at once."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / RECORD

    def add(self, entry: RecordEntry, at_s: float) -> None:
        """Returns once the entry is on the disk. Blocks. Raises OSError."""
        line = _line(entry, rfc3339(at_s))
        with locked(self._path) as handle:
            size = os.fstat(handle).st_size
            if size and os.pread(handle, 1, size - 1) != b"\n":  # a write was cut off
                line = b"\n" + line
            while line:
                line = line[os.write(handle, line) :]
            os.fsync(handle)
            if not size:
                sync_folder(self._path.parent)

    def entries(self) -> Iterator[RecordEntry]:
        """Yields all entries, the oldest first. Blocks. Raises OSError."""
        if presence.exists(self._path):
            with self._path.open("rb") as file:
                yield from (_entry(line, number) for number, line in enumerate(file, 1))


def _line(entry: RecordEntry, time: str) -> bytes:
    event = {
        "kind": "Event",
        "apiVersion": "audit.k8s.io/v1",
        "level": "Metadata",
        "auditID": str(uuid.uuid4()),
        "stage": "ResponseComplete",
        "requestURI": "",
        "verb": entry.event,
        "user": {"username": entry.who},
        "objectRef": {"resource": "datasets", "name": entry.dataset},
        "requestReceivedTimestamp": time,
        "stageTimestamp": time,
        "annotations": {_PREFIX + name: _cut(text) for name in _TEXTS if (text := getattr(entry, name))},
    }
    return msgspec.json.encode(event) + b"\n"


def _cut(text: str) -> str:
    excess_chars = len(text) - TEXT_MAX_CHARS
    return text if excess_chars <= 0 else f"{text[:TEXT_MAX_CHARS]} [and {excess_chars} more characters]"


def _entry(line: bytes, number: int) -> RecordEntry:
    try:
        event = msgspec.json.decode(line)
        texts = {name: str(event["annotations"].get(_PREFIX + name, "")) for name in _TEXTS}
        return RecordEntry(
            event=RecordEvent(event["verb"]),
            dataset=str(event["objectRef"]["name"]),
            time=str(event["stageTimestamp"]),
            who=str(event["user"]["username"]),
            **texts,
        )
    except msgspec.DecodeError, KeyError, TypeError, ValueError, AttributeError:
        return RecordEntry(event=RecordEvent.DAMAGED, dataset="", detail=f"line {number} of {RECORD}")
