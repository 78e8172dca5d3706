"""Seals the secret parts of a workload for an epoch's committee and the home nodes, and encrypts its demand.

A workload can also be sealed *unshared*, for its home nodes alone. Its demand is then blank, or it has none.

The figures are in clear only while these functions run. The results are ciphertexts, and digests of ciphertexts.
"""

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from msgspec import structs

from veil.base.identity import seal
from veil.base.types import Digest, Epoch, ObjectId, PeerId, Secret
from veil.errors import FheUnavailable, LimitExceeded
from veil.model.manifest.references import Objects
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.forms import write_resources
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import BODY_MAX_BYTES, Body, Demand, Resources, SealedPart
from veil.model.wire.sealed import PAD_BYTES, make_part, new_content_key, share_label
from veil.secrecy.fhe.ports import Encryptor
from veil.secrecy.fhe.sharing import split_secret
from veil.secrecy.objects.names.containers import by_position
from veil.secrecy.objects.padded import DemandPads, make_padded
from veil.secrecy.objects.split import ObjectParts

log = logging.getLogger(__name__)

SEALED_BODY_MAX_BYTES = BODY_MAX_BYTES - 2 * PAD_BYTES
"""How large a plaintext may be, so that it fits into a sealed part with its padding."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochKeys:
    """Holds what sealing needs of a key epoch. ``committee`` is in the order of the Shamir indices."""

    epoch: Epoch
    committee: tuple[PeerId, ...]
    threshold: int
    encryptor: Encryptor
    pads: DemandPads | None = None
    """This node's own pads, for making demands in an epoch that requires pads."""
    names_shares: bool = False
    """True if each share begins with its part's name, which members of releases before 0.5.0 cannot read."""


@dataclass(frozen=True, slots=True)
class Homes:
    """Says to which home nodes a part is sealed, and in which life of their namespace (:mod:`veil.model.wire.sealed`)."""

    peers: Sequence[PeerId]
    life: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class SealedWorkload:
    """Holds contents ready to leave this node, and their digests."""

    epoch: Epoch
    resources: bytes
    demand: bytes | None
    """The encrypted demand; None if this node has no pad yet. :mod:`veil.secrecy.objects.demands` then writes it later."""
    template: bytes | None
    is_unshared: bool = False

    @property
    def contents(self) -> list[bytes]:
        return [content for content in (self.resources, self.demand, self.template) if content is not None]

    @property
    def resources_digest(self) -> Digest:
        return sha256(self.resources)

    @property
    def template_digest(self) -> Digest:
        return sha256(self.template) if self.template is not None else Digest(b"")


async def seal_parts(
    parts: ObjectParts,
    keys: EpochKeys | None,
    homes: Homes,
    objects: Objects | None = None,
    *,
    unshared: bool = False,
    extensible: bool = False,
    with_demand: bool = True,
) -> SealedWorkload:
    """Seals and encrypts a Workload's parts; ``objects`` are the contents that its template names.

    ``extensible`` chooses the form (:mod:`veil.model.wire.forms`). The demand has the figures as a winner reads them from that
    form. Without ``keys`` the parts are ``unshared``, and there is no demand.

    Raises LimitExceeded for what is too large or a demand that cannot be encoded, FheUnavailable.
    """
    key = new_content_key()
    sharing = None if unshared else keys
    figures = write_resources(_for_candidates(parts), extensible=extensible)
    resources = encode(seal_piece(figures, "resources", parts.object_id, sharing, homes, key))
    template = None
    if parts.template is not None:
        extras = {"objects": objects, "images": parts.images, "aliases": parts.aliases}
        plaintext = encode(Body(spec={"template": parts.template} | {name: value for name, value in extras.items() if value}))
        if len(plaintext) > SEALED_BODY_MAX_BYTES:
            raise LimitExceeded(
                f"the template takes {len(plaintext)} bytes with the ConfigMaps and Secrets that it names, "
                f"SEALED_BODY_MAX_BYTES is {SEALED_BODY_MAX_BYTES}",
                hint="put large files into an image",
            )
        template = encode(seal_piece(plaintext, "template", parts.object_id, sharing, homes, new_content_key()))
    demand = None
    try:
        if with_demand and sharing is not None:  # it can use up a pad
            demand = await encrypt_demand(decode(figures, Resources), parts.object_id, sharing, sha256(resources), key)
        elif with_demand and keys is not None:
            demand = await blank_demand(parts.object_id, keys, sha256(resources))
    except FheUnavailable as error:
        if sharing is not None and not sharing.encryptor.pads_demands:
            raise
        log.info("the demand of %s will be written later: %s", parts.object_id.hex()[:16], error.message)
    epoch = keys.epoch if keys is not None else Epoch(0)
    return SealedWorkload(epoch=epoch, resources=resources, demand=demand, template=template, is_unshared=sharing is None)


