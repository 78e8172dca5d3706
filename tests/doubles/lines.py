"""Measures work in executed lines of ``veil``, which no machine changes."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Any

import veil

PACKAGE = str(Path(veil.__file__).parent)


@contextmanager
def lines_counted() -> Iterator[Callable[[], float]]:
    """Yields a meter that counts from its first reading on."""
    count, before = 0, sys.gettrace()

    def line(frame: FrameType, event: str, _: Any) -> Any:
        nonlocal count
        count += 1
        return line

    def meter() -> float:
        sys.settrace(lambda frame, *_: line if frame.f_code.co_filename.startswith(PACKAGE) else None)
        return count

    try:
        yield meter
    finally:
        sys.settrace(before)
