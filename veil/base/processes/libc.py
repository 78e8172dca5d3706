"""Calls the C library, for the system calls that Python does not offer.

The package's Python also lacks those that came after Linux 3.10, whatever kernel it runs on.
"""

import ctypes
import os
from pathlib import Path

_LIBRARY = ctypes.CDLL(None, use_errno=True)
"""The library is opened once: each opening defines a class, which takes longer than most calls, and a start makes some twenty."""

_MFD_CLOEXEC = 1
_PIDFD_SEND_SIGNAL = 424
_PIDFD_OPEN = 434
"""These numbers are the same on x86-64 and arm64. glibc has the functions only from 2.36 on."""


def call(function: str, *arguments: object, about: Path | None = None) -> int:
    """Returns the result of a function that fails with a negative one. Raises OSError, which names the file ``about``."""
    result = int(getattr(_LIBRARY, function)(*arguments))
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), None if about is None else str(about))
    return result


def memfd_create(name: str) -> int:
    """Returns the descriptor of a new file in memory, which no child inherits."""
    return call("memfd_create", name.encode(), _MFD_CLOEXEC)


def pidfd_open(pid: int) -> int:
    """Returns a descriptor that names this very process. Raises ProcessLookupError."""
    return _system_call(_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(descriptor: int, number: int) -> None:
    """Raises ProcessLookupError if the process has ended."""
    _system_call(_PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)


def _system_call(*numbers: int) -> int:
    return call("syscall", *map(ctypes.c_long, numbers))
