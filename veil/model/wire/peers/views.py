"""Lets a node whose operator may view a namespace ask a home node for what is sealed, and for the key to its names."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import AnyBound, Index, InstanceStatus
from veil.model.wire.scalars import Bytes16, Bytes32, NamespaceField, OptionalDigest, UInt

NAME_KEY = "name-key/1"
"""This protocol answers a NameKeyQuestion with a NameKeyAnswer."""

KEYS_MAX = 2
"""How many keys one workload has: to its resources, and to its template where that is confidential."""

VIEW_REPLICAS_MAX = 4096
"""How many replicas of one workload are reported, of all its generations together."""


class ViewQuestion(Message, frozen=True, tag="veil/view-question.1"):
    """Asks for the workloads of a namespace, a page at a time."""

    namespace: NamespaceField
    after: OptionalDigest = b""
    """The id of the last workload of the page before; empty for the first page."""
    known: OptionalDigest = b""
    """Digest of the answer that the asker has to the same question; empty for none."""


class ViewedReplica(Message, frozen=True, tag="veil/viewed-replica.1"):
    """Holds what the home node last heard of one replica."""

    generation: UInt
    replica: Index
    status: InstanceStatus
    bound: AnyBound | None


class ViewedWorkload(Message, frozen=True, tag="veil/viewed-workload.1"):
    """Holds the keys to a workload's sealed parts, and its replicas."""

    object_id: Bytes32
    keys: Annotated[tuple[tuple[Bytes32, Bytes32], ...], Meta(max_length=KEYS_MAX)]
    """The keys, by the digest of their SealedPart; a node that has the part can tell whether a key opens it."""
    replicas: Annotated[tuple[ViewedReplica, ...], Meta(max_length=VIEW_REPLICAS_MAX)]


class ViewAnswer(Message, frozen=True, tag="veil/view-answer.1"):
    """Carries one page, in the order of ids; ``workloads`` is None if the asker has that page already."""

    workloads: tuple[ViewedWorkload, ...] | None
    more: bool


class NameKeyQuestion(Message, frozen=True, tag="veil/name-key-question.1"):
    """Asks for the key to a namespace's names. A node that has read another fingerprint refuses."""

    namespace: NamespaceField
    fingerprint: Bytes16


class NameKeyAnswer(Message, frozen=True, tag="veil/name-key-answer.1"):
    """Carries the key; empty if the node lacks it."""

    key: OptionalDigest
