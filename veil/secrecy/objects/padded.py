"""Makes and opens demands in the epochs that use pads, where a demand is a difference from a pad (docs/internals/pads.md).

Telemetry is sent in the same way. A home node takes one of its own pads, which committee members have checked and vouched for,
and publishes by how much its demand differs from it. So a member knows that the demand's author knows the ciphertext's content,
and that no decision can reveal anything about the key. A replica's winner gets the pad's seed with the figures, and checks that
the demand matches them.
"""

import hashlib
from collections.abc import Sequence
from typing import NamedTuple, Protocol

from veil.base.types import ClusterId, Digest, Epoch, ObjectId, PeerId, Secret
from veil.errors import FheUnavailable, LimitExceeded, SignatureInvalid
from veil.model.wire.codec import Message, decode, encode, sha256
from veil.model.wire.merkle import root_from_proof
from veil.model.wire.objects import Demand, Resources
from veil.model.wire.placement.pads import PaddedDemand, PadsVoucher
from veil.model.wire.signed import Signed, open_signed, verify_signature
from veil.secrecy.fhe.encoding import Table
from veil.secrecy.fhe.ports import Encryptor


class ProvenPad(NamedTuple):
    """Holds one of this node's pads, with the Merkle path and the vouchers that show that it was proven."""

    pad: bytes
    table: Table
    seed: bytes
    path: tuple[Digest, ...]
    vouchers: tuple[tuple[int, bytes], ...]


class DemandPads(Protocol):
    """Gives out this node's own pads."""

    async def take(self, epoch: Epoch) -> ProvenPad:
        """Returns a pad that was never given out. Raises FheUnavailable when none is ready in time."""
        ...

    def sign(self, message: Message) -> Signed: ...


class LatePads:
    """Stands in for an epoch's source of pads, which exists only once the first pads are made."""

    def __init__(self) -> None:
        self._source: DemandPads | None = None

    def set_source(self, source: DemandPads) -> None:
        self._source = source

    async def take(self, epoch: Epoch) -> ProvenPad:
        return await self._require_source().take(epoch)

    def sign(self, message: Message) -> Signed:
        return self._require_source().sign(message)

    def _require_source(self) -> DemandPads:
        if self._source is None:
            raise FheUnavailable("this node has no pads in this key epoch yet", hint="the node is making them: try again shortly")
        return self._source


async def make_padded(
    resources: Resources, object_id: ObjectId, part: Digest, key: Secret, encryptor: Encryptor, pads: DemandPads
) -> bytes:
    """Returns the vector of a Demand. Raises LimitExceeded, FheUnavailable."""
    proven_pad = await pads.take(encryptor.epoch)
    demand = PaddedDemand(
        object_id=object_id,
        resources=part,
        pad=proven_pad.pad,
        path=proven_pad.path,
        vouchers=proven_pad.vouchers,
        difference=encryptor.ask(proven_pad.table, resources.total()),
        seed=_xor_mask(proven_pad.seed, proven_pad.pad, key),
    )
    return encode(pads.sign(demand))


def open_padded(demand: Demand, cluster: ClusterId, committee: Sequence[PeerId], threshold: int, encryptor: Encryptor) -> bytes:
    """Returns the vector that members evaluate.

    Raises SignatureInvalid, WireInvalid or CiphertextInvalid, unless the demand belongs to this workload and a quorum of members
    vouches for its pad.
    """
    signed_demand = decode(demand.vector, Signed)
    padded_demand = open_signed(signed_demand, cluster, PaddedDemand)
    if (padded_demand.object_id, padded_demand.resources) != (demand.object_id, demand.resources):
        raise SignatureInvalid("the demand was made for another workload, or for other resources")
    voucher = PadsVoucher(maker=signed_demand.signer, root=root_from_proof(sha256(padded_demand.pad), padded_demand.path))
    members = [member for member, _ in padded_demand.vouchers]
    if len(members) < threshold or members != sorted(set(members)) or not 1 <= members[0] <= members[-1] <= len(committee):
        raise SignatureInvalid("too few committee members vouch for the pad of a demand")
    for member, signature in padded_demand.vouchers:
        verify_signature(signature, cluster, voucher, by=PeerId(committee[member - 1]))
    return encryptor.add(padded_demand.pad, padded_demand.difference)


def matches_resources(demand: Demand, resources: Resources, encryptor: Encryptor, key: Secret) -> bool:
    """True if the demand asks for exactly ``resources``, whose content ``key`` this node was given.

    It takes a millisecond or two.
    """
    padded_demand = decode(decode(demand.vector, Signed).body, PaddedDemand)
    pad, table = encryptor.remake_pad(_xor_mask(padded_demand.seed, padded_demand.pad, key))
    try:
        return pad == padded_demand.pad and encryptor.ask(table, resources.total()) == padded_demand.difference
    except LimitExceeded:
        return False


def _xor_mask(seed: bytes, pad: bytes, key: Secret) -> bytes:
    """Masks a seed, or unmasks a masked one. Each pad has its own mask."""
    mask = hashlib.sha256(b"veil/demand-pad/1" + key.reveal() + sha256(pad)).digest()
    return bytes(seed_byte ^ mask_byte for seed_byte, mask_byte in zip(seed, mask, strict=True))
