"""Reads one log for one client: finds where to begin and what comes next, and puts the time before each line."""

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from datetime import UTC, datetime
from pathlib import Path

from veil.base import presence
from veil.host.agent.logs.files import LOG_FILES_MAX, predecessors, rotated
from veil.host.agent.logs.index import arrived_s, load, offset_since

CHUNK_BYTES = 64 * 1024
BACKWARD_BYTES = 64 * 1024


class LogReader:
    """Reads ``path``, beginning with its oldest predecessor.

    It reads on through rotation, which copies and cuts the file, and through restarts, which put another file in its place.

    ``rotations`` counts how often the file was cut so far; nothing is rotated or put aside while ``lock`` is held.
    """

    def __init__(
        self,
        path: Path,
        *,
        timestamps: bool = False,
        rotations: Callable[[], int] = lambda: 0,
        lock: AbstractContextManager[object] | None = None,
    ) -> None:
        self._path = path
        self._timestamps = timestamps
        self._rotations = rotations
        self._lock = lock or nullcontext()
        self._parts: list[_Part] = []
        """What is to be read, in order; the last is the file that is written to."""
        self._seen_rotations = 0
        self._is_inside_line = False

    def seek(self, tail_lines: int | None, oldest_s: float | None) -> None:
        """Moves to where reading begins. A file that does not exist yet is read from its beginning."""
        with self._lock:
            self._seen_rotations = self._rotations()
            if not presence.exists(self._path):
                return
            self._parts = [_Part(path) for path in (*predecessors(self._path), self._path)]
        first = 0
        offset = 0
        if oldest_s is not None:
            first, offset = _since(self._parts, oldest_s)
        if tail_lines is not None:
            first, offset = max((first, offset), _tail(self._parts, tail_lines))
        for part in self._parts[:first]:
            part.file.close()
        del self._parts[:first]
        self._parts[0].offset = max(offset, self._parts[0].start)

    def take(self, *, whole_lines: bool, now_s: float) -> bytes:
        """Returns the next bytes, if any (``whole_lines``: up to the last newline, so that streams do not mix)."""
        self._follow_rotations()
        while self._parts:
            part = self._parts[0]
            growing = len(self._parts) == 1
            chunk = part.next(whole_lines=whole_lines and growing)
            if not chunk and growing:
                if not self._is_replaced():
                    return b""
                chunk = part.next(whole_lines=False)
            if chunk:
                return b"".join(self._stamped(chunk, part, now_s)) if self._timestamps else chunk
            part.file.close()
            self._parts.pop(0)
            if growing:
                self._is_inside_line = False
                self._follow_rotations()
        return b""

    def close(self) -> None:
        for part in self._parts:
            part.file.close()
        self._parts = []

    def _follow_rotations(self) -> None:
        """Catches up with the rotations since the last call, so that what was rotated away is read from its new file."""
        with self._lock:
            missed = self._rotations() - self._seen_rotations
            self._seen_rotations += missed
            if not self._parts:
                if presence.exists(self._path):
                    self._parts = [_Part(self._path)]
                return
            if missed:
                cut = self._parts.pop()
                cut.file.close()
                for number in range(min(missed, LOG_FILES_MAX - 1), 0, -1):
                    if presence.exists(path := rotated(self._path, number)):
                        self._parts.append(_Part(path, cut.offset if number == missed else 0))
                self._parts.append(_Part(self._path))

    def _is_replaced(self) -> bool:
        """True if the file of a run that began since has replaced the one that is being read."""
        try:
            return os.stat(self._path).st_ino != os.fstat(self._parts[-1].file.fileno()).st_ino
        except FileNotFoundError:
            return False

    def _stamped(self, chunk: bytes, part: _Part, now_s: float) -> Iterator[bytes]:
        offset = part.offset - len(chunk)
        if part is self._parts[-1] and (not part.arrivals or part.arrivals[-1].end < part.offset):
            part.arrivals = load(self._path)
        for line in _lines(chunk):
            if not self._is_inside_line:
                yield _stamp(arrived_s(part.arrivals, offset, now_s))
            yield line
            offset += len(line)
            self._is_inside_line = not line.endswith(b"\n")


