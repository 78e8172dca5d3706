"""Every reader of the chain finds the same small members, and ranks none of them as a coordinator."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from veil.base.types import Address, ClusterId, PeerId, Shard
from veil.cluster.light_client.sources import sources_in
from veil.model.store.projection import Projection
from veil.model.store.rows import BlockRow, NodeRow, OrganisationRow
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.offers import NodeOffers
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy
from veil.node.view import NodeView
from veil.secrecy.placement.rules.ranking import Ranking

CLUSTER = ClusterId(b"c" * 32)
CLINIC, SHOP = Address("0x" + "11" * 20), Address("0x" + "22" * 20)
SEAT, FURTHER, KIOSK, SHOPS_NODE = (PeerId(letter * 32) for letter in (b"a", b"b", b"c", b"d"))


@pytest.fixture
def projection() -> Iterator[Projection]:
    with closing(Projection(None, CLUSTER)) as made:
        yield made


def write_cluster(projection: Projection, least_version: tuple[int, int, int], hours: int) -> None:
    """The clinic's seat and its kiosk say that they are small. The shop has no seat, and its node says that it is not."""
    with projection.batch() as writer:
        for hour in range(1, hours + 1):
            writer.begin_block(hour, 3600 * hour)
            if hour == 1:
                writer.put_policy(write_policy(changed(NEW_CLUSTER, {"least_version": least_version})))
                writer.put_organisation_record(OrganisationRow(id=CLINIC, key=CLINIC, seat=SEAT, joined=1))
                writer.put_organisation_record(OrganisationRow(id=SHOP, key=SHOP, seat=PeerId(bytes(32)), joined=2))
                for peer, operator in {SEAT: CLINIC, FURTHER: CLINIC, KIOSK: CLINIC, SHOPS_NODE: SHOP}.items():
                    offers = NodeOffers(small=peer in (SEAT, KIOSK))
                    info = NodeInfo(peer=peer, sequence=1, name=f"n{peer[0]}", addresses=(), offers=offers)
                    writer.put_node(NodeRow(peer=peer, operator=operator, status="Active", proven=True, info=info))
            writer.end_block(BlockRow(number=hour, hash=b"h", timestamp_s=3600 * hour, rv=1, accumulator=b"a", term=writer.term))


def ranked(projection: Projection) -> set[PeerId]:
    ranking = Ranking(NodeView(projection, lambda: None), CLUSTER)
    return set(ranking.ranks(Shard(0), ranking.term()))


@pytest.mark.parametrize("hours", [1, 3])
def test_small_members_have_no_rank_in_a_young_cluster_or_in_a_later_term(projection: Projection, hours: int) -> None:
    write_cluster(projection, (0, 9, 0), hours)
    assert bool(projection.term_members(projection.term())) is (hours > 1)
    assert {row.peer for row in projection.nodes() if row.is_small} == {KIOSK, SHOPS_NODE}
    assert ranked(projection) == {SEAT, FURTHER}
    assert [source.peer for source in sources_in(projection)] == [SEAT]


def test_no_node_is_small_while_older_ones_would_rank_it(projection: Projection) -> None:
    write_cluster(projection, (0, 8, 0), hours=3)
    assert ranked(projection) == {SEAT, FURTHER, KIOSK, SHOPS_NODE}
