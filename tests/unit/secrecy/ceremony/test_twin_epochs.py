"""An epoch of twins counts only where any two of its dealers can decrypt anyway."""

import itertools
from pathlib import Path
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint_epochs import drafted, drafted_by_twins, in_order, signed
from veil.base.identity import peer_id_text
from veil.base.types import Address, ClusterId, PeerId
from veil.cli.registry import sealed_marks
from veil.cli.registry.dealers import check_usable
from veil.errors import Conflict, SignatureInvalid, Untrusted
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import encode
from veil.model.wire.dealers import allows_twins, check_dealers, decode_epoch, origin_fields
from veil.secrecy.ceremony.approval import Draft
from veil.secrecy.placement.promises import organisations_to_decrypt

CLUSTER = ClusterId(bytes(32))
DEALERS = in_order()
A, B, C = (one.peer_id for one in DEALERS)
D, E = PeerId(b"d" * 32), PeerId(b"e" * 32)
DRAFT = drafted_by_twins((C, A, B))
EPOCH, _ = signed(DRAFT, DEALERS, CLUSTER)
BY_RUNS = drafted((C, A, B), DEALERS).epoch


def test_it_is_read_back_and_shows_the_fields_of_every_joint_epoch() -> None:
    check_dealers(CLUSTER, found := decode_epoch(encode(EPOCH)))
    assert found == EPOCH
    assert origin_fields(found).keys() == origin_fields(BY_RUNS).keys()
    assert "as twins" in origin_fields(found)["trust"]


def test_it_needs_the_signatures_of_all_three() -> None:
    with pytest.raises(Untrusted, match="2 of its 3 dealers"):
        check_dealers(CLUSTER, replace(EPOCH, signatures=EPOCH.signatures[:2]))
    with pytest.raises(SignatureInvalid):
        check_dealers(CLUSTER, replace(EPOCH, shares=(bytes(32),) * 3))


@pytest.mark.parametrize(
    ("committee", "threshold"),
    [((A, B, C, D, E), 3), ((A, B, C), 3), ((A, B, D), 2), ((A, B), 2), ((A,), 1), ((A, B, C, C), 2)],
    ids=["3 of 5", "3 of 3", "another member", "2 of 2", "designated", "two seats"],
)
def test_nodes_refuse_twins_for_any_other_committee(committee: tuple[PeerId, ...], threshold: int) -> None:
    assert not allows_twins((A, B, C), committee, threshold)
    epoch, _ = signed(Draft(replace(DRAFT.epoch, committee=committee, threshold=threshold), {}), DEALERS, CLUSTER)
    with pytest.raises(Untrusted, match="any two of which know the key"):
        check_dealers(CLUSTER, epoch)


def test_twins_need_as_many_organisations_as_runs_whoever_owns_the_nodes() -> None:
    for owners in itertools.product(["x", "y", "z", None], repeat=3):
        owner_of = dict(zip((A, B, C), owners, strict=True)).get
        assert organisations_to_decrypt(EPOCH, owner_of) == organisations_to_decrypt(BY_RUNS, owner_of)


def test_two_twins_count_as_all_seeds() -> None:
    wide = [replace(epoch, committee=(A, B, C, D, E), threshold=3) for epoch in (EPOCH, BY_RUNS)]
    assert [organisations_to_decrypt(epoch, lambda peer: Address(peer.hex())) for epoch in wide] == [2, 3]


def test_it_is_published_only_when_every_node_reads_it(monkeypatch: pytest.MonkeyPatch) -> None:
    members = {peer: NodeRow(peer=peer, operator=Address("0xa"), status="Active", proven=True) for peer in (A, B, C, D)}
    nodes = [{"status": {"peerID": peer_id_text(peer), "version": "0.8.0"}} for peer in members]
    monkeypatch.setattr(sealed_marks, "nodes_known_to", lambda _: nodes)
    projection = Mock(cluster=CLUSTER, members=lambda: members)
    check_usable(EPOCH, projection, Path())
    nodes[-1]["status"]["version"] = "0.7.0"
    with pytest.raises(Conflict, match=r"twin dealers needs Veil 0\.8\.0"):
        check_usable(EPOCH, projection, Path())
