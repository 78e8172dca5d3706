"""Sets up child processes: which variables they inherit and, for those that answer by a pipe, how they end.

The latter exit cleanly, write no core dumps, and end when their parent ends.
"""

import ctypes
import functools
import logging
import os
import resource
import signal
import sys
import threading
import time
from typing import BinaryIO

EXIT_MEMORY = 86
"""Exit code of a child that passed its memory limit."""

WATCH_PERIOD_S = 0.25

EVERY = ("PATH", "LANG", "LC_ALL", "LC_CTYPE", "PYTHONUTF8", "PYTHONPATH", "LD_LIBRARY_PATH")
"""The variables that every child gets: where programs are, and how text is written."""

PROXY = ("HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy")
"""A child also needs these variables if it dials members."""

OUTSIDE = (*PROXY, "HTTP_PROXY", "http_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR", "REQUESTS_CA_BUNDLE")
"""A child also needs these variables if it contacts outside servers. A proxy's address may have a password in it."""

_PR_SET_PDEATHSIG = 1
_PR_SET_DUMPABLE = 4


def environment(*more: str) -> dict[str, str]:
    """Returns the variables EVERY and ``more``, as far as they are set.

    The others may be passwords, keys, and addresses with keys in them, and many children read what strangers send.
    """
    return {name: os.environ[name] for name in (*EVERY, *more) if name in os.environ}


def take_pipes() -> tuple[BinaryIO, BinaryIO]:
    """Returns standard input and output for frames. Whatever else is printed, by native code too, goes to standard error."""
    logging.basicConfig(stream=sys.stderr, level=logging.WARNING)
    output = os.fdopen(os.dup(1), "wb", buffering=0)
    os.dup2(2, 1)
    return sys.stdin.buffer, output


def harden(*, shows_files: bool = False) -> None:
    """Hides this process's memory from core files and debuggers, and makes it end with its parent.

    ``shows_files``: programs that it starts open its files by ``/proc``. A debugger of the same user can then see it too.
    """
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    if not shows_files:
        hide()
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def hide() -> None:
    """Closes this process's memory, files and folders in ``/proc`` to other processes of its user."""
    ctypes.CDLL(None).prctl(_PR_SET_DUMPABLE, 0)


def rss_bytes() -> int:
    """Returns the resident memory of this process. Only the first call opens a file."""
    return int(os.pread(_statm(), 256, 0).split()[1]) * resource.getpagesize()


@functools.cache
def _statm() -> int:
    return os.open("/proc/self/statm", os.O_RDONLY)


def watch_memory(limit_bytes: int) -> None:
    """Ends the process with EXIT_MEMORY once it is larger. (Concrete reserves far more address space than it uses.)"""

    def watch() -> None:
        while True:
            if rss_bytes() > limit_bytes:
                os._exit(EXIT_MEMORY)
            time.sleep(WATCH_PERIOD_S)

    threading.Thread(target=watch, name="memory-watch", daemon=True).start()
