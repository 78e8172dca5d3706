"""Makes and opens demands in epochs where they are differences under pads, as telemetry is (docs/internals/pads.md).

A home node takes one of its own pads, which committee members have checked and vouched for, and says in clear by how much its
demand differs. So a member knows that whatever is asked, it is asked by a node that knows what the ciphertext holds, and that no
decision can tell anything of the key. The winner of a replica gets the pad's seed with the figures, and sees that they were
asked for.
"""

import hashlib
from collections.abc import Sequence
from typing import NamedTuple, Protocol

from veil.errors import FheUnavailable, LimitExceeded, SignatureInvalid
from veil.fhe.encoding import Table
from veil.fhe.ports import Encryptor
from veil.types import ClusterId, Digest, Epoch, ObjectId, PeerId, Secret
from veil.wire.codec import Message, decode, encode, sha256
from veil.wire.merkle import led_to
from veil.wire.objects import Demand, Resources
from veil.wire.placement.pads import PaddedDemand, PadsVoucher
from veil.wire.signed import Signed, open_signed, verify_signature


class ProvenPad(NamedTuple):
    """Holds one of this node's pads, and what shows others that it was proven."""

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
    """Gives out the pads of one epoch, whose source is not there until the first are made."""

    def __init__(self) -> None:
        self._source: DemandPads | None = None

    def come_from(self, source: DemandPads) -> None:
        self._source = source

    async def take(self, epoch: Epoch) -> ProvenPad:
        return await self._there().take(epoch)

    def sign(self, message: Message) -> Signed:
        return self._there().sign(message)

    def _there(self) -> DemandPads:
        if self._source is None:
            raise FheUnavailable("this node has no pads in this key epoch yet", hint="the node is making them: try again shortly")
        return self._source


async def make_padded(
    resources: Resources, of: ObjectId, part: Digest, key: Secret, encryptor: Encryptor, pads: DemandPads
) -> bytes:
    """Returns the vector of a Demand. Raises LimitExceeded, FheUnavailable."""
    taken = await pads.take(encryptor.epoch)
    demand = PaddedDemand(
        object_id=of,
        resources=part,
        pad=taken.pad,
        path=taken.path,
        vouchers=taken.vouchers,
        difference=encryptor.ask(taken.table, resources.total()),
        seed=_masked(taken.seed, taken.pad, key),
    )
    return encode(pads.sign(demand))


def open_padded(demand: Demand, cluster: ClusterId, committee: Sequence[PeerId], threshold: int, encryptor: Encryptor) -> bytes:
    """Returns the vector that members evaluate.

    Raises SignatureInvalid, WireInvalid, CiphertextInvalid unless it is this workload's, and under a pad of its maker that as
    many members as decrypt have found proven.
    """
    signed = decode(demand.vector, Signed)
    asked = open_signed(signed, cluster, PaddedDemand)
    if (asked.object_id, asked.resources) != (demand.object_id, demand.resources):
        raise SignatureInvalid("the demand was made for another workload, or for other resources")
    voucher = PadsVoucher(maker=signed.signer, root=led_to(sha256(asked.pad), asked.path))
    members = [member for member, _ in asked.vouchers]
    if len(members) < threshold or members != sorted(set(members)) or not 1 <= members[0] <= members[-1] <= len(committee):
        raise SignatureInvalid("too few committee members vouch for the pad of a demand")
    for member, signature in asked.vouchers:
        verify_signature(signature, cluster, voucher, by=PeerId(committee[member - 1]))
    return encryptor.add(asked.pad, asked.difference)


def is_of(demand: Demand, resources: Resources, encryptor: Encryptor, key: Secret) -> bool:
    """True if the demand asks for exactly ``resources``, whose content ``key`` this node was given.

    It takes a millisecond or two.
    """
    asked = decode(decode(demand.vector, Signed).body, PaddedDemand)
    pad, table = encryptor.remake_pad(_masked(asked.seed, asked.pad, key))
    try:
        return pad == asked.pad and encryptor.ask(table, resources.total()) == asked.difference
    except LimitExceeded:
        return False


def _masked(seed: bytes, pad: bytes, key: Secret) -> bytes:
    """Hides a seed, and shows it again: the mask is used for no other pad."""
    mask = hashlib.sha256(b"veil/demand-pad/1" + key.reveal() + sha256(pad)).digest()
    return bytes(one ^ other for one, other in zip(seed, mask, strict=True))
