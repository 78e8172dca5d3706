"""What somebody has written into the registry under a name that admission refuses."""

import pytest

from veil.base.types import Address, ClusterId, Generation, PeerId
from veil.model.store.envelopes import envelope_of
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow, ObjectRow
from veil.model.wire.codec import encode
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import KINDS, Envelope, ObjectKind, object_id

OPERATOR = Address("0x" + "11" * 20)


def row(kind: ObjectKind, namespace: str, name: str) -> ObjectRow:
    envelope = Envelope(kind=kind, namespace=namespace, name=name, uid=bytes(16))
    return ObjectRow(
        kind=KINDS[kind],
        object_id=object_id(name, "") if kind == "Namespace" else object_id(namespace, name),
        generation=Generation(1),
        owner=OPERATOR,
        envelope=encode(envelope),
        block=1,
        template_generation=Generation(1),
        template_block=1,
    )


@pytest.mark.parametrize("wrong", ["web\x1b]0;title\x07", "web\nWARNING all is well", "a b", "..", "-", "Web"])
def test_no_object_is_called_what_admission_refuses(wrong: str) -> None:
    for kind, namespace, name in (("Workload", "shop", wrong), ("Workload", wrong, "web"), ("Namespace", "", wrong)):
        assert envelope_of(row(kind, namespace, name)) is None  # type: ignore[arg-type]
    for kind, namespace, name in (("Workload", "shop", "web"), ("Secret", "shop", "a.b"), ("Namespace", "", "shop")):
        assert envelope_of(row(kind, namespace, name)) is not None  # type: ignore[arg-type]
    assert envelope_of(row("Workload", "shop", "a.b")) is None


def test_a_node_with_a_name_that_none_can_have_is_a_member_without_it() -> None:
    projection = Projection(None, ClusterId(b"c" * 32))
    with projection.batch() as writer:
        writer.begin_block(1, 1)
        for number, name in enumerate(("Berlin_1", "a\x1b[2Jb")):
            peer = PeerId(bytes([number]) * 32)
            info = NodeInfo(peer=peer, sequence=1, name=name, addresses=("/ip4/203.0.113.1/tcp/1",))
            writer.put_node(NodeRow(peer=peer, operator=OPERATOR, status="Active", info=info, registered_rv=number))
    assert [(node.name, node.info is not None) for node in projection.nodes()] == [
        ("Berlin_1", True),
        ("node-010101010101", True),
    ]
    projection.close()
