"""Describes a key epoch that several dealers made together, and checks that all of them signed it.

An epoch of one dealer is a plain :class:`veil.model.wire.nodes.KeyEpoch`, which every release reads. The other kinds have tags of
their own, so an older node refuses them as a whole, and asks for an update.
"""

from collections.abc import Collection
from typing import Annotated

from msgspec import Meta
from msgspec.structs import replace

from veil.base.identity import peer_id_text
from veil.base.types import ClusterId, Obj, PeerId
from veil.errors import SignatureInvalid, Untrusted, WireInvalid
from veil.model.wire.codec import Message, decode_one_of
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.scalars import Bytes32, UInt
from veil.model.wire.signed import verify_signature

DEALERS_MIN = 2
DEALERS_MAX = 5
"""Each dealer adds its noise to the bootstrapping keys, and the parameter sets have room for this many."""

TWIN_DEALERS = 3
TWINS_TO_DECRYPT = 2
"""This many twin dealers have the seeds of all three pairs."""
TWIN_RUNS = 1
"""*Twins* are three dealers that deal in pairs.

Only they make a single run, so this number of runs stands for twins, in terms and in outputs.
"""

ONE_DEALER = "one machine had the whole secret key during the ceremony, so all members trust that nobody kept a copy there"
"""This sentence says what members trust under an epoch of one dealer, wherever that is shown."""

_HINT = "hold a new ceremony, and publish its directory unchanged"


class JointKeyEpoch(KeyEpoch, frozen=True, tag="veil/joint-key-epoch.1"):
    """Holds an epoch whose secret key was never whole on any machine. Each of its ``shares`` names a :class:`ShareBoxes`."""

    dealers: Annotated[tuple[Bytes32, ...], Meta(max_length=DEALERS_MAX)]
    """The dealers' peers, in ascending order."""
    runs: UInt
    """How often the dealers made keys. They opened and checked all runs but one."""
    kept: UInt
    """The run that made these keys, counted from 0."""
    block: UInt
    """The block whose hash picked that run, together with the dealers' coins."""
    block_hash: Bytes32
    signatures: Annotated[tuple[Annotated[bytes, Meta(min_length=64, max_length=64)], ...], Meta(max_length=DEALERS_MAX)]
    """Each dealer's signature over :attr:`unsigned`, in the order of ``dealers``."""

    @property
    def unsigned(self) -> JointKeyEpoch:
        """Returns what the dealers sign: every other field."""
        return replace(self, signatures=())


class TwinKeyEpoch(KeyEpoch, frozen=True, tag="veil/twin-key-epoch.1"):
    """Holds a joint epoch that three dealers made in pairs. A member's Nth box is of the pair without the Nth dealer."""

    dealers: Annotated[tuple[Bytes32, ...], Meta(max_length=TWIN_DEALERS)]
    """The dealers' peers, in ascending order. Every two of them were a pair."""
    signatures: Annotated[tuple[Annotated[bytes, Meta(min_length=64, max_length=64)], ...], Meta(max_length=TWIN_DEALERS)]
    """Each dealer's signature over :attr:`unsigned`, in the order of ``dealers``."""

    @property
    def unsigned(self) -> TwinKeyEpoch:
        """Returns what the dealers sign: every other field."""
        return replace(self, signatures=())


SignedEpoch = JointKeyEpoch | TwinKeyEpoch
"""Stands for either kind of epoch of several dealers."""


class ShareBoxes(Message, frozen=True, tag="veil/share-boxes.1"):
    """Holds one member's share of a joint epoch: a piece from each dealer, sealed to the member's one-time key."""

    boxes: Annotated[tuple[bytes, ...], Meta(max_length=DEALERS_MAX)]


def allows_twins(dealers: Collection[bytes], committee: Collection[bytes], threshold: int) -> bool:
    """True if the dealers are the three members of a committee of which two decrypt.

    Any two twins know the key. Here these two can decrypt anyway, so twins add no coalition, whatever the registry says.
    """
    is_committee = len(set(dealers)) == len(dealers) == TWIN_DEALERS and sorted(dealers) == sorted(committee)
    return is_committee and threshold == TWINS_TO_DECRYPT


