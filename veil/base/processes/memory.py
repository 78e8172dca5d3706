"""Keeps the memory of a long-running process small, and its garbage collections rare.

glibc gives each thread a heap of its own, and a heap keeps what it once needed: a node that had read one key epoch held 77 MB for
nothing. These settings are the process's own (mallopt), so that they hold however it was started; another C library ignores
them.
"""

import ctypes
import gc
import os
import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TextIO

LARGE_BYTES = 1 << 20
"""An allocation of this size gets a mapping of its own, and returns to the system as soon as it is freed.

Left alone, glibc raises this limit with each such piece that is freed, up to 32 MB, and the next one is part of a heap.
"""

COLLECT_AFTER = (20_000, 20, 20)
"""gc's thresholds; Python's own are 700, 10 and 10."""

REST_S = 10.0
RESTING_SHARE = 0.05
"""A process rests if it has used less than this share of a processor for REST_S."""

TRIM_AFTER_S = 0.5
TRIM_IDLE_AFTER_S = 5.0
"""How much processor time lies between two trims at least: after work, and in a process that has only rested.

A trim takes some milliseconds, and the process then needs as many to get its libraries' pages back.
"""

_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3
_M_ARENA_MAX = -8
_MADV_DONTNEED = 4
_AUTHORITIES = "SSL_CERT_FILE"

_MAPPING = re.compile(r"([0-9a-f]+)-([0-9a-f]+) (\S{4}) \S+ \S+ \d+ *(.*)")
"""This matches the first line of a mapping in smaps: start, end, permissions, and its file or another name."""


def keep_little() -> None:
    """Makes all threads share one heap, which shrinks when its end is free.

    Call it before threads start: they keep their heaps.
    """
    libc = ctypes.CDLL(None)
    if hasattr(libc, "mallopt"):
        for setting, value in ((_M_ARENA_MAX, 1), (_M_TRIM_THRESHOLD, LARGE_BYTES), (_M_MMAP_THRESHOLD, LARGE_BYTES)):
            libc.mallopt(setting, value)


@contextmanager
def without_authorities() -> Iterator[None]:
    """TLS contexts that are made within do not load the system's file of certificate authorities.

    aiohttp makes two when it is imported, 1.5 MB. This is for a process that uses it on unix sockets only.
    """
    before = os.environ.get(_AUTHORITIES)
    os.environ[_AUTHORITIES] = os.devnull
    try:
        yield
    finally:
        if before is None:
            del os.environ[_AUTHORITIES]
        else:
            os.environ[_AUTHORITIES] = before


def give_back(smaps: TextIO | None = None) -> None:
    """Returns unused memory to the system. Call it after a start, or after a large piece of work.

    That is garbage, the free pages in the middle of the heap, and the pages that were read to load libraries. The last stay in
    the page cache and only stop counting as this process's, so those that are needed again come back at once.

    A process that may open no file passes its ``smaps``, already open.
    """
    gc.collect()
    trim(smaps)


def trim(smaps: TextIO | None = None) -> None:
    """Does what :func:`give_back` does without the search for garbage, which holds up a large process."""
    libc = ctypes.CDLL(None)
    if hasattr(libc, "malloc_trim"):
        libc.malloc_trim(ctypes.c_size_t(0))
    for start, end in unchanged_files(smaps.read() if smaps else Path("/proc/self/smaps").read_text()):
        libc.madvise(ctypes.c_void_p(start), ctypes.c_size_t(end - start), _MADV_DONTNEED)


class TrimAtRest:
    """Trims a process once when it comes to rest after work. Its owner calls :meth:`look` every REST_S."""

    def __init__(self, used_s: Callable[[], float] = time.process_time, act: Callable[[], None] = trim) -> None:
        self._used_s = used_s
        self._act = act
        self._looked_s = used_s()
        self._trimmed_s = self._looked_s
        self._has_worked = True

    async def look(self) -> None:
        before_s = self._looked_s
        self._looked_s = self._used_s()
        if self._looked_s - before_s >= RESTING_SHARE * REST_S:
            self._has_worked = True
        elif self._looked_s - self._trimmed_s >= (TRIM_AFTER_S if self._has_worked else TRIM_IDLE_AFTER_S):
            self._trimmed_s = self._looked_s
            self._has_worked = False
            self._act()


def unchanged_files(smaps: str) -> list[tuple[int, int]]:
    """Returns the read-only mappings in ``smaps`` whose pages are all unchanged pages of a file."""
    unchanged: list[tuple[int, int]] = []
    mapping = (0, 0)
    is_read_only_file = False
    for line in smaps.splitlines():
        if header := _MAPPING.fullmatch(line):
            start, end, permissions, name = header.groups()
            mapping = int(start, 16), int(end, 16)
            is_read_only_file = permissions in ("r--p", "r-xp") and name.startswith("/") and not name.endswith(" (deleted)")
        elif is_read_only_file and line.startswith("Anonymous:") and line.split()[1] == "0":
            unchanged.append(mapping)
    return unchanged


def collect_rarely() -> None:
    """Makes the garbage collector skip all present objects from now on, and run less often for the rest.

    Modules are most of the heap, and looking through all of it takes 0.1 s, during which the process answers nothing. So call it
    after the imports; before them, too, it saves a sixth of their time.
    """
    gc.collect()
    gc.freeze()
    gc.set_threshold(*COLLECT_AFTER)
