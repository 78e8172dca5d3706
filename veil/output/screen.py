"""Filters what `veil` prints to a terminal: of all control sequences, only Veil's own colours have an effect.

Names, labels, addresses, reasons and messages are others' words, and they are printed in a hundred places. So all text passes
here, whatever prints it. Logs and the output of commands in containers are bytes, and go by as they are.
"""

import io
import re
import sys
from typing import TextIO

from veil.output.printable import printable

_COLOURS = re.compile(r"(\x1b\[(?:0|1|2|3[0-7]|9[0-7])m|[\n\t])")
"""What click.style writes, and what a text needs."""


class Screen(io.TextIOWrapper):
    """A terminal's stream."""

    def write(self, text: str, /) -> int:
        parts = _COLOURS.split(text)
        super().write("".join(part if number % 2 else printable(part) for number, part in enumerate(parts)))
        return len(text)


def begin() -> None:
    """Guard those of this program's streams that are terminals. What is piped is for programs, which get it as it is."""
    for name in ("stdout", "stderr"):
        stream: TextIO = getattr(sys, name)
        if stream.isatty():
            below = io.BufferedWriter(io.FileIO(stream.fileno(), "w", closefd=False))
            setattr(sys, name, Screen(below, encoding=stream.encoding, errors=stream.errors, line_buffering=True))


def unguarded(stream: TextIO) -> TextIO:
    """For what moves the cursor itself, and prints nobody else's words."""
    if not isinstance(stream, Screen):
        return stream
    stream.flush()
    below = sys.__stderr__ if stream is sys.stderr else sys.__stdout__
    assert below is not None
    return below