def decode_epoch(data: bytes) -> KeyEpoch:
    """Returns an epoch of any form, whose dealers nobody has checked yet (:func:`check_dealers`). Raises WireInvalid."""
    return decode_one_of(data, KeyEpoch, JointKeyEpoch, TwinKeyEpoch)


def decode_signed_epoch(data: bytes) -> SignedEpoch:
    """Returns an epoch of several dealers, or its draft. Raises WireInvalid."""
    epoch = decode_epoch(data)
    if not isinstance(epoch, SignedEpoch):
        raise WireInvalid("an epoch that names no dealers")
    return epoch


def dealers_of(epoch: KeyEpoch) -> tuple[PeerId, ...]:
    """Returns the dealers of a joint epoch. An epoch of one dealer names nobody."""
    return tuple(map(PeerId, epoch.dealers)) if isinstance(epoch, SignedEpoch) else ()


def dealers_to_decrypt(epoch: KeyEpoch) -> int:
    """Returns how many of the dealers that the epoch names had all seeds of its key together."""
    return TWINS_TO_DECRYPT if isinstance(epoch, TwinKeyEpoch) else len(dealers_of(epoch))


def joint_trust(runs: int) -> str:
    """Returns the sentence that says what members trust under an epoch of several dealers."""
    if runs == TWIN_RUNS:
        return "any two of the three members can decrypt together; they dealt as twins, so none of them can have cheated alone"
    return (
        "a threshold of the members can decrypt together, and so can all dealers; a dealer may also have cheated unnoticed, for "
        f"which the chance is 1 in {runs}"
    )


def origin_fields(epoch: KeyEpoch) -> Obj:
    """Returns who made the epoch and what that means, for users and programs. It must have passed :func:`check_dealers`."""
    if not isinstance(epoch, SignedEpoch):
        return {"madeBy": "OneDealer", "trust": ONE_DEALER}
    # twins pick no run; programs find the same fields
    runs = TWIN_RUNS
    kept = 0
    block = 0
    block_hash = b""
    if isinstance(epoch, JointKeyEpoch):
        runs = epoch.runs
        kept = epoch.kept
        block = epoch.block
        block_hash = epoch.block_hash
    return {
        "madeBy": "SeveralDealers",
        "trust": "the designated node holds the whole secret key" if epoch.mode == "designated" else joint_trust(runs),
        "dealers": [peer_id_text(dealer) for dealer in dealers_of(epoch)],
        "runs": runs,
        "keptRun": kept,
        "block": block,
        "blockHash": f"0x{block_hash.hex()}",
    }


def check_dealers(cluster: ClusterId, epoch: KeyEpoch) -> None:
    """Raises Untrusted for an epoch that names dealers, unless a joint ceremony can have made it and all of them signed it."""
    if not isinstance(epoch, SignedEpoch):
        return
    if problem := _flaw(epoch):
        raise Untrusted(f"epoch {epoch.epoch} claims several dealers, but {problem}", hint=_HINT)
    for dealer, signature in zip(dealers_of(epoch), epoch.signatures, strict=True):
        try:
            verify_signature(signature, cluster, epoch.unsigned, by=dealer)
        except SignatureInvalid as error:
            raise SignatureInvalid(
                f"epoch {epoch.epoch} names the dealer {peer_id_text(dealer)}, which has not signed it for this cluster",
                hint=_HINT,
            ) from error


def _flaw(epoch: SignedEpoch) -> str:
    if len(epoch.dealers) < DEALERS_MIN or list(epoch.dealers) != sorted(set(epoch.dealers)):
        return f"does not name {DEALERS_MIN} to {DEALERS_MAX} different ones in ascending order"
    if len(epoch.signatures) != len(epoch.dealers):
        return f"has the signatures of {len(epoch.signatures)} of its {len(epoch.dealers)} dealers"
    if isinstance(epoch, TwinKeyEpoch):
        if not allows_twins(epoch.dealers, epoch.committee, epoch.threshold):
            return "they are twins, any two of which know the key, and not the members of a committee of 2 of 3"
    elif epoch.runs <= 1 or epoch.kept >= epoch.runs:
        return f"does not keep one run of several: it keeps run {epoch.kept} of {epoch.runs}"
    return "" if epoch.seals_marks else "does not seal its marks"
