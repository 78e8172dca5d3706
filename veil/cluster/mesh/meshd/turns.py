"""Provides a lock and socket calls that yield to other tasks only when they have to wait.

Each of trio's own locks and calls gives all other tasks a turn, also when nothing has to be waited for, and each turn is a pass
through the event loop with its system call. Between libp2p's layers a small request would take dozens of turns, and they would be
most of its cost.
"""

import os

import trio

TURN_EVERY = 16
"""A task that never has to wait lets the others run after this many uses of a lock: at most 1 MiB of frames."""

READ_BYTES = 256 * 1024
"""One read holds four full Noise messages.

That is below :data:`veil.base.processes.memory.LARGE_BYTES`, from which on each read would map and unmap its buffer.
"""


class QuickLock:
    """Works as ``trio.Lock``, for ``async with``. A task that is cancelled does not get it."""

    def __init__(self) -> None:
        self._lock = trio.Lock()
        self._uses = 0

    async def __aenter__(self) -> None:
        self._uses += 1
        if self._lock.locked() or self._uses % TURN_EVERY == 0:
            await self._lock.acquire()
        else:
            await trio.lowlevel.checkpoint_if_cancelled()
            self._lock.acquire_nowait()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()


async def receive_some(socket: trio.socket.SocketType, count: int = READ_BYTES) -> bytes:
    """Returns up to ``count`` bytes, and none at the end. Raises OSError, or trio.ClosedResourceError once it was closed here.

    It waits before it reads, because a reader that has handled all it had rarely finds more.
    """
    while True:
        await trio.lowlevel.wait_readable(_descriptor(socket))
        try:
            return os.read(_descriptor(socket), count)
        except BlockingIOError:
            continue


def send_some(socket: trio.socket.SocketType, data: bytes | memoryview) -> memoryview:
    """Sends what the kernel accepts now, and returns the rest. Raises as :func:`receive_some` does."""
    try:
        return memoryview(data)[os.write(_descriptor(socket), data) :]
    except BlockingIOError:
        return memoryview(data)


async def send_all(socket: trio.socket.SocketType, data: bytes | memoryview) -> None:
    """Sends ``data``, for one task at a time. Raises as :func:`receive_some` does."""
    while data := send_some(socket, data):
        await trio.lowlevel.wait_writable(_descriptor(socket))


def _descriptor(socket: trio.socket.SocketType) -> int:
    """Returns the socket's descriptor. Callers ask after each wait: a closed socket's number may be another file's by then."""
    descriptor = socket.fileno()
    if descriptor < 0:
        raise trio.ClosedResourceError
    return descriptor
