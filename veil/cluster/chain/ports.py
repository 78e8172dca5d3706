"""Defines what Veil needs of the chain: a few writes, every event once and in order, and a rollback after a reorg."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Protocol

from veil.base.types import Address, ClusterId, Digest, Generation, NamespaceId, ObjectId, PeerId, Shard
from veil.cluster.chain.administration import Administration
from veil.cluster.chain.records import DisputeStatus, ObjectState
from veil.cluster.chain.standstill import Standstill
from veil.model.store.rows import OrganisationRow

ENVELOPE_MAX_BYTES = 512
"""How many bytes :meth:`Chain.apply_object` accepts; the registry checks the same figure."""

INFO_MAX_BYTES = 1024
"""How many bytes :meth:`Registry.publish_node_info` accepts."""

POLICY_MAX_BYTES = 4096
"""How many bytes :meth:`Registry.set_policy` accepts."""


class Finality(StrEnum):
    """Says how deep a block must be before a node acts on it. The policy says which action waits for which level."""

    LATEST = "latest"
    SAFE = "safe"
    FINALIZED = "finalized"


@dataclass(frozen=True, slots=True)
class RegistryHead:
    """Holds the registry's ``head()``: how many events there were, and the hash chain over them."""

    rv: int
    accumulator: bytes


EMPTY_HEAD = RegistryHead(0, bytes(24))
"""A follower without a cursor begins at this head, the one before the first event, with ``from_block=0``."""


@dataclass(frozen=True, slots=True)
class Block:
    """Names one block. ``head`` is the registry's head after it, if a caller that stored the block also stored that."""

    number: int
    hash: bytes
    timestamp_s: int
    head: RegistryHead | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectApplied:
    """An object was written.

    With ``deleting``, a delete waits for finalizers: ``envelope`` is empty, and the previous envelope stays valid.
    """

    rv: int
    kind: int
    object_id: ObjectId
    generation: Generation
    owner: Address
    envelope: bytes
    deleting: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectDeleted:
    rv: int
    kind: int
    object_id: ObjectId
    generation: Generation


class NodeStatus(StrEnum):
    PENDING = "Pending"
    ACTIVE = "Active"
    CORDONED = "Cordoned"
    LEAVING = "Leaving"
    GONE = "Gone"


NODE_STATUSES = (None, *NodeStatus)
"""The contract numbers the statuses in this order; 0 stands for a node that was never registered."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeRegistered:
    """A node was registered. ``proof`` is the peer key's Ed25519 signature over its PossessionProof; empty until proven."""

    rv: int
    peer: PeerId
    operator: Address
    proof: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class OrganisationChanged:
    """``operator`` counts for ``organisation`` from now on.

    It took over a node of that organisation, or had a node of its own approved.
    """

    rv: int
    operator: Address
    organisation: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class OrganisationRecorded:
    """An organisation's record was created, changed or ended. If it ended, ``joined`` is 0."""

    rv: int
    record: OrganisationRow


@dataclass(frozen=True, slots=True, kw_only=True)
class CouncilChanged:
    """The cluster was founded with this council, or got it in place of another."""

    rv: int
    council: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeInfoPublished:
    """A node published ``info``, an encoded Signed NodeInfo."""

    rv: int
    peer: PeerId
    info: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeStatusChanged:
    rv: int
    peer: PeerId
    status: NodeStatus


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeMarkedDown:
    rv: int
    peer: PeerId
    incarnation: int


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeMarkedUp:
    """A node's own operator withdrew its down mark (NodeMarkedDown), with a higher incarnation."""

    rv: int
    peer: PeerId
    incarnation: int


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacementsAppended:
    """The operator ``sender`` appended to a shard's placement log."""

    rv: int
    shard: Shard
    sequence: int
    root: Digest
    count: int
    data: Digest
    sender: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyChanged:
    rv: int
    policy: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class NamespaceOwnerChanged:
    """A namespace has a new owner.

    ``object_id`` is the Namespace's. If the owner is a ``role`` (32 bytes), ``owner`` is the address that stands for it.
    """

    rv: int
    object_id: ObjectId
    owner: Address
    role: bytes = b""


