"""Filters what `veil` prints to a terminal: of all control sequences, only Veil's own colours have an effect.

Names, labels, addresses, reasons and messages come from other parties, and are printed in a hundred places. So all text passes
through here, whatever prints it. Logs and the output of commands in containers are bytes, and bypass the filter.
"""

import io
import re
import sys
from typing import TextIO

from veil.base.output.printable import printable

_COLOURS = re.compile(r"(\x1b\[(?:0|1|2|3[0-7]|9[0-7])m|[\n\t])")
"""Matches what may pass: the colours that click.style writes, line breaks and tabs."""


class Screen(io.TextIOWrapper):
    """Wraps a terminal's stream, and escapes all control characters that _COLOURS does not match."""

    def write(self, text: str, /) -> int:
        parts = _COLOURS.split(text)
        super().write("".join(part if number % 2 else printable(part) for number, part in enumerate(parts)))
        return len(text)


def begin() -> None:
    """Filters stdout and stderr where they are terminals. Piped output is for programs, and stays as it is."""
    for name in ("stdout", "stderr"):
        stream: TextIO = getattr(sys, name)
        if stream.isatty():
            buffer = io.BufferedWriter(io.FileIO(stream.fileno(), "w", closefd=False))
            setattr(sys, name, Screen(buffer, encoding=stream.encoding, errors=stream.errors, line_buffering=True))


def unguarded(stream: TextIO) -> TextIO:
    """Returns ``stream`` without the filter.

    Use it only for output that moves the cursor itself, and has no unescaped foreign text.
    """
    if not isinstance(stream, Screen):
        return stream
    stream.flush()
    original = sys.__stderr__ if stream is sys.stderr else sys.__stdout__
    assert original is not None
    return original
