"""A node cordons with its own operator's account."""

import pytest

from tests.doubles.chain.registry import FakeChain
from tests.unit.secrecy.objects.world import cluster
from veil.base.identity import peer_id_text
from veil.base.types import Address
from veil.errors import Forbidden


async def test_a_refusal_for_another_operators_node_names_both_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    async with cluster(2) as world:
        own, other = (world.first.projection.node(node.identity.peer_id) for node in world.nodes)
        monkeypatch.setattr(world.first.writer, "_chain", FakeChain(world.ledger, Address("0x" + "22" * 20)))
        with pytest.raises(Forbidden, match=f"you are at {own.name}, whose operator may not cordon or drain {other.name}"):
            await world.first.writer.cordon({"status": {"peerID": peer_id_text(other.peer)}}, unschedulable=True)
