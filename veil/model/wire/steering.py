"""Defines a Workload's *steering*: the fields of its envelope that can change while its replicas keep running.

Among them are the *places*, which name the nodes that have the replicas' data.
"""

from typing import Annotated

from msgspec import Meta, field

from veil.model.wire.codec import ExtensibleMessage
from veil.model.wire.scalars import Bytes16, OptionalDigest, UInt

Places = tuple[str, ...]
"""Says where data is, by the replicas' numbers: the end of a node's peer ID in hexadecimal, APART, or empty for nowhere yet."""

PLACE_CHARS = 32
"""A place has 128 bits: no operator can choose a key whose peer ID ends as another node's does."""

SHORT_PLACE_CHARS = 8
"""How long a place is in the released envelope."""

APART = "apart"
"""Stands in place of a node when a workload's claims are on different nodes."""

NOT_FETCHED = "not fetched"
"""Stands in place of a node while this node lacks the annex that has the places."""

ClaimOrigin = tuple[Bytes16, UInt]
"""Names the object for which a claim's directory was made, by its uid and a length.

For a StatefulSet, the length says how many characters of the claim's name are the volume's name. A length of 0 means an earlier
claim of the same name. The rest follows from the claim's own name, so a claim cannot point to the data of another name.
"""

ORGANISATIONS_MAX = 8
"""How many organisations an envelope can name; each takes 21 of its bytes."""

Account = Annotated[bytes, Meta(min_length=20, max_length=20)]

DELETION_GRACE_MAX_S = 3600
"""How long a grace period a node gives a container at most."""

SEALED_SIZE_BYTES = 56
"""How long a claim's sealed size is: eight bytes in a sealed box."""


class Steering(ExtensibleMessage, frozen=True):
    """Holds the fields that control a workload's replicas without replacing them: a change here keeps the template generation.

    :mod:`veil.model.manifest.steering` says which field of a Workload each one is. A claim has those from ``places`` on, and
    every kind those from ``notes`` on.
    """

    paused: bool = False
    every_node: bool = False
    ordered: bool = False
    parallel: bool = False
    parallelism: UInt | None = None
    partition: UInt | None = None
    min_ready_s: UInt | None = None
    ttl_s: UInt | None = None
    ended: tuple[UInt, UInt, str, UInt] | None = None
    """The template generation, the replicas, the reason and the time of :class:`veil.model.manifest.ending.WorkOutcome`."""
    once: bool = False
    """True if a replica that may have begun gets no second node (:mod:`veil.secrecy.placement.committee.single_runs`)."""
    to_end: bool = False
    """True if the replicas end by themselves, and a coordinator can tell that neither by the template nor by ``parallelism``."""
    by_claims: bool = False
    """True if each replica waits for its PersistentVolumeClaims, and mounts the directories that they name."""
    organisations: Annotated[tuple[Account, ...], Meta(max_length=ORGANISATIONS_MAX)] = field(default=(), name="!orgs")
    """The workload's list of organisations once it was widened. The envelope keeps the first list, and so its template."""
    unlisted: bool = field(default=False, name="!unlisted")
    """True if the list was widened by dropping it, so that the namespace's counts."""
    claims_end_with_workload: bool = field(default=False, name="ends_claims")
    claims_end_with_replica: bool = field(default=False, name="scales_claims")
    places: Places = ()
    """Where the data is; replicas that leave data have at least one place, unless ``places_in_annex``."""
    places_in_annex: bool = False
    restoring: tuple[UInt, ...] = field(default=(), name="!restoring")
    """The replicas whose data is being replaced by a backup; 0 for a PersistentVolumeClaim. No program may start on that data."""
    origin: ClaimOrigin | None = field(default=None, name="!origin")
    """Names the object whose directory a claim has; None for its own.

    A node before 0.8.0 would mount another one, and so ignores the claim.
    """
    ends_with: ClaimOrigin | None = None
    """The StatefulSet whose retention policy may delete the claim."""
    discarded: bool = False
    """True if such a policy deletes the claim: the next one of its name does not wait for its data."""
    size: Annotated[bytes, Meta(max_length=SEALED_SIZE_BYTES)] = b""
    """The claim's size, sealed to its node, so that it grows under a running program."""
    notes: OptionalDigest = b""
    """Digest of the SealedPart with annotations, finalizers and owner references (:mod:`veil.secrecy.objects.metadata.notes`)."""
    sealed_name: OptionalDigest = field(default=b"", name="name")
    """Digest of the SealedPart with the name and labels, where they are hidden (:mod:`veil.secrecy.objects.names`)."""
    sealed_key: OptionalDigest = field(default=b"", name="key")
    """Digest of the SealedPart that gives a Namespace's name key to its home nodes."""
    restricted: UInt = 0
    """The number of the last restriction that a Namespace has taken in (:mod:`veil.model.wire.peers.restrictions`)."""
    held: bool = False
    """True if the notes have a finalizer that a deletion waits for."""
    owned: bool = False
    """True if the notes name an owner."""
    deleted_at: Annotated[int, Meta(ge=0, le=2**33)] = 0
    """Since when a deletion waits, in Unix seconds."""
    cascade: str = ""
    """The finalizer by which that deletion waits for the object's dependents."""
    stopping: bool = False
    """True if a workload's replicas end while its deletion waits."""
    grace: Annotated[int, Meta(ge=0, le=DELETION_GRACE_MAX_S)] | None = None
    """How many seconds the containers of a deleted Pod with ``once`` get. Its node stops them, and keeps its binding."""

    @property
    def sealed_parts(self) -> tuple[bytes, ...]:
        """Returns the digests of the contents that it names; empty ones for none."""
        return self.notes, self.sealed_name, self.sealed_key

    @property
    def leaves_data(self) -> bool:
        """True if the replicas leave data on their nodes."""
        return bool(self.places) or self.places_in_annex

    @property
    def belongs_to_nodes(self) -> bool:
        """True if a replica cannot move to another node: the workload runs on every node, or leaves data there."""
        return self.every_node or self.leaves_data

    def place(self, replica: int) -> str:
        """Returns where the data of ``replica`` is; empty for nowhere yet."""
        if self.places_in_annex:
            return NOT_FETCHED
        return self.places[replica] if replica < len(self.places) else ""

    def is_elsewhere(self, replica: int, peer: bytes) -> bool:
        """True if the data of ``replica`` is known to be on another node than ``peer``."""
        place = self.place(replica)
        return place not in ("", APART, NOT_FETCHED) and not is_at(place, peer)


def place_of(peer: bytes) -> str:
    """Returns the place that names the node ``peer`` on the chain."""
    return peer.hex()[-PLACE_CHARS:]


def is_at(place: str, peer: bytes) -> bool:
    """True if ``place``, long or short, names the node ``peer``."""
    return same_place(place, place_of(peer))


def same_place(first: str, second: str) -> bool:
    """True if both are equal, or one is the short form of the other."""
    short, long = sorted((first, second), key=len)
    return short in (long, long[-SHORT_PLACE_CHARS:])
