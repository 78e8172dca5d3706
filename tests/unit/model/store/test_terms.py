"""Terms: all readers of a chain find the same, whichever of its empty blocks they saw, and whatever became of its policy."""

import random
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

import pytest

from veil.base.types import Address, ClusterId, PeerId, Term
from veil.model.store.projection import Projection
from veil.model.store.rows import BlockRow, NodeRow
from veil.model.store.terms import FIRST_HOUR, TERM_BLOCKS, TERM_S
from veil.model.store.writer import Writer
from veil.model.wire.policy import ClusterPolicy, write_policy

pytestmark = pytest.mark.unit
HOURLY, OLDER = write_policy(ClusterPolicy(terms="hours")), write_policy(ClusterPolicy())
BEGAN_S = 500_000 * TERM_S


class Made(NamedTuple):
    """A block: a node that joins in it, the policy that it sets, both or neither."""

    number: int
    timestamp_s: int
    joins: int = 0
    policy: bytes | None = None

    @property
    def is_empty(self) -> bool:
        return not self.joins and self.policy is None


def write(writer: Writer, made: Made) -> None:
    writer.begin_block(made.number, made.timestamp_s)
    if made.joins:
        peer, operator = PeerId(bytes([made.joins]) * 32), Address("0x" + "11" * 20)
        writer.put_node(NodeRow(peer=peer, operator=operator, status="Active", proven=True))
    if made.policy is not None:
        writer.put_policy(made.policy)
    rv = (writer.tip.rv if writer.tip else 0) + (not made.is_empty)
    row = BlockRow(
        number=made.number,
        hash=b"h" * 32,
        timestamp_s=made.timestamp_s,
        rv=rv,
        accumulator=rv.to_bytes(24, "big"),
        term=writer.term,
    )
    writer.end_block(row)


def read(blocks: Sequence[Made], projection: Projection | None = None, *, together: int = 1) -> Projection:
    """``together``: so many blocks in one transaction."""
    projection = projection or Projection(None, ClusterId(b"c" * 32))
    for first in range(0, len(blocks), together):
        with projection.batch() as writer:
            for made in blocks[first : first + together]:
                write(writer, made)
    return projection


def members(projection: Projection, term: Term) -> list[int]:
    return [peer[0] for peer in projection.term_members(term)]


def test_a_term_is_an_hour_and_has_the_members_of_the_block_before_it() -> None:
    first = Made(1, BEGAN_S, policy=HOURLY)
    joined = Made(2, BEGAN_S + 5, joins=1)
    last = Made(9, BEGAN_S + TERM_S - 1, joins=2)
    border = Made(10, BEGAN_S + TERM_S, joins=3)
    projection = read([first, joined, last])
    hour = projection.term()
    assert hour == FIRST_HOUR + 500_000
    assert members(projection, hour) == [], "the cluster is younger"
    assert members(projection, Term(hour + 1)) == [], "not there yet"
    read([border], projection)
    assert projection.term() == hour + 1
    assert members(projection, Term(hour + 1)) == [1, 2], "who joins in its first block is no member yet"
    assert projection.term_seed(hour + 1) == (3).to_bytes(24, "big")
    assert members(projection, Term(hour + 2)) == [], "not there yet"
    projection.close()


def test_a_chain_that_stood_still_goes_on_in_the_present_hour() -> None:
    blocks = [Made(1, BEGAN_S, policy=HOURLY), Made(2, BEGAN_S + 1, joins=1), Made(3, BEGAN_S + 50 * TERM_S + 7, joins=2)]
    projection = read(blocks)
    assert projection.term() == FIRST_HOUR + 500_050
    for missed in (1, 20, 50):
        assert members(projection, Term(FIRST_HOUR + 500_000 + missed)) == [1]
    projection.close()


def test_a_cluster_changes_over_after_the_block_that_says_so_and_never_back() -> None:
    number = 400_000_000  # of a rollup: so many 256 blocks are more than there were hours since 1970
    projection = read([Made(number, BEGAN_S, joins=1), Made(number + 1, BEGAN_S, joins=2, policy=HOURLY)])
    assert projection.term() == number // TERM_BLOCKS
    read([Made(number + 2, BEGAN_S, joins=3)], projection)
    assert projection.term() == FIRST_HOUR + 500_000
    assert members(projection, projection.term()) == [1, 2]
    for later, policy in enumerate((OLDER, b"", b"of a later release"), start=3):
        read([Made(number + later, BEGAN_S + later * TERM_S, policy=policy)], projection)
    read([Made(number + 9, BEGAN_S + 9 * TERM_S)], projection)
    assert projection.term() == FIRST_HOUR + 500_009
    projection.close()


def test_terms_that_have_begun_are_counted_whatever_their_numbers_are() -> None:
    """Neither hours in which the chain stood still, nor the step from blocks to hours, make anything old."""
    blocks = [Made(1, BEGAN_S, joins=1), Made(TERM_BLOCKS, BEGAN_S), Made(2 * TERM_BLOCKS, BEGAN_S, policy=HOURLY)]
    projection = read(blocks)
    assert [projection.terms_since(Term(term)) for term in range(3)] == [2, 1, 0]
    read([Made(2 * TERM_BLOCKS + 1, BEGAN_S), Made(2 * TERM_BLOCKS + 2, BEGAN_S + 50 * TERM_S)], projection)
    assert projection.terms_since(Term(2)) == 2
    assert projection.terms_since(projection.term()) == 0
    projection.close()


@pytest.mark.parametrize("together", [1, 9])
def test_a_reorg_takes_the_change_back(together: int) -> None:
    blocks = [Made(1, BEGAN_S, joins=1), Made(2, BEGAN_S, policy=HOURLY), Made(3, BEGAN_S, joins=2)]
    projection = read(blocks[:-together])
    with projection.batch() as writer:
        for made in blocks[-together:]:
            write(writer, made)
        assert writer.term == FIRST_HOUR + 500_000
        writer.rollback(1)
        write(writer, Made(2, BEGAN_S, joins=3))
        write(writer, Made(3 + TERM_BLOCKS, BEGAN_S + TERM_S))
    assert projection.term() == 1
    assert members(projection, Term(1)) == [1, 3]
    projection.close()


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("seed", range(20))
def test_readers_agree_whichever_empty_blocks_they_saw(seed: int) -> None:
    dice = random.Random(seed)
    blocks, number, now_s = [Made(1, BEGAN_S, joins=1)], 1, BEGAN_S
    for joins in range(2, 90):
        number += dice.choice([1, 1, 3, 200])
        now_s += dice.choice([0, 1, 900, 3 * TERM_S])
        what = dice.random()
        policy = dice.choice([HOURLY, OLDER, b"?"]) if what > 0.9 else None
        blocks.append(Made(number, now_s, joins=joins if what < 0.3 else 0, policy=policy))
    seen = [[b for b in blocks[:-1] if not b.is_empty or dice.random() < share] + blocks[-1:] for share in (1, 0.5, 0)]
    readers = [read(some, together=dice.choice([1, 7, 100])) for some in seen]
    whole = readers[0]
    terms = sorted({row.term for row in whole.cursor().known})
    assert all(before < after for before, after in pairwise(terms))
    for other in readers[1:]:
        assert other.term() == whole.term()
        for term in terms:
            assert other.term_members(term) == whole.term_members(term)
            assert other.term_seed(term) == whole.term_seed(term)
        other.close()
    whole.close()
