"""Defines the committee's proof that a node holds a replica: the signatures of its members under that node's leaf."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import Leaf
from veil.model.wire.scalars import Bytes16, Bytes32, Bytes64

SIGNATURES_MAX = 3 * 64
"""How many signatures one leaf may have: those of the largest committees of the last, the active and the next key epoch."""

LEAVES_MAX = 256
"""How many leaves one message endorses."""


class Endorsement(Message, frozen=True, tag="veil/endorsement.1"):
    """A committee member states that it gave the leaf's replica to the leaf's node. Only the signature travels.

    It names no key epoch, so it outlasts a renewal of the keys that keeps the member in the committee.
    """

    leaf: Bytes32
    """The leaf's hash."""
    uid: Bytes16
    life: bytes
    """The workload's uid and its namespace's life make the endorsement void for a later object of the same name."""


class Endorsements(Message, frozen=True, tag="veil/endorsements.1"):
    """Holds the signatures that a node has collected for one leaf."""

    signatures: Annotated[tuple[tuple[Bytes32, Bytes64], ...], Meta(max_length=SIGNATURES_MAX)] = ()
    """Pairs each member with its signature under the Endorsement."""


UNENDORSED = Endorsements()


class EndorsedLeaves(Message, frozen=True, tag="veil/endorsed-leaves.1"):
    """A committee member sends a holder its signature for each of these leaves."""

    leaves: Annotated[tuple[tuple[Leaf, Bytes64], ...], Meta(max_length=LEAVES_MAX)]