class _Part:
    """Holds one file of a log, how far it was read, and when its contents arrived."""

    def __init__(self, path: Path, offset: int = 0) -> None:
        self.file = path.open("rb")
        self.start = self._start()
        """The offset at which the kept contents begin."""
        self.offset = max(offset, self.start)
        self.arrivals = load(path)

    def _start(self) -> int:
        """Returns the offset after the hole, if the file begins with one, and after the zeros that fill its first block up."""
        try:
            data = os.lseek(self.file.fileno(), 0, os.SEEK_DATA)
        except OSError:
            return 0  # it is empty, or on a file system that does not tell
        return data + len(block) - len(block.lstrip(b"\0")) if data and (block := self.read(data, CHUNK_BYTES)) else 0

    def read(self, offset: int, length: int) -> bytes:
        self.file.seek(offset)
        return self.file.read(length)

    @property
    def size(self) -> int:
        return os.fstat(self.file.fileno()).st_size

    def next(self, *, whole_lines: bool) -> bytes:
        if self.size < self.offset:
            # cut by another program
            self.offset = 0
            self.arrivals = []
        chunk = self.read(self.offset, CHUNK_BYTES)
        chunk = chunk[: chunk.rfind(b"\n") + 1] if whole_lines and len(chunk) < CHUNK_BYTES else chunk
        self.offset += len(chunk)
        return chunk

    def after_line(self, offset: int) -> int | None:
        """Returns the start of the first line that begins after ``offset``; None if there is none."""
        while True:
            block = self.read(offset, CHUNK_BYTES)
            newline = block.find(b"\n")
            if newline >= 0:
                return offset + newline + 1
            if len(block) < CHUNK_BYTES:
                return None
            offset += len(block)

    @property
    def ends_line(self) -> bool:
        return self.read(max(0, self.size - 1), 1) in (b"", b"\n")


def _since(parts: Sequence[_Part], oldest_s: float) -> tuple[int, int]:
    """Returns the part and offset of the first line that arrived at ``oldest_s`` or later.

    An arrival may begin inside an earlier line, which is skipped.
    """
    for number, part in enumerate(parts):
        size = part.size
        offset = offset_since(part.arrivals, oldest_s, size)
        if offset >= size and number < len(parts) - 1:
            continue
        if offset <= part.start > 0:
            start: int | None = part.start
        elif offset > 0:
            start = part.after_line(offset - 1)
        else:
            start = 0 if number == 0 or parts[number - 1].ends_line else part.after_line(0)
        if start is not None:
            return number, start
    return len(parts) - 1, parts[-1].size


def _tail(parts: Sequence[_Part], lines: int) -> tuple[int, int]:
    """Returns the part and offset at which the last ``lines`` lines begin. A last line without a newline counts."""
    if lines <= 0:
        return len(parts) - 1, parts[-1].size
    newlines = 0
    at_the_end = True
    for number in range(len(parts) - 1, -1, -1):
        part = parts[number]
        position = part.size
        while position > part.start:
            length = min(BACKWARD_BYTES, position - part.start)
            position -= length
            block = part.read(position, length)
            for index in range(len(block) - 1, -1, -1):
                if block[index] == 0x0A and not at_the_end:
                    newlines += 1
                    if newlines == lines:
                        return number, position + index + 1
                at_the_end = False
    return 0, 0


def _lines(chunk: bytes) -> Iterator[bytes]:
    *whole, rest = chunk.split(b"\n")
    yield from (line + b"\n" for line in whole)
    if rest:
        yield rest


def _stamp(time_s: float) -> bytes:
    """Returns the time as RFC 3339 in UTC, as kubectl prints it."""
    return datetime.fromtimestamp(time_s, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ ").encode()
