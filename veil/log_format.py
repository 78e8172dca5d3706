"""Formats log records, and escapes control characters in them (:mod:`veil.printable`). Only commands with a log import it."""

import logging
from types import TracebackType
from typing import Any

from veil.printable import indented, printable

_ExcInfo = tuple[type[BaseException], BaseException, TracebackType | None] | tuple[None, None, None]


class Lines(logging.Formatter):
    """One line for each record; a traceback is indented below it."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 - logging's own name
        record.message = printable(record.message)
        return super().formatMessage(record)

    def formatException(self, ei: _ExcInfo | Any) -> str:  # noqa: N802 - the same
        return "  " + indented(super().formatException(ei))
