"""Prepares a workload's sealed parts and its demand for the committee of another key epoch. Their plaintext stays the same.

Two kinds of node can do that. A home node has the parts' content keys, so it only shares these keys with the new committee, and
the ciphertexts stay. A node that runs a replica has the plaintext of the resources and the template, so it seals them under new
keys, for the same home nodes.

In both cases the new demand is made with the content key that the resources have in that epoch
(:func:`veil.secrecy.objects.sealing.encrypt_demand`).
"""

from dataclasses import dataclass
from typing import Literal

from veil.base.identity import Identity
from veil.base.types import Digest, ObjectId, PeerId, Secret
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.objects import Envelope, Resources, SealedPart
from veil.model.wire.sealed import home_key, new_content_key, open_part
from veil.secrecy.objects.sealing import EpochKeys, Homes, encrypt_demand, seal_piece, share_key

Piece = Literal["resources", "template"]


@dataclass(frozen=True, slots=True, kw_only=True)
class SealedParts:
    """Holds the sealed parts that a workload's envelope names. Only a confidential workload has a ``template``."""

    object_id: ObjectId
    envelope: Envelope
    resources: SealedPart
    template: SealedPart | None
    life: bytes
    """Distinguishes the workload's namespace from an earlier one of the same name (:mod:`veil.model.store.name_reuse`)."""

    @property
    def homes(self) -> tuple[PeerId, ...]:
        return tuple(PeerId(home) for home, _ in self.resources.homes)


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochContents:
    """Holds a workload's contents for one epoch. A part is empty if the one that the envelope names serves that epoch."""

    demand: bytes
    resources: bytes = b""
    template: bytes = b""

    @property
    def contents(self) -> list[bytes]:
        return [content for content in (self.demand, self.resources, self.template) if content]

    def digest_of(self, piece: Piece) -> Digest:
        content = self.resources if piece == "resources" else self.template
        return sha256(content) if content else Digest(b"")


async def reshare_as_home(parts: SealedParts, keys: EpochKeys, identity: Identity) -> EpochContents:
    """Makes a workload's demand and key shares for another epoch, on a home node.

    Raises Forbidden if this node is not a home node of the workload, LimitExceeded for figures that do not fit the epoch.
    """
    key = home_key(parts.resources, identity, parts.life)
    figures = decode(open_part(parts.resources, key), Resources)
    demand = await encrypt_demand(figures, parts.object_id, keys, Digest(parts.envelope.resources), key)

    def reshare(part: SealedPart | None) -> bytes:
        if part is None or part.epoch == keys.epoch:
            return b""
        return encode(share_key(part, home_key(part, identity, parts.life), keys, parts.life))

    return EpochContents(demand=demand, resources=reshare(parts.resources), template=reshare(parts.template))


async def reseal_as_winner(parts: SealedParts, keys: EpochKeys, binding: Binding) -> EpochContents:
    """Makes a workload's demand and sealed parts for another epoch, on a node that runs a replica.

    ``binding`` is a replica of the workload's present template that runs here. Raises LimitExceeded.
    """
    figures = decode(binding.resources, Resources)
    key = new_content_key()
    demand = await encrypt_demand(figures, parts.object_id, keys, Digest(parts.envelope.resources), key)

    def seal(piece: Piece, plaintext: bytes, key: Secret) -> bytes:
        return encode(seal_piece(plaintext, piece, parts.object_id, keys, Homes(parts.homes, parts.life), key))

    needs_template = parts.template is not None and parts.template.epoch != keys.epoch
    return EpochContents(
        demand=demand,
        resources=seal("resources", binding.resources, key),
        template=seal("template", binding.template, new_content_key()) if needs_template else b"",
    )
