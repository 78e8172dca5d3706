"""Formats log records, and escapes control characters in them. Only commands with a log import it."""

import logging
import re

from veil.base.output.printable import indented, printable

LOG_TEXT_MAX_CHARS = 16_384
"""A longer message or traceback is cut: an error can quote megabytes that a peer has sent."""

_LEVEL = re.compile(r"[-\d:, ]*\[?([A-Z]+)\b")
_LEVELS = logging.getLevelNamesMapping() | {"NOTICE": logging.INFO, "ALERT": logging.ERROR}


def level_of(line: str, default: int) -> int:
    """Returns the level that a child's line names at its start or after its time, as Python and haproxy write it."""
    if line.startswith("Traceback "):
        return logging.ERROR
    match = _LEVEL.match(line)
    return _LEVELS.get(match[1], default) if match else default


def shortened(text: str) -> str:
    """Returns the text without its middle if it is too long. Its end has the error of a traceback, or a count of lines."""
    excess = len(text) - LOG_TEXT_MAX_CHARS
    half = LOG_TEXT_MAX_CHARS // 2
    return f"{text[:half]} [{excess} characters left out] {text[-half:]}" if excess > 0 else text


def traceback_of(record: logging.LogRecord) -> str:
    """Returns the record's traceback, as a filter has left it; empty if it has none."""
    return shortened(record.exc_text or (logging.Formatter().formatException(record.exc_info) if record.exc_info else ""))


class Lines(logging.Formatter):
    """Formats each record as one line. A traceback is indented below it."""

    def format(self, record: logging.LogRecord) -> str:
        record.message = printable(shortened(record.getMessage()))
        record.asctime = self.formatTime(record, self.datefmt)
        line = self.formatMessage(record)
        return f"{line}\n  {indented(traceback)}" if (traceback := traceback_of(record)) else line
