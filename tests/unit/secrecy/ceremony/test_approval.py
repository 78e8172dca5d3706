"""A joint epoch counts only with every dealer's signature over all of it, and an epoch of one dealer keeps its form."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.node.epochs.published import others, published
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order, signed
from veil.base.identity import Identity, peer_id_text
from veil.base.types import ClusterId
from veil.errors import SignatureInvalid, Untrusted, WireInvalid
from veil.model.wire.codec import decode, digest, encode
from veil.model.wire.dealers import JointKeyEpoch, check_dealers, decode_epoch, origin_fields
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.ceremony.approval import Draft, approve, check_approval
from veil.secrecy.ceremony.epoch_files import load_epoch, save_epoch
from veil.secrecy.ceremony.publication import blobs_of

CLUSTER = ClusterId(b"c" * 32)
DEALERS = in_order()
DRAFT = drafted(others(), DEALERS)
EPOCH, BLOBS = signed(DRAFT, DEALERS, CLUSTER)


def test_an_approved_epoch_comes_back_from_its_directory(tmp_path: Path) -> None:
    save_epoch(tmp_path / "out", EPOCH, BLOBS)
    found, _ = load_epoch(tmp_path / "out")
    assert found == EPOCH
    check_dealers(CLUSTER, found)
    assert set(BLOBS) == {digest(EPOCH), *blobs_of(EPOCH)}, "no form without dealers or signatures is among the blobs"
    shown = origin_fields(found)
    assert (shown["dealers"], shown["runs"], shown["keptRun"]) == ([peer_id_text(one.peer_id) for one in DEALERS], 16, 5)
    assert "1 in 16" in shown["trust"]


def test_older_nodes_read_an_epoch_of_one_dealer_and_refuse_a_joint_one() -> None:
    alone, _ = published(*others())
    assert b"veil/key-epoch.2" in encode(alone)[:20]
    assert type(decode_epoch(encode(alone))) is KeyEpoch
    check_dealers(CLUSTER, alone)
    assert origin_fields(alone)["madeBy"] == "OneDealer"
    with pytest.raises(WireInvalid):
        decode(encode(EPOCH), KeyEpoch)


def another(value: Any) -> Any:
    if isinstance(value, str):
        return {"threshold": "designated", "plain": "flooded"}[value]
    if isinstance(value, tuple):
        return (*value, value[-1])
    return bytes(32) if isinstance(value, bytes) else value + 1


@pytest.mark.parametrize("field", JointKeyEpoch.__struct_fields__)
def test_the_signatures_cover_every_field(field: str) -> None:
    with pytest.raises(Untrusted):
        check_dealers(CLUSTER, replace(EPOCH, **{field: another(getattr(EPOCH, field))}))


@pytest.mark.parametrize("index", range(3))
def test_the_dealer_that_has_not_signed_is_named(index: int) -> None:
    forged = approve(Identity.generate(), CLUSTER, DRAFT)
    signatures = (*EPOCH.signatures[:index], forged, *EPOCH.signatures[index + 1 :])
    with pytest.raises(SignatureInvalid, match=peer_id_text(DEALERS[index].peer_id)):
        check_dealers(CLUSTER, replace(EPOCH, signatures=signatures))
    with pytest.raises(SignatureInvalid):
        check_approval(CLUSTER, DRAFT, DEALERS[index].peer_id, forged)
    check_approval(CLUSTER, DRAFT, DEALERS[index].peer_id, EPOCH.signatures[index])


def test_signatures_that_are_missing_or_of_another_cluster_do_not_count() -> None:
    for count in range(3):
        with pytest.raises(Untrusted, match=f"{count} of its 3 dealers"):
            check_dealers(CLUSTER, replace(EPOCH, signatures=EPOCH.signatures[:count]))
    with pytest.raises(SignatureInvalid):
        check_dealers(ClusterId(b"d" * 32), EPOCH)


@pytest.mark.parametrize(
    ("signers", "change"),
    [
        ((), {}),
        ((0,), {}),
        ((0, 0), {}),
        ((1, 0), {}),
        ((0, 1), {"kept": 16}),
        ((0, 1), {"runs": 1, "kept": 0}),
        ((0, 1), {"circuits": EPOCH.circuits[:1]}),
    ],
)
def test_what_no_joint_ceremony_makes_is_refused_with_all_its_signatures(
    signers: tuple[int, ...], change: dict[str, Any]
) -> None:
    dealers = [DEALERS[index] for index in signers]
    draft = Draft(replace(DRAFT.epoch, dealers=tuple(one.peer_id for one in dealers), **change), {})
    with pytest.raises(Untrusted, match="claims several dealers"):
        check_dealers(CLUSTER, signed(draft, dealers, CLUSTER)[0])
