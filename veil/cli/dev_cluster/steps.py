"""Prints the progress of long work: one line for each step, with its duration."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager

from veil.base.output.terminal import StyledText, TerminalWriter


class Steps:
    """Prints each step when it is done; on a terminal also while it runs."""

    def __init__(self) -> None:
        self._terminal = TerminalWriter(sys.stderr)
        self._began_s = time.monotonic()

    @contextmanager
    def step(self, text: str) -> Iterator[None]:
        """Shows one step while the block runs. If the block raises, it marks the step as failed and passes the error on."""
        began_s = time.monotonic()
        try:
            with self._terminal.spinner(text):
                yield
        except BaseException:
            self._terminal.line(StyledText("✗", "red"), text)
            raise
        self._terminal.line(StyledText("✓", "green"), text, StyledText(f"{time.monotonic() - began_s:.1f} s", "dim"))

    def note(self, text: str, *, style: str = "") -> None:
        """Prints a line that is no step. The terminal breaks it, so that it can be copied whole."""
        self._terminal.line(StyledText(text, style), soft_wrap=True)

    @property
    def elapsed_s(self) -> float:
        return time.monotonic() - self._began_s
