"""A node writes its log as text or JSON, and never as a flood.

The same text is written once a second at most, and ever more rarely while it keeps coming. One logging statement may write BURST
warnings or errors at once, and one a second after that. Its next line says how many were left out.
"""

import json
import logging
import os
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import TextIO

from veil.base.bounded_dict import BoundedDict
from veil.base.output.log_format import Lines, shortened, traceback_of
from veil.base.output.printable import printable_json

TEXT = "%(asctime)s %(levelname)-7s %(name)s: %(message)s"

PRIORITIES = {logging.CRITICAL: 2, logging.ERROR: 3, logging.WARNING: 4, logging.INFO: 6, logging.NOTSET: 7}

JOURNAL_LINE_MAX_BYTES = 48_000
"""The journal splits a line at 48 KiB, and reads a priority from what follows (``LineMax`` in journald.conf(5))."""

AGAIN_S = 1.0
AGAIN_MAX_S = 60.0
QUIET_S = 10.0
"""When a text has not come for this long, the pause between its repetitions starts again at AGAIN_S."""

BURST = 20
REMEMBERED = 1024
"""How many texts, and how many logging statements, the filter remembers."""


def begin(level: str, form: str) -> None:
    """Writes this process's log to standard error. ``form``: ``text`` or ``json``."""
    handler = JournalHandler() if goes_to_journal() else logging.StreamHandler()
    handler.setFormatter(JsonFormatter() if form == "json" else Lines(TEXT))
    handler.addFilter(FloodFilter())
    logging.basicConfig(level=level, handlers=[handler])


def goes_to_journal() -> bool:
    """True if standard error is systemd's journal. The variable alone may be inherited (systemd.exec(5))."""
    stream = os.environ.get("JOURNAL_STREAM")
    return stream is not None and stream == f"{os.fstat(2).st_dev}:{os.fstat(2).st_ino}"


class JournalHandler(logging.StreamHandler[TextIO]):
    """Begins each line with its priority, which the journal takes off again (sd-daemon(3))."""

    def format(self, record: logging.LogRecord) -> str:
        priority = next(priority for level, priority in PRIORITIES.items() if record.levelno >= level)
        return "\n".join(f"<{priority}>{piece}" for line in super().format(record).split("\n") for piece in _pieces(line))


def _pieces(line: str) -> list[str]:
    """Splits a line that the journal would split, and indents all pieces but the first."""
    if len(line.encode(errors="backslashreplace")) <= JOURNAL_LINE_MAX_BYTES:
        return [line]
    step = JOURNAL_LINE_MAX_BYTES // 4  # a character has at most four bytes
    return [line[:step], *(f"  {line[start : start + step]}" for start in range(step, len(line), step))]


class JsonFormatter(logging.Formatter):
    """Formats each record as one JSON object on one line."""

    def format(self, record: logging.LogRecord) -> str:
        fields = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname,
            "logger": record.name,
            "message": shortened(record.getMessage()),
        }
        if traceback := traceback_of(record):
            fields["exception"] = traceback
        return printable_json(json.dumps(fields, ensure_ascii=False))


class _TextPace:
    """Paces one text of one logger."""

    def __init__(self) -> None:
        self.shown_s = float("-inf")
        self.seen_s = float("-inf")
        self.pause_s = AGAIN_S

    def may_repeat(self, now_s: float) -> bool:
        if now_s - self.seen_s > QUIET_S:
            self.pause_s = AGAIN_S
        self.seen_s = now_s
        if now_s - self.shown_s < self.pause_s:
            return False
        if self.shown_s > float("-inf"):
            self.pause_s = min(AGAIN_MAX_S, 2 * self.pause_s)
        self.shown_s = now_s
        return True


class _StatementPace:
    """Paces one statement that logs."""

    def __init__(self, now_s: float) -> None:
        self.lines = float(BURST)
        self.seen_s = now_s
        self.left_out = 0

    def may_log(self, now_s: float) -> bool:
        self.lines = min(BURST, self.lines + (now_s - self.seen_s) / AGAIN_S)
        self.seen_s = now_s
        if self.lines < 1:
            return False
        self.lines -= 1
        return True


class FloodFilter(logging.Filter):
    """Leaves out what would flood the log."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        super().__init__()
        self._clock = clock
        self._texts = BoundedDict[tuple[str, int], _TextPace](REMEMBERED)
        self._places = BoundedDict[tuple[str, int], _StatementPace](REMEMBERED)

    def filter(self, record: logging.LogRecord) -> bool:
        now_s = self._clock()
        text = (record.name, hash(record.getMessage()))
        place = self._places.setdefault((record.pathname, record.lineno), _StatementPace(now_s))
        self._places.move_to_end((record.pathname, record.lineno))
        is_news = self._texts.setdefault(text, _TextPace()).may_repeat(now_s)
        self._texts.move_to_end(text)
        if not is_news or (record.levelno >= logging.WARNING and not place.may_log(now_s)):
            place.left_out += 1
            return False
        if place.left_out:
            # The arguments stay apart, because a later filter removes confidential figures from them.
            record.msg = f"{record.msg} (and {place.left_out} lines like this one)"
            place.left_out = 0
        return True
