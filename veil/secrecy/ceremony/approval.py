"""Ends a joint ceremony: each dealer makes the same draft of the epoch, and signs it.

The epoch names every blob by its digest, so one signature covers the keys, the circuits and each member's *boxes*: the parts of
its key share, sealed to it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

from msgspec.structs import asdict, replace

from veil.base.identity import Identity
from veil.base.types import ClusterId, Digest, PeerId
from veil.model.wire.codec import digest, encode
from veil.model.wire.dealers import JointKeyEpoch, ShareBoxes, SignedEpoch, TwinKeyEpoch, check_dealers
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.signed import sign, verify_signature
from veil.secrecy.ceremony.committee import Committee
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.fhe.keys.ceremony import CeremonyResult
from veil.secrecy.fhe.material import EpochMaterial

__all__ = ["Draft", "approve", "approved", "check_approval", "check_dealers", "joint_draft", "twin_draft"]


@dataclass(frozen=True, slots=True)
class Draft:
    """Holds a joint epoch without signatures, and every blob that it names."""

    epoch: SignedEpoch
    blobs: Mapping[Digest, bytes] = field(repr=False)

    @property
    def digest(self) -> Digest:
        """Returns what dealers compare: it is the same for the same draft. The published epoch has another digest."""
        return digest(self.epoch)


# Many arguments: each is a field of the epoch.
def joint_draft(
    material: EpochMaterial,
    committee: Committee,
    boxes: Sequence[Sequence[bytes]],
    *,
    mode: Literal["threshold", "designated"],
    dealers: Sequence[PeerId],
    runs: int,
    kept: int,
    block: int,
    block_hash: bytes,
) -> Draft:
    """Returns the draft of a joint epoch. ``material`` must have its ``classes``.

    ``boxes[member][dealer]`` are in the order of ``committee`` and of ``dealers``, which ascend.
    """
    common, blobs = _published(material, committee, boxes, mode, dealers)
    epoch = JointKeyEpoch(
        **asdict(common), dealers=tuple(dealers), runs=runs, kept=kept, block=block, block_hash=block_hash, signatures=()
    )
    return Draft(epoch, blobs)


def twin_draft(material: EpochMaterial, committee: Committee, boxes: Sequence[Sequence[bytes]]) -> Draft:
    """Returns the draft of twins, which are the committee's members. It takes ``boxes[member][pair]``."""
    dealers = tuple(sorted(committee.peers))
    common, blobs = _published(material, committee, boxes, "threshold", dealers)
    return Draft(TwinKeyEpoch(**asdict(common), dealers=dealers, signatures=()), blobs)


def _published(
    material: EpochMaterial,
    committee: Committee,
    boxes: Sequence[Sequence[bytes]],
    mode: Literal["threshold", "designated"],
    dealers: Sequence[PeerId],
) -> tuple[KeyEpoch, dict[Digest, bytes]]:
    """Returns the fields that every epoch has, and the blobs that they name."""
    assert material.classes, "members could not check their evaluators"
    assert list(dealers) == sorted(set(dealers))
    assert [len(of_member) for of_member in boxes] == [len(dealers)] * len(committee.peers)
    sealed = tuple(encode(ShareBoxes(boxes=tuple(of_member))) for of_member in boxes)
    common, blobs = publication(CeremonyResult(material, sealed), committee.peers, mode=mode)
    del blobs[digest(common)]
    return common, blobs


def approve(identity: Identity, cluster: ClusterId, draft: Draft) -> bytes:
    """Returns this dealer's signature (64 bytes)."""
    return sign(identity, cluster, draft.epoch).signature


def check_approval(cluster: ClusterId, draft: Draft, dealer: PeerId, signature: bytes) -> None:
    """Raises SignatureInvalid unless ``signature`` is what :func:`approve` returns at ``dealer``."""
    verify_signature(signature, cluster, draft.epoch, by=dealer)


def approved(draft: Draft, signatures: Sequence[bytes]) -> tuple[SignedEpoch, dict[Digest, bytes]]:
    """Returns the epoch and all blobs to save. ``signatures`` passed :func:`check_approval`, in the dealers' order."""
    assert len(signatures) == len(draft.epoch.dealers)
    epoch = replace(draft.epoch, signatures=tuple(signatures))
    return epoch, {**draft.blobs, digest(epoch): encode(epoch)}
