"""Pauses Python's garbage collector while many long-lived values are made.

It looks at every new value several times and finds nothing: a fifth of a cold sync's CPU.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def collector_paused() -> Iterator[None]:
    """Pauses garbage collection inside the block. Use it for work that makes no cycles and awaits nothing."""
    if not gc.isenabled():
        yield
        return
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
