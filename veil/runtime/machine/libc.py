"""Calls the C library, for the system calls that Python does not offer."""

import ctypes
import os
from pathlib import Path

_LIBRARY = ctypes.CDLL(None, use_errno=True)
"""It is opened once: each opening defines a class, which takes longer than most calls, and a start makes some twenty."""


def call(function: str, *arguments: object, about: Path | None = None) -> int:
    """Returns the result of a function that fails with a negative one. Raises OSError, which names the file ``about``."""
    result = int(getattr(_LIBRARY, function)(*arguments))
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), None if about is None else str(about))
    return result
