"""What the chain said earlier, told from what is kept to undo later blocks."""

import random

import pytest

from veil.base.types import Address, ClusterId
from veil.model.store.projection import Projection
from veil.model.store.rows import BlockRow
from veil.model.store.tables import RIGHTS

pytestmark = pytest.mark.unit
NAMESPACES = [bytes([number]) * 16 for number in range(3)]
ACCOUNTS = [Address(f"0x{number}") for number in range(3)]


def write(projection: Projection, blocks: range, drawn: random.Random) -> dict[int, dict[tuple[object, ...], int]]:
    """Rights that change at random. What they were after each block."""
    rights: dict[tuple[object, ...], int] = {}
    after = {}
    for number in blocks:
        with projection.batch() as writer:
            writer.begin_block(number, number * 3600)
            for _ in range(drawn.randint(0, 2)):
                key = (drawn.choice(NAMESPACES), drawn.choice(ACCOUNTS), drawn.choice(ACCOUNTS))
                rights[key] = drawn.randint(0, 7)
                writer.put_rights(*key, rights[key])
            row = BlockRow(
                number=number,
                hash=bytes([number % 256]) * 32,
                timestamp_s=number * 3600,
                rv=number,
                accumulator=bytes(24),
                term=writer.term,
            )
            writer.end_block(row)
        after[number] = dict(rights)
    return after


@pytest.mark.parametrize("seed", range(5))
def test_every_earlier_block_is_told_as_it_was(seed: int) -> None:
    projection = Projection(None, ClusterId(bytes(32)))
    after = write(projection, range(1, 60), random.Random(seed))
    for block, rights in after.items():
        past = projection.past(block)
        for namespace in NAMESPACES:
            for owner in ACCOUNTS:
                for account in ACCOUNTS:
                    row = past.read(RIGHTS, namespace, owner, account)
                    assert (row[3] if row else None) == rights.get((namespace, owner, account)), f"seed {seed}, block {block}"
    projection.close()
