"""Each node has its organisation as a label, by the registry's word."""

from contextlib import closing

from veil.base.types import Address, ClusterId, PeerId
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.offers import ORGANISATION_LABEL
from veil.model.wire.policy import NEW_CLUSTER, write_policy

OPERATOR = Address("0x" + "11" * 20)
LIAR, PUSHED = PeerId(b"a" * 32), PeerId(b"b" * 32)


def test_from_the_least_version_on_no_node_can_name_another_organisation() -> None:
    info = NodeInfo(peer=LIAR, sequence=1, name="liar", addresses=(), labels={ORGANISATION_LABEL: "lab"})
    with closing(Projection(None, ClusterId(b"c" * 32))) as projection:
        with projection.batch() as writer:
            writer.begin_block(1, 1)
            writer.put_node(NodeRow(peer=LIAR, operator=OPERATOR, status="Active", proven=True, info=info))
            writer.put_node(NodeRow(peer=PUSHED, operator=OPERATOR, status="Active", proven=True))
        assert projection.nodes().by_peer[LIAR].labels[ORGANISATION_LABEL] == "lab", "as older members judge it"
        with projection.batch() as writer:
            writer.begin_block(2, 2)
            writer.put_policy(write_policy(NEW_CLUSTER))
        assert {row.peer: row.labels.get(ORGANISATION_LABEL) for row in projection.nodes()} == {LIAR: OPERATOR, PUSHED: None}