@dataclass(frozen=True, slots=True, kw_only=True)
class AccessChanged:
    """The present owner of ``namespace`` (16 bytes) gave ``account`` these ``rights`` (:class:`.chain.records.Right`)."""

    rv: int
    namespace: NamespaceId
    account: Address
    rights: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RightsEnded:
    """All rights that were granted in ``namespace`` so far have ended: the account ``by`` handed it over or deleted it."""

    rv: int
    namespace: NamespaceId
    by: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class RoleChanged:
    """``account`` was granted ``role`` (32 bytes) if ``held``, and lost it otherwise."""

    rv: int
    role: bytes
    account: Address
    held: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class HomePeersChanged:
    rv: int
    namespace: NamespaceId
    peers: tuple[PeerId, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class DecisionLimitChanged:
    """A namespace has a new decision limit; 0 means none of its own. The namespace of zeros sets the default for the others."""

    rv: int
    namespace: NamespaceId
    per_epoch: int


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeLabelsChanged:
    """A node has new labels, and the account ``by`` vouches for their digest."""

    rv: int
    peer: PeerId
    labels: Digest
    by: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageRootChanged:
    """The allowed images changed.

    ``images`` is the digest of the list that the mesh keeps; a ``root`` of zeros allows every image.
    """

    rv: int
    root: Digest
    images: Digest


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageCommitted:
    """An image's name was bound to a manifest; ``name`` is the Keccak-256 of the reference without a digest.

    A ``manifest`` of zeros removes the binding.
    """

    rv: int
    name: Digest
    manifest: Digest


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochPublished:
    """A key epoch was published; ``digest`` is that of the KeyEpoch blob."""

    rv: int
    epoch: int
    digest: Digest


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochActivated:
    """A key epoch became active, and every epoch before it is retired."""

    rv: int
    epoch: int


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochRetired:
    rv: int
    epoch: int


@dataclass(frozen=True, slots=True, kw_only=True)
class DisputeOpened:
    """A dispute was opened, or opened again after it lapsed.

    The projection does not keep it: :mod:`veil.cluster.chain.governance.disputes` reads these events.
    """

    rv: int
    dispute: Digest
    accused: PeerId
    by: Address
    evidence: Digest = Digest(b"")


@dataclass(frozen=True, slots=True, kw_only=True)
class EvidenceAdded:
    """The account ``by`` added the digest of more evidence to an open dispute."""

    rv: int
    dispute: Digest
    accused: PeerId
    by: Address
    evidence: Digest


@dataclass(frozen=True, slots=True, kw_only=True)
class DisputeClosed:
    """A dispute ended as UPHELD, REJECTED or LAPSED."""

    rv: int
    dispute: Digest
    accused: PeerId
    status: DisputeStatus


@dataclass(frozen=True, slots=True, kw_only=True)
class OtherEvent:
    """Stands for an event that no reader needs (stake, offers, pauses). It still counts in the hash chain."""

    rv: int
    name: str


ChainEvent = (
    ObjectApplied
    | ObjectDeleted
    | NodeRegistered
    | OrganisationChanged
    | OrganisationRecorded
    | CouncilChanged
    | NodeInfoPublished
    | NodeStatusChanged
    | NodeMarkedDown
    | NodeMarkedUp
    | PlacementsAppended
    | PolicyChanged
    | NamespaceOwnerChanged
    | AccessChanged
    | RightsEnded
    | RoleChanged
    | HomePeersChanged
    | DecisionLimitChanged
    | NodeLabelsChanged
    | ImageRootChanged
    | ImageCommitted
    | EpochPublished
    | EpochActivated
    | EpochRetired
    | DisputeOpened
    | EvidenceAdded
    | DisputeClosed
    | OtherEvent
)


@dataclass(frozen=True, slots=True)
class BlockEvents:
    """Holds one block's events, in order; ``head`` is the registry's head after them, verified."""

    block: Block
    events: tuple[ChainEvent, ...]
    head: RegistryHead


@dataclass(frozen=True, slots=True)
class Rollback:
    """Blocks above ``to_block`` are no longer canonical: undo what they did."""

    to_block: int


@dataclass(frozen=True, slots=True)
class Finalized:
    """Everything up to ``block`` has reached the level ``finality``."""

    finality: Finality
    block: int


class Receipt(Protocol):
    @property
    def tx_hash(self) -> bytes: ...

    @property
    def block(self) -> int: ...

    @property
    def gas_used(self) -> int: ...


class Objects(Protocol):
    """Writes objects to the registry, or to the state channel before it (:mod:`veil.cluster.channel`).

    Raises as :class:`Chain` does.
    """

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        """Creates (``expected`` 0) or updates an object, and returns its new generation."""
        ...

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None: ...


class ObjectChain(Objects, Protocol):
    """Writes to the registry itself, for a caller that records there what has changed elsewhere."""

    async def object_state(self, kind: int, object_id: ObjectId) -> ObjectState:
        """Returns the registry's present state of an object, whether or not the object exists."""
        ...

    async def apply_in_order(
        self, kind: int, object_id: ObjectId, state: ObjectState, envelopes: Sequence[bytes], *, finalizers: int
    ) -> Generation:
        """Writes ``envelopes`` as the object's next generations after ``state``. Readers see the last of them.

        Raises Conflict if the object is not in ``state``.
        """
        ...

    async def remove_finalizer(self, kind: int, object_id: ObjectId, mask: int) -> None: ...


class Chain(Objects, Protocol):
    """Gives placement and the agent what they need of the registry.

    Raises ChainUnavailable; Conflict (generation, sequence); Forbidden; NotFound; LimitExceeded; HeadMismatch.
    """

    cluster: ClusterId
    operator: Address
    """This account signs the client's transactions."""

    async def start(self) -> None: ...

    async def close(self) -> None: ...

    @property
    def looked_s(self) -> float:
        """Returns when :meth:`follow` last reached the chain, with or without a new block, in seconds of the monotonic clock."""
        ...

    @property
    def standstill(self) -> Standstill | None:
        """Returns the standstill that this client knows of. While there is one, every write raises ChainStands."""
        ...

    def expect(self, reason: str) -> None:
        """Announces a write: :meth:`follow` then looks for new blocks often for some seconds, and seldom otherwise.

        This costs nothing, so call it whenever you wait for a transaction that this client does not send itself. ``reason`` is
        for the log.
        """
        ...

    async def append_placements(self, shard: Shard, sequence: int, root: Digest, count: int, data: Digest) -> Receipt:
        """Appends to a shard's log.

        Raises Conflict if ``sequence`` is not the log's last + 1 (another member appended), or in another member's turn.
        """
        ...

    async def take_turn(self, shard: Shard) -> int:
        """Reserves a shard's next free turn, a time in which no other member appends to its log.

        This is for a member that has lost the next sequence again and again. Returns when the turn begins, in Unix time; it lasts
        TURN_S. Raises Conflict if the member's organisation already has a turn ahead.
        """
        ...

    async def set_node_status(self, peer: PeerId, status: NodeStatus) -> None:
        """Sets a node's status. Its own operator or an administrator may."""
        ...

    async def sign_mark_down(self, peer: PeerId, incarnation: int) -> bytes:
        """Returns this operator's signature (65 bytes) for :meth:`mark_down`. Accusers exchange these over the mesh."""
        ...

    def mark_down_signer(self, peer: PeerId, incarnation: int, signature: bytes) -> Address | None:
        """Returns the account that made this signature for :meth:`mark_down`, or None if it is no signature."""
        ...

    async def down_floor(self, peer: PeerId) -> int:
        """Returns the incarnation that the next :meth:`mark_down` of ``peer`` must exceed; 0 if it was never marked."""
        ...

    async def down_signers(self) -> int:
        """Returns k, the number of organisations that must sign for :meth:`mark_down` now."""
        ...

    async def mark_down(self, peer: PeerId, incarnation: int, signatures: Sequence[bytes]) -> None:
        """Marks a node down, with the signatures of operators of k organisations.

        A contract's signature is its address followed by its proof. Raises Conflict unless ``incarnation`` exceeds
        :meth:`down_floor`, and LimitExceeded if it is more than a day ahead of the chain's time. Raises Forbidden if the
        signatures are too few, by other accounts, or by one organisation twice.
        """
        ...

    async def mark_up(self, peer: PeerId, incarnation: int) -> None:
        """Withdraws a down mark. The node's own operator may, with an ``incarnation`` above the marked one."""
        ...

    async def placement_sequence(self, shard: Shard) -> int:
        """Returns the sequence of the shard's last append, 0 for none."""
        ...

    async def head(self) -> RegistryHead: ...

    def follow(
        self, *, from_block: int, from_head: RegistryHead, known: Sequence[Block] = ()
    ) -> AsyncIterator[BlockEvents | Rollback | Finalized]:
        """Yields every block with events after ``from_block``, the last block that the caller has stored (its cursor).

        The events are checked for gaps against ``head()``. Rollback and Finalized are yielded as they happen, and blocks without
        events only to move the cursor. ``known`` are the newest stored blocks, newest last, for finding the fork point after a
        restart. The iterator never ends by itself: it waits for an unreachable endpoint, and raises only HeadMismatch.
        """
        ...


class Registry(Chain, ObjectChain, Administration, Protocol):
    """Adds the calls of a cluster's operators; :mod:`.placement` and :mod:`veil.host.agent` need :class:`Chain` alone."""

    async def register_node(self, peer: PeerId, operator: Address) -> None:
        """Registers a Pending node without a proof."""
        ...

    async def prove_node(self, peer: PeerId, proof: bytes) -> None: ...

    async def register_node_with_proof(self, peer: PeerId, operator: Address, proof: bytes) -> None:
        """Registers a Pending node with its proof. Raises AlreadyExists if the peer is registered."""
        ...

    async def approve_node(self, peer: PeerId) -> None:
        """Makes a Pending node Active. Every reader checks the node's proof, so check it before you approve.

        Raises Conflict for a node that an administrator registered, until its operator has proven it or published its info.
        """
        ...

    async def remove_node(self, peer: PeerId) -> None: ...

    async def publish_node_info(self, peer: PeerId, info: bytes) -> None: ...

    async def set_policy(self, policy: bytes) -> None: ...

    async def get_policy(self) -> bytes: ...

    async def set_down_signers(self, count: int) -> None:
        """Sets the k of :meth:`Chain.mark_down`; 0 stands for min(3, floor(organisations / 2) + 1)."""
        ...

    async def anchor_deployment(self, assignment: Digest) -> bool: ...

    async def verify_placement(self, shard: Shard, sequence: int, leaf: Digest, proof: Sequence[Digest]) -> bool: ...
