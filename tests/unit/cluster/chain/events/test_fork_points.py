"""Which blocks a follower remembers, to find out where a reorg began."""

from types import SimpleNamespace
from typing import Any

import pytest

from veil.base.types import Address
from veil.cluster.chain.events.cursor import BLOCKS_REMEMBERED, FORK_SHARE, THINNED_EACH, LogCursor
from veil.cluster.chain.events.unproven import Unproven
from veil.cluster.chain.ports import EMPTY_HEAD, Block, RegistryHead

HOUR_BLOCKS = 4 * 3600
REGISTRY = Address("0x" + "11" * 20)


def head(rv: int) -> RegistryHead:
    return RegistryHead(rv, rv.to_bytes(24, "big"))


def follower(known: tuple[Block, ...] = ()) -> LogCursor:
    rpc: Any = SimpleNamespace(log_blocks_refused=None, log_blocks_granted=0)
    at = known[-1] if known else Block(0, bytes(32), 0, EMPTY_HEAD)
    return LogCursor(rpc, REGISTRY, at.number, at.head or EMPTY_HEAD, known, Unproven(None, REGISTRY))


def seen(cursor: LogCursor) -> list[int]:
    return [block.number for block in cursor.seen]


@pytest.mark.parametrize("restarts", [False, True])
def test_an_hour_of_a_fast_chain_takes_few_blocks_and_none_is_far_from_a_fork(restarts: bool) -> None:
    eventful = {100: 1, 9_000: 2, 9_001: 3, 14_399: 4}
    heads = [EMPTY_HEAD]
    for number in range(1, HOUR_BLOCKS + 1):
        heads.append(head(eventful[number]) if number in eventful else heads[-1])
    if restarts:
        cursor = follower(tuple(Block(number, bytes(32), number // 4, heads[number]) for number in range(1, HOUR_BLOCKS + 1)))
    else:
        cursor = follower()
        for number in range(1, HOUR_BLOCKS + 1):
            cursor.remember(number, bytes(32), heads[number])
    assert len(cursor.seen) < THINNED_EACH
    for fork in range(1, HOUR_BLOCKS + 1):
        back = max(number for number in seen(cursor) if number <= fork)
        assert heads[back] == heads[fork], "an event is taken back that the reorg did not"
        assert fork - back <= (HOUR_BLOCKS - back) * FORK_SHARE + 1


def test_what_is_remembered_of_a_busy_chain_has_an_end() -> None:
    cursor = follower()
    for number in range(1, 2 * BLOCKS_REMEMBERED):
        cursor.remember(number, bytes(32), head(number))
    assert BLOCKS_REMEMBERED <= len(cursor.seen) < BLOCKS_REMEMBERED + THINNED_EACH
    assert seen(cursor)[-BLOCKS_REMEMBERED:] == list(range(BLOCKS_REMEMBERED, 2 * BLOCKS_REMEMBERED))
