"""Defines how a node tells the committee which replicas it holds, so that members give their keys to no other node.

A *claim* here is a node's proof that a replica was placed on it. An *endorsement* is a committee member's signature that confirms
the node as the holder. Both sides refer to a claim by its :func:`name_of` (:mod:`veil.secrecy.placement.committee.holders`).
"""

from collections.abc import Iterable
from typing import Annotated

from msgspec import Meta

from veil.base.types import Digest
from veil.model.wire.codec import Message, sha256
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, AnyBound, Index, Leaf, Replicas
from veil.model.wire.scalars import Bytes16, Bytes32

HELD_MAX = 4096
"""How many replicas of one node a member keeps track of: about 3 MB."""


def name_of(proof: bytes, endorsements: Endorsements) -> Digest:
    """Returns the name of an announced claim: the SHA-256 of its encoded proof and its signatures."""
    return sha256(proof + b"".join(signature for _, signature in endorsements.signatures))


def digest_of(names: Iterable[bytes]) -> Digest:
    """Returns the digest by which a holder and a member compare their lists."""
    return sha256(b"".join(sorted(names)))


class Holding(Message, frozen=True, tag="veil/holding.1"):
    """A node tells a committee member what it holds, as the difference to what it told that member before."""

    whole: bool
    """True if ``added`` replaces all that was told before."""
    added: Annotated[tuple[AnyBound, ...], Meta(max_length=HELD_MAX)]
    """The node's new claims."""
    dropped: Annotated[tuple[Bytes32, ...], Meta(max_length=HELD_MAX)]
    """The names of the claims that it has given up."""
    digest: Bytes32
    """The SHA-256 of the sorted names of all that the node holds now."""
    freed: Annotated[tuple[Leaf, ...], Meta(max_length=HELD_MAX)] = ()
    """The node's former replicas that run at most once, and may be placed again anyway."""
    succeeded: Annotated[tuple[Leaf, ...], Meta(max_length=HELD_MAX)] = ()
    """The node's replicas that run at most once, and have just succeeded."""


class EndorsedHolding(Holding, frozen=True, tag="veil/holding.2"):
    """Adds the endorsements that the node has collected, and so asks for the member's own where that is missing."""

    endorsements: Annotated[tuple[Endorsements, ...], Meta(max_length=HELD_MAX)] = ()
    """Has one item for each of ``added``."""
    moving: Annotated[tuple[Bytes32, ...], Meta(max_length=HELD_MAX)] = ()
    """The names of all claims that the node wants to hand over. They need endorsements, and keep no other node waiting."""


class HoldingHeard(Message, frozen=True, tag="veil/holding-heard.1"):
    """Answers a Holding."""

    agrees: bool
    """True if the member's list has the Holding's ``digest``. Otherwise the node sends the whole list next time."""


class HeldElsewhere(Message, frozen=True, tag="veil/held-elsewhere.1"):
    """A committee member tells the coordinator which replicas of its round have a holder, or must not run again."""

    round: Bytes16
    replicas: Replicas
    ended: Annotated[tuple[tuple[Index, bool], ...], Meta(max_length=REPLICAS_PER_ROUND_MAX)] = ()
    """The replicas whose one run is over or lost, each with whether it has succeeded."""


class HolderQuestion(Message, frozen=True, tag="veil/holder-question.1"):
    """Asks a committee member whether ``leaf`` is the holder's. A node asks when it sees two endorsed claims to one replica."""

    leaf: Leaf
    nonce: Bytes16


class HolderConfirmed(Message, frozen=True, tag="veil/holder-confirmed.1"):
    """Answers a HolderQuestion with yes. A member that is not sure sends nothing."""

    question: HolderQuestion