def _for_candidates(parts: ObjectParts) -> Resources:
    """Returns the resources as a candidate reads them when it is offered a replica: with only the hidden names that it needs."""
    assert parts.resources is not None
    resources = parts.resources
    if not parts.alias:
        return resources
    if parts.datasets:
        resources = structs.replace(resources, needs=structs.replace(resources.needs, workload=parts.name))
    if parts.template is None:
        return structs.replace(resources, aliases=parts.aliases)
    return by_position(resources, parts.template)


def seal_piece(
    plaintext: bytes,
    piece: Literal["resources", "template"],
    object_id: ObjectId,
    keys: EpochKeys | None,
    homes: Homes,
    key: Secret,
) -> SealedPart:
    """Seals ``plaintext`` under its own content ``key``: a share for each member of ``keys``, all of it for each home node."""
    return make_part(
        plaintext,
        key,
        piece=piece,
        object_id=object_id,
        epoch=keys.epoch if keys else 0,
        threshold=keys.threshold if keys else 1,
        shares=_seal_shares(key, object_id, piece, homes.life, keys) if keys else (),
        homes=homes.peers,
        life=homes.life,
    )


def share_key(part: SealedPart, key: Secret, keys: EpochKeys, life: bytes = b"") -> SealedPart:
    """Returns ``part`` for another epoch's committee.

    The ciphertext stays, and its content ``key`` is shared to those members.
    """
    shares = _seal_shares(key, part.object_id, part.piece, life, keys)
    return structs.replace(part, epoch=keys.epoch, threshold=keys.threshold, shares=tuple(shares))


def _seal_shares(key: Secret, object_id: bytes, piece: str, life: bytes, keys: EpochKeys) -> list[bytes]:
    shares = split_secret(key.reveal(), len(keys.committee), keys.threshold)
    label = share_label(object_id, piece, life, always=keys.names_shares)
    return [seal(member, label + share) for member, share in zip(keys.committee, shares, strict=True)]


@dataclass(frozen=True, slots=True, kw_only=True)
class SealedForHomes:
    """Holds the parts that only home nodes read: a spec, and a GitSource's record. They depend on no key epoch."""

    spec: bytes
    record: bytes | None

    @property
    def contents(self) -> list[bytes]:
        return [self.spec, *([self.record] if self.record is not None else [])]


def seal_for_homes(parts: ObjectParts, homes: Homes) -> SealedForHomes:
    """Seals the spec of one of HOMES_KINDS, and a GitSource's record. Raises LimitExceeded for a record with too many objects."""
    assert parts.template is not None
    spec = seal_to_homes(Body(spec={"template": parts.template}), "template", parts.object_id, homes)
    record = seal_to_homes(Body(spec=parts.record), "resources", parts.object_id, homes) if parts.record else None
    return SealedForHomes(spec=spec, record=record)


def seal_to_homes(body: Body, piece: Literal["resources", "template"], object_id: ObjectId, homes: Homes) -> bytes:
    """Returns a part that only ``homes`` open. Raises LimitExceeded."""
    plaintext = encode(body)
    if len(plaintext) > SEALED_BODY_MAX_BYTES:
        raise LimitExceeded(
            f"{len(plaintext)} bytes have to be sealed, SEALED_BODY_MAX_BYTES is {SEALED_BODY_MAX_BYTES}",
            hint="split it: several GitSources, each with a path of its own, or several ConfigMaps or Secrets",
        )
    return encode(seal_piece(plaintext, piece, object_id, None, homes, new_content_key()))


async def blank_demand(object_id: ObjectId, keys: EpochKeys, part: Digest) -> bytes:
    """Returns the demand of a container that asks for nothing, under a key that is thrown away.

    With it a round chooses among the owner's nodes by the workload's policy, and members who decrypt it together learn nothing.
    """
    return await encrypt_demand(Resources(containers={"": ContainerResources()}), object_id, keys, part, new_content_key())


async def encrypt_demand(resources: Resources, object_id: ObjectId, keys: EpochKeys, part: Digest, key: Secret) -> bytes:
    """Returns the encoded Demand of one replica; ``part`` is the digest of the sealed part that the workload names.

    ``key`` is the content key of the figures as they are sealed for this epoch's committee: a winner that is given it can
    check that the demand matches these figures.
    """
    if keys.encryptor.pads_demands:
        if keys.pads is None:
            raise FheUnavailable(
                "this node has no pads yet, and needs one to encrypt a demand in this key epoch", hint="try again shortly"
            )
        vector = await make_padded(resources, object_id, part, key, keys.encryptor, keys.pads)
        return encode(Demand(object_id=object_id, epoch=keys.epoch, resources=part, vector=vector))
    return await asyncio.to_thread(demand_of, resources, object_id, keys.encryptor, part, key)


def demand_of(resources: Resources, object_id: ObjectId, encryptor: Encryptor, part: Digest, key: Secret) -> bytes:
    """Returns the encoded Demand for an epoch without pads. It takes a core for some milliseconds."""
    vector = encryptor.demand(resources.total(), key.reveal())
    return encode(Demand(object_id=object_id, epoch=encryptor.epoch, resources=part, vector=vector))
