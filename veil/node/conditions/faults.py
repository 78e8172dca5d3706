"""An unforeseen error shows as a condition for ten minutes, wherever it was logged."""

import logging
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from veil.errors import VeilError

SHOWN_S = 600.0
"""For how long after its last time an error is shown."""

PACKAGE = Path(__file__).parents[2]


class Faults(logging.Handler):
    """Remembers the last unforeseen error, as a handler for the root logger that writes nothing.

    It hears of loops that ``restart_on_error`` restarts, and of tasks whose result nobody took: asyncio logs those itself.
    """

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        super().__init__()
        self._clock = clock
        self._last = ("", 0, float("-inf"))
        """The last error's type and place, how many times in a row it came, and its last time."""

    def emit(self, record: logging.LogRecord) -> None:
        error = record.exc_info[1] if record.exc_info else None
        if error is None or isinstance(error, VeilError):
            return
        last_text, count, _ = self._last
        text = f"{type(error).__name__} in {_source_location(error)}"
        self._last = (text, count + 1 if text == last_text else 1, self._clock())

    @property
    def problem(self) -> str:
        """Returns the last error while it is news, else empty. It leaves out the error's own words, which may quote anything."""
        last_text, count, last_s = self._last
        if self._clock() - last_s > SHOWN_S:
            return ""
        return f"{last_text}{f', {count} times' if count > 1 else ''}: the node retries the failed task with pauses"


def _source_location(error: BaseException) -> str:
    """Returns the innermost line of Veil's code in the error's traceback."""
    frames = traceback.extract_tb(error.__traceback__)
    ours = [frame for frame in frames if Path(frame.filename).is_relative_to(PACKAGE)] or frames
    if not ours:
        return "an unknown place"
    return f"{ours[-1].name} ({Path(ours[-1].filename).name}:{ours[-1].lineno})"
