"""Notices which containers read their figures in /proc, so that only those get them renewed often.

A program such as `top` or psutil takes the difference of two readings that are a second apart, or less. The kernel reports a
read after it has happened, so no container waits for the node. A watch reports once, so no container can flood the node.
Source: inotify(7).
"""

import asyncio
import logging
import os
import struct
from contextlib import suppress
from pathlib import Path

from veil.base.processes import libc

log = logging.getLogger(__name__)

_WATCHED = ("stat", "meminfo")

_IN_ACCESS = 0x1
_IN_ONESHOT = 0x80000000
_EVENT = struct.Struct("iI8x")
"""``struct inotify_event`` of a file, which has no name."""


class Readers:
    """Watches containers' files for their next read. It reports none unless it is open."""

    def __init__(self) -> None:
        self._inotify: int | None = None
        self._containers: dict[int, str] = {}
        """Whose file each watch is on."""

    def open(self) -> None:
        try:
            self._inotify = libc.call("inotify_init1", os.O_NONBLOCK | os.O_CLOEXEC)
        except OSError as error:
            log.warning("`top` in containers lags by seconds: %s; raise fs.inotify.max_user_instances", error.strerror)

    def close(self) -> None:
        if (inotify := self._inotify) is not None:
            self._inotify = None
            os.close(inotify)

    def watch(self, directory: Path) -> None:
        """Has :meth:`take` report the next read of the container whose files are in ``directory``, which has its id as name."""
        for name in _WATCHED if self._inotify is not None else ():
            with suppress(OSError):  # the container is being removed
                watch = libc.call("inotify_add_watch", self._inotify, bytes(directory / name), _IN_ACCESS | _IN_ONESHOT)
                self._containers[watch] = directory.name

    async def wait(self, at_most_s: float) -> None:
        """Returns when :meth:`take` may have something to report, or after ``at_most_s``."""
        if (inotify := self._inotify) is None:
            return await asyncio.sleep(at_most_s)
        loop = asyncio.get_running_loop()
        readable = asyncio.Event()
        loop.add_reader(inotify, readable.set)
        try:
            with suppress(TimeoutError):
                await asyncio.wait_for(readable.wait(), at_most_s)
        finally:
            loop.remove_reader(inotify)

    def take(self) -> set[str]:
        """Returns the containers that have read since the last call."""
        readers = set()
        with suppress(BlockingIOError):
            while self._inotify is not None:
                for watch, kind in _EVENT.iter_unpack(os.read(self._inotify, 256 * _EVENT.size)):
                    container = self._containers.pop(watch, None)  # a watch also ends with its file
                    if container is not None and kind & _IN_ACCESS:
                        readers.add(container)
        return readers
