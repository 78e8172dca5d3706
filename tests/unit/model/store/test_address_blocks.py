"""Each approved node has a block of the Pod network, which no other node can take."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

import pytest

from veil.base.types import Address, ClusterId, PeerId
from veil.model.store import address_blocks
from veil.model.store.projection import Projection
from veil.model.store.rows import BlockRow, NodeRow
from veil.model.store.writer import Writer
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy

PEERS = [PeerId(bytes([number]) * 32) for number in range(9)]


@contextmanager
def block(projection: Projection, number: int) -> Iterator[Writer]:
    with projection.batch() as writer:
        writer.begin_block(number, number)
        yield writer
        writer.end_block(BlockRow(number=number, hash=b"h", timestamp_s=number, rv=number, accumulator=b"", term=writer.term))


def put(projection: Projection, number: int, status: str, *peers: PeerId) -> dict[PeerId, int]:
    with block(projection, number) as writer:
        for peer in peers:
            writer.put_node(NodeRow(peer=peer, operator=Address("0x" + "11" * 20), status=status, proven=True))
    return dict(projection.address_blocks())


@pytest.fixture
def projection() -> Iterator[Projection]:
    with closing(Projection(None, ClusterId(b"c" * 32))) as opened:
        with block(opened, 1) as writer:
            writer.put_policy(write_policy(NEW_CLUSTER))
        yield opened


def test_all_versions_compute_the_same_number(projection: Projection) -> None:
    assert put(projection, 2, "Active", PEERS[0]) == {PEERS[0]: 0xAAD}  # the key's SHA-256 begins with 66687aad


def test_a_node_keeps_its_block_until_it_leaves(projection: Projection, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(address_blocks, "ADDRESS_BLOCKS_MAX", 8)
    late, *others = PEERS
    assert put(projection, 2, "Pending", *PEERS) == {}
    full = put(projection, 3, "Active", *others)
    assert sorted(full.values()) == [*range(8)]
    assert put(projection, 4, "Cordoned", *others) == put(projection, 5, "Active", late) == full
    left = put(projection, 6, "Gone", others[0])
    assert left == {peer: full[peer] for peer in others[1:]}
    assert put(projection, 7, "Active", late) == left | {late: full[others[0]]}
    with projection.batch() as writer:
        writer.rollback(5)
    assert projection.address_blocks() == full


def test_blocks_exist_while_all_nodes_compute_them(projection: Projection) -> None:
    put(projection, 2, "Active", PEERS[0])
    with block(projection, 3) as writer:
        writer.put_policy(write_policy(changed(NEW_CLUSTER, {"least_version": (0, 7, 0)})))
    assert put(projection, 4, "Active", PEERS[1]) == {}
    with block(projection, 5) as writer:
        writer.put_policy(write_policy(NEW_CLUSTER))
    assert sorted(projection.address_blocks()) == PEERS[:2]
