"""Names the directory of a PersistentVolumeClaim, and seals its size to the node that has it.

A directory keeps its path for life: nothing is moved under a running program, and a Kubernetes cluster could not move it. So a
claim names the directory, which may have been made for a StatefulSet or for an earlier claim of the same name.

The node that has the data knows a claim by its name on the chain. If the name is hidden, that is an alias, which reveals no
StatefulSet. So such a claim has a folder of its own.
"""

import re
from contextlib import suppress
from typing import Annotated

from msgspec import Meta

from veil.base.identity import Identity, seal
from veil.base.types import ObjectId, PeerId
from veil.errors import Untrusted
from veil.model.wire.codec import Message
from veil.model.wire.objects import REPLICAS_MAX, Envelope, object_id
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes16, UInt
from veil.model.wire.steering import ClaimOrigin

_Name = Annotated[str, Meta(max_length=253, pattern=r"^[A-Za-z0-9._-]*\Z")]
CopyId = Annotated[str, Meta(max_length=64, pattern=r"^[A-Za-z0-9-]*\Z")]

_AFTER_VOLUME = re.compile(r"-(?P<owner>.+)-(?P<replica>0|[1-9][0-9]{0,3})", re.ASCII)


class ClaimAddress(Message, frozen=True, tag="veil/claim-address.1"):
    """Names a claim's directory by what it was made for: a PersistentVolumeClaim, or one volume of a StatefulSet's replica."""

    namespace: _Name
    owner: _Name
    """Names that claim or StatefulSet."""
    uid: Bytes16
    volume: _Name = ""
    """Names the StatefulSet's volume; empty for a PersistentVolumeClaim."""
    replica: Index = 0

    @property
    def claim(self) -> str:
        """Returns the name of the claim that can have this directory."""
        return claim_name(self.volume, self.owner, self.replica) if self.volume else self.owner

    @property
    def origin(self) -> ClaimOrigin:
        """Returns how that claim's envelope names the directory."""
        return self.uid, len(self.volume)

    @property
    def owner_id(self) -> ObjectId:
        return object_id(self.namespace, self.owner)

    def path(self, line: str) -> str:
        """Returns the path below a node's directory of claims. ``line`` is as in :func:`home_name`."""
        directory = f"{self.volume}-{self.replica}" if self.volume else "data"
        return f"{home_name(self.owner_id, self.uid.hex(), line)}/{directory}"


class ListedCopy(Message, frozen=True, tag="veil/listed-copy.1"):
    """Names one backup of a claim. The claim's record stores it, and the claim's status shows it."""

    id: CopyId
    at_s: Annotated[int, Meta(ge=0, lt=2**36)]
    size_bytes: UInt = 0


def claim_name(volume: str, workload: str, replica: int) -> str:
    """Returns the name of a replica's PersistentVolumeClaim."""
    return f"{volume}-{workload}-{replica}"


def home_name(owner: ObjectId, uid: str, line: str) -> str:
    """Returns the name of the folder with all directories that were made for one claim or StatefulSet.

    An envelope's writer can choose any ``uid``. So the node adds ``line``, a suffix that tells a namespace from an earlier one of
    the same name (:mod:`veil.model.store.name_reuse`). A later owner of that name then cannot name an earlier owner's folder.
    """
    return f"{owner.hex()}.{uid}{line}"


def address_at(namespace: str, claim: str, origin: ClaimOrigin) -> ClaimAddress:
    """Returns the directory that ``origin`` names for a claim.

    If the claim's name is not VOLUME-STATEFULSET-REPLICA with the origin's length of VOLUME, it is a plain claim's directory.
    """
    uid, volume_chars = origin
    match = _AFTER_VOLUME.fullmatch(claim[volume_chars:]) if volume_chars else None
    if match is None or int(match["replica"]) >= REPLICAS_MAX:
        return ClaimAddress(namespace=namespace, owner=claim, uid=uid)
    volume = claim[:volume_chars]
    replica = int(match["replica"])
    return ClaimAddress(namespace=namespace, owner=match["owner"], uid=uid, volume=volume, replica=replica)


def address_in(claim: Envelope, name: str = "") -> ClaimAddress:
    """Returns the directory of the claim with this envelope, by ``name`` or else by what the chain calls it."""
    return address_at(claim.namespace, name or claim.name, claim.steering.origin or (claim.uid, 0))


def sealed_size(node: PeerId, size_bytes: int) -> bytes:
    """Returns a claim's size, sealed so that only its node can read it."""
    return seal(node, min(size_bytes, 2**63 - 1).to_bytes(8, "big"))


def opened_size(identity: Identity, sealed: bytes) -> int:
    """Returns the size in bytes that :func:`sealed_size` has sealed; 0 if it is missing, or sealed to another node."""
    with suppress(Untrusted):
        return int.from_bytes(identity.open(sealed), "big") if sealed else 0
    return 0
