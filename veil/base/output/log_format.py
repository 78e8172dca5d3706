"""Formats log records, and escapes control characters in them. Only commands with a log import it."""

import logging
import re
from types import TracebackType
from typing import Any

from veil.base.output.printable import indented, printable

_ExcInfo = tuple[type[BaseException], BaseException, TracebackType | None] | tuple[None, None, None]

_LEVEL = re.compile(r"[-\d:, ]*\[?([A-Z]+)\b")
_LEVELS = logging.getLevelNamesMapping() | {"NOTICE": logging.INFO, "ALERT": logging.ERROR}


def level_of(line: str, default: int) -> int:
    """Returns the level that a child's line names at its start or after its time, as Python and haproxy write it."""
    if line.startswith("Traceback "):
        return logging.ERROR
    match = _LEVEL.match(line)
    return _LEVELS.get(match[1], default) if match else default


class Lines(logging.Formatter):
    """Formats each record as one line. A traceback is indented below it."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 - logging's own name
        record.message = printable(record.message)
        return super().formatMessage(record)

    def formatException(self, ei: _ExcInfo | Any) -> str:  # noqa: N802 - the same
        return "  " + indented(super().formatException(ei))
