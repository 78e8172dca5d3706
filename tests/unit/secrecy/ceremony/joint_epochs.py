"""Makes joint epochs with small material, without a ceremony."""

from collections.abc import Sequence
from dataclasses import replace

from nacl.public import PublicKey, SealedBox

from tests.unit.node.epochs.published import MATERIAL
from veil.base.identity import Identity
from veil.base.types import ClusterId, Digest, Epoch, PeerId
from veil.model.wire.dealers import SignedEpoch
from veil.model.wire.nodes import ClassReport
from veil.secrecy.ceremony.approval import Draft, approve, approved, joint_draft, twin_draft
from veil.secrecy.ceremony.committee import Committee
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.keyshare import KeyShare, unnamed
from veil.secrecy.fhe.encryption import vectors

CIRCUITS = (*MATERIAL.circuits, CircuitSpec("default", "top", 4, 2))


def in_order(*dealers: Identity) -> list[Identity]:
    """Returns ``dealers`` as a ceremony numbers them; three new ones if none is given."""
    return sorted(dealers or [Identity.generate() for _ in range(3)], key=lambda one: one.peer_id)


def box(key: bytes, *, member: int, dealer: int) -> bytes:
    """Returns a dealer's piece for a member of a committee of two in epoch 1. All its values are ``dealer`` + 1."""
    values, pairwise = (dealer + 1,) * vectors.DIMENSION, {3 - member: bytes([dealer]) * 32}
    piece = KeyShare(key=unnamed(1), member=member, members=2, threshold=2, values=values, pairwise=pairwise)
    return SealedBox(PublicKey(key)).encrypt(piece.to_secret().reveal())


def drafted(
    committee: Sequence[PeerId], dealers: Sequence[Identity], boxes: Sequence[Sequence[bytes]] = (), *, number: int = 1
) -> Draft:
    """Without ``boxes`` no member can open its share."""
    return joint_draft(
        replace(MATERIAL, epoch=Epoch(number), circuits=CIRCUITS),
        _seated(committee),
        boxes or [[b"box"] * len(dealers)] * len(committee),
        mode="threshold",
        dealers=[one.peer_id for one in dealers],
        runs=16,
        kept=5,
        block=77,
        block_hash=b"b" * 32,
    )


def drafted_by_twins(committee: Sequence[PeerId]) -> Draft:
    return twin_draft(replace(MATERIAL, threshold=2, circuits=CIRCUITS), _seated(committee), [[b"box"] * 3] * 3)


def _seated(committee: Sequence[PeerId]) -> Committee:
    reports = tuple(ClassReport(peer=peer, parameters="plain", inputs=bytes(32), classes=(bytes(32),)) for peer in committee)
    return Committee(reports)


def signed(draft: Draft, dealers: Sequence[Identity], cluster: ClusterId) -> tuple[SignedEpoch, dict[Digest, bytes]]:
    return approved(draft, [approve(one, cluster, draft) for one in dealers])
