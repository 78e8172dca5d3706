"""Keeps the exact resource figures of Instances out of the node's log, where a runtime's messages may quote them.

These figures are the Instances' demand, which is confidential, and a log is shown to others. Names, ports, digests and counts
stay as they are: only a number that stands by itself and is a figure of an Instance is left out.
"""

import logging
import re
from collections.abc import Iterable

from veil.base.bounded_dict import BoundedDict
from veil.model.wire.objects import Resources

HIDDEN = "…"

REMEMBERED = 10_000
"""How many figures are kept; the oldest go first. Those of removed Instances stay, because errors about them may still come."""

PLAIN_DIGITS = 4
"""A number without a unit is hidden only if it has at least this many digits: shorter ones are exit codes and counts."""

_NUMBER = re.compile(r"(?<![\w:./@#=-])(\d+(?:\.\d+)?)(\s?(?:[kKMGT]i?B?|[Bb]ytes?|milli|m|cores?|cpus?|CPUs?)\b)?(?![\w/@:-])")
_FORMATTER = logging.Formatter()


class FigureFilter(logging.Filter):
    """Removes the figures from quoted texts and tracebacks, as a filter of the handler that writes the log."""

    def __init__(self) -> None:
        super().__init__()
        self._figures = BoundedDict[str, None](REMEMBERED)

    def learn(self, resources: Iterable[Resources]) -> None:
        """Hides from now on the figures that these resources ask for."""
        for container in dict.fromkeys(container for instance in resources for container in instance.containers.values()):
            self._figures |= dict.fromkeys(_cpu_spellings(container.cpu_milli))
            for size_bytes in (container.memory_bytes, container.disk_bytes):
                self._figures |= dict.fromkeys(_size_spellings(size_bytes))

    def filter(self, record: logging.LogRecord) -> bool:
        if isinstance(record.args, tuple):
            record.args = tuple(self.without(value) if isinstance(value, str) else value for value in record.args)
        if record.exc_info and not record.exc_text:
            record.exc_text = _FORMATTER.formatException(record.exc_info)
        if record.exc_text:
            record.exc_text = self.without(record.exc_text)
        return True

    def without(self, text: str) -> str:
        return _NUMBER.sub(self._mask_figure, text)

    def _mask_figure(self, match: re.Match[str]) -> str:
        number = match[1]
        unit = match[2] or ""
        is_hidden = number in self._figures and (unit or len(number) >= PLAIN_DIGITS)
        return HIDDEN + unit if is_hidden else match[0]


def _cpu_spellings(milli: int) -> list[str]:
    """Returns a CPU figure as Kubernetes, people and the kernel (a quota in µs) write it."""
    return [str(milli), f"{milli / 1000:g}", str(milli * 100)] if milli else []


def _size_spellings(size_bytes: int) -> list[str]:
    """Returns a size in bytes, and in every larger unit that it is a whole number of."""
    spellings = [str(size_bytes)] if size_bytes else []
    for unit_bytes in (1 << 10, 1 << 20, 1 << 30):
        if size_bytes and size_bytes % unit_bytes == 0:
            spellings.append(str(size_bytes // unit_bytes))
    return spellings
