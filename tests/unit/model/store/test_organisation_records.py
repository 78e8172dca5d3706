"""The projection's records of organisations."""

from contextlib import closing
from dataclasses import replace

from veil.base.types import Address, ClusterId, PeerId
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow, OrganisationRow
from veil.secrecy.objects.nodes import node_object

CLUSTER, ACCOUNT, PEER = ClusterId(bytes(32)), Address("0x" + "11" * 20), PeerId(b"p" * 32)


def test_a_name_reaches_the_node_and_a_reorg_takes_it_back() -> None:
    derived = OrganisationRow(id=ACCOUNT, key=ACCOUNT, seat=PEER)
    stored = replace(derived, name="acme", joined=1)
    with closing(Projection(None, CLUSTER)) as projection:

        def seen() -> tuple[object, ...]:
            shown = node_object(projection.members()[PEER], None, None, own=False, cluster=CLUSTER)
            return *projection.organisations(), shown["status"].get("organisationName")

        with projection.batch() as writer:
            writer.begin_block(1, 1)
            writer.put_node(NodeRow(peer=PEER, operator=ACCOUNT, status="Active", proven=True))
        assert seen() == (derived, None)
        with projection.batch() as writer:
            writer.begin_block(2, 2)
            writer.put_organisation_record(stored)
        assert seen() == (stored, "acme")
        with projection.batch() as writer:
            writer.rollback(1)
        assert seen() == (derived, None)
