"""A piece of a fetch arrives over a slow line, and a source that stalls or dribbles is given up."""

from types import SimpleNamespace

import pytest
import trio
import trio.testing

from veil.cluster.mesh.meshd.pace import PIECE_RATE_MIN_BYTES_PER_S, STALL_TIMEOUT_S, read_piece
from veil.cluster.mesh.messages import PIECE_MAX_BYTES
from veil.errors import DeadlineExceeded


def fetch(bytes_per_read: int, pause_s: float) -> bytes:
    async def read_up_to(count: int) -> bytes:
        await trio.sleep(pause_s)
        return b"x" * min(count, bytes_per_read)

    wire = SimpleNamespace(read_up_to=read_up_to)
    return trio.run(read_piece, wire, PIECE_MAX_BYTES, clock=trio.testing.MockClock(autojump_threshold=0))


def test_a_piece_may_take_longer_than_a_stall() -> None:
    assert PIECE_MAX_BYTES / 30_000 > STALL_TIMEOUT_S
    assert fetch(30_000, pause_s=1) == b"x" * PIECE_MAX_BYTES


@pytest.mark.parametrize(
    ("bytes_per_read", "pause_s"), [(PIECE_MAX_BYTES, STALL_TIMEOUT_S + 1), (PIECE_RATE_MIN_BYTES_PER_S // 2, 1)]
)
def test_a_source_that_stalls_or_dribbles_is_given_up(bytes_per_read: int, pause_s: float) -> None:
    with pytest.raises(DeadlineExceeded):
        fetch(bytes_per_read, pause_s)
