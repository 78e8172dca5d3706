"""Limits how slow a transfer may be, by a deadline for each step and a minimum rate for the whole."""

from collections.abc import Iterator
from contextlib import contextmanager

import trio

from veil.cluster.mesh.meshd.wire import Wire
from veil.cluster.mesh.ports import RATE_MIN_BYTES_PER_S
from veil.errors import DeadlineExceeded

STALL_TIMEOUT_S = 10.0
"""A transfer in which nothing moves for this long is ended."""

PIECE_RATE_MIN_BYTES_PER_S = 16 * 1024
"""Each piece of a fetch has to come this fast. TCP carries about 60 KB a second over 200 ms with a loss of 2 %."""


@contextmanager
def stall_guard() -> Iterator[None]:
    """Raises DeadlineExceeded if the step inside takes over STALL_TIMEOUT_S; an outer deadline passes through."""
    with trio.move_on_after(STALL_TIMEOUT_S) as scope:
        yield
    if scope.cancelled_caught:
        raise DeadlineExceeded(f"a blob's transfer stalled for {STALL_TIMEOUT_S} s")


@contextmanager
def pace_guard(size_bytes: int, bytes_per_s: int = RATE_MIN_BYTES_PER_S) -> Iterator[None]:
    """Raises DeadlineExceeded if the block takes longer than ``size_bytes`` may take."""
    longest_s = STALL_TIMEOUT_S + size_bytes / bytes_per_s
    with trio.move_on_after(longest_s) as scope:
        yield
    if scope.cancelled_caught:
        raise DeadlineExceeded(f"a blob of {size_bytes} bytes did not arrive within {longest_s:.0f} s")


async def read_piece(wire: Wire, size_bytes: int) -> bytes:
    """Returns the next bytes, also from a slow line. Raises DeadlineExceeded if they stall or dribble."""
    parts = []
    with pace_guard(size_bytes, PIECE_RATE_MIN_BYTES_PER_S):
        while size_bytes:
            with stall_guard():
                parts.append(await wire.read_up_to(size_bytes))
            size_bytes -= len(parts[-1])
    return b"".join(parts)
