"""Two writers share a Node's conditions. Each new version of it stays in memory for watches."""

from veil.base.types import Address, ClusterId, PeerId
from veil.model.store.rows import NodeRow
from veil.secrecy.objects.nodes import node_object


def test_a_node_of_which_nothing_is_new_stays_as_its_checks_wrote_it() -> None:
    row = NodeRow(peer=PeerId(b"p" * 32), operator=Address("0x" + "11" * 20), status="Active", proven=True)
    live = node_object(row, None, None, own=True, cluster=ClusterId(bytes(32)))
    live["status"]["conditions"].append({"type": "Funded", "status": "True"})
    assert node_object(row, None, live, own=True, cluster=ClusterId(bytes(32))) == live
