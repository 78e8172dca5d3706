"""Defines the interfaces that placement needs from the rest of the node.

The chain's projection and the journal are read and written in place (they are this node's own and answer at once); whatever
leaves the process or takes time is an effect (:mod:`veil.secrecy.placement.effects`).
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Protocol

from veil.base.types import Address, Digest, Epoch, Figures, Generation, NamespaceId, ObjectId, PeerId, ReplicaKey, RoundId, Term
from veil.model.store.journal import Binding, SpentRound
from veil.model.store.rows import EpochRow, LogRow, NodeRows, ObjectRow
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import Envelope
from veil.model.wire.peers.restrictions import Restriction
from veil.model.wire.peers.status import StatusDetails
from veil.model.wire.placement.rounds import InstanceStatus, Leaf
from veil.model.wire.policy import ClusterPolicy
from veil.secrecy.fhe.ports import Combiner, Decryptor, Encryptor, Evaluator
from veil.secrecy.objects.padded import LatePads
from veil.secrecy.placement.holder import Holder


@dataclass(frozen=True, slots=True)
class WantedReplica:
    """Describes a replica that has an Instance object here. ``generation`` is its template's."""

    object_id: ObjectId
    generation: Generation
    replica: int
    namespace: str
    name: str

    @property
    def key(self) -> ReplicaKey:
        return ReplicaKey(self.object_id, self.generation, self.replica)


@dataclass(frozen=True, slots=True)
class Asker:
    """Says whose workload a round is for, as the registry says."""

    accounts: frozenset[Address] = frozenset()
    """The owners of the workload's namespace: one account, or the holders of the owning role and what stands for that role."""
    free: bool = False
    """True if the registry lets one of the accounts ask any node alone, and as often as it likes."""
    organisations: frozenset[Address] = frozenset()
    """The organisations of the accounts. A node that they handed to another account still counts for them."""
    in_lists: frozenset[Address] = frozenset()
    """The accounts by which a list of organisations names the owner."""


class ClusterView(Protocol):
    """Shows the chain as far as this node has read it (:class:`veil.model.store.projection.Projection`), and its key epoch."""

    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None: ...

    def restriction(self, namespace: NamespaceId) -> Restriction | None: ...

    def nodes(self) -> NodeRows: ...

    def newest_appends(self, shard: int, count: int) -> list[LogRow]: ...

    def log_at(self, shard: int, sequence: int) -> LogRow | None: ...

    def finality(self, level: str) -> int: ...

    def term(self) -> Term:
        """Returns the term of the newest block here."""
        ...

    def terms_since(self, term: Term) -> int:
        """Returns how many terms have begun after ``term``."""
        ...

    def term_members(self, term: int) -> tuple[PeerId, ...]: ...

    def term_seed(self, term: int) -> bytes: ...

    def subscribe(self, callback: Callable[[], None]) -> Callable[[], None]: ...

    def follow_changes(self) -> Callable[[], Collection[ObjectId] | None]:
        """Returns a function that gives the Workloads whose rows have changed since its last call; None if anything else has.

        It leaves out only new blocks within a term, finality, new appends, annexes, :meth:`key_epoch`, and objects that are
        neither Workloads nor Namespaces. A claim that counts depends on none of these.
        """
        ...

    def active_epoch(self) -> EpochRow | None:
        """Returns the key epoch that the chain has for rounds, even if its material is not here."""
        ...

    def key_epoch(self) -> KeyEpoch | None:
        """Returns the epoch that this node works with; None while the chain has none or its material is not here."""
        ...

    def policy(self) -> ClusterPolicy:
        """Returns the cluster's policy; the defaults while this node cannot read it."""
        ...

    def reads_policy(self) -> bool:
        """True unless the policy is for later versions, or unreadable: then this node takes no part in rounds."""
        ...

    def with_annex(self, envelope: Envelope) -> Envelope:
        """Returns ``envelope`` with the lists of its annex; unchanged while this node lacks that."""
        ...

    def decision_limit(self, object_id: ObjectId) -> int:
        """Returns how many decisions of one key epoch the registry allows the object's whole namespace; 0 for no limit."""
        ...

    def asker(self, object_id: ObjectId) -> Asker:
        """Returns the owners of the workload; none when the chain has no such namespace."""
        ...

    def life(self, object_id: ObjectId) -> bytes:
        """Returns the name of the present life of the object's namespace (:mod:`veil.model.store.name_reuse`).

        A *life* lasts from a namespace's creation to its deletion.
        """
        ...

    def shows_replicas(self, peer: PeerId, object_id: ObjectId) -> bool:
        """True if ``peer`` is a home node of the object's namespace, or its operator may view that."""
        ...

    def homes(self, object_id: ObjectId) -> tuple[PeerId, ...]:
        """Returns the home nodes of the object's namespace, as far as they are known."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochParts:
    """Holds a key epoch and the objects that compute with its keys. Only committee members have an evaluator and a decryptor."""

    key_epoch: KeyEpoch
    encryptor: Encryptor
    combiner: Combiner
    evaluator: Evaluator | None = None
    decryptor: Decryptor | None = None
    pads: LatePads = field(default_factory=LatePads)
    """This node's own pads, for the demands that it makes."""


class SpentRounds(Protocol):
    """Records in the journal the *spent* rounds: those for which this member releases a partial decryption."""

    def spend(self, spent: SpentRound) -> bool:
        """Records a round as spent, durably once it returns.

        Returns False if the round was spent on anything else. A quorum with one member more counts as the same, but only once.
        """
        ...

    def is_spent(self, round: RoundId) -> bool: ...

    def decisions(self, epoch: Epoch, candidate: PeerId) -> int:
        """Returns how many rounds of ``epoch`` were spent with ``candidate`` in them."""
        ...

    def of_namespace(self, epoch: Epoch, namespace: NamespaceId) -> int:
        """Returns how many rounds of ``epoch`` were spent for workloads of ``namespace`` (16 bytes)."""
        ...

    def decided_since(self, object_id: ObjectId, at_s: int) -> int:
        """Returns how many rounds of a workload were spent at ``at_s`` (Unix seconds) or later."""
        ...

    def used_by(self, telemetry: Digest) -> tuple[PeerId, RoundId] | None:
        """Returns the node and the spent round whose telemetry had that digest."""
        ...

    def count(self, epoch: Epoch) -> int: ...


class AskedTable(Protocol):
    """Records in the journal how many replicas of each ``payer`` were the subject of recent decisions.

    A ``payer`` (16 bytes) names an hourly allowance (:mod:`veil.secrecy.placement.committee.allowance`).
    """

    def allows(self, payer: bytes, replicas: Sequence[ReplicaKey], per_hour: int, now_s: int, marks: int | None = None) -> bool:
        """True if these replicas of one workload may be decided about, with so many ``marks`` where they are sealed."""
        ...

    def take(self, payer: bytes, replicas: Sequence[ReplicaKey], per_hour: int, now_s: int, marks: int | None = None) -> None:
        """Records that these replicas are decided about, durably once it returns."""
        ...


class SignedLeafRecord(Protocol):
    """Records in the journal the leaves that this node has signed as a coordinator."""

    def sign(
        self,
        term: Term,
        leaves: Mapping[ReplicaKey, Digest],
        *,
        instead_of: Collection[Digest] = (),
        vacant: Collection[ReplicaKey] = (),
    ) -> bool:
        """Records the leaves as signed, durably once it returns.

        It records none and returns False if another leaf was signed in ``term`` for one of these replicas. Two kinds of earlier
        leaf do not count: those in ``instead_of``, whose holders are given up, and those of the ``vacant`` replicas.
        """
        ...


class SingleRunRecord(Protocol):
    """Records in the journal who holds the replicas that run at most once. Each write is durable once it returns."""

    def all(self) -> list[tuple[bytes, bool]]: ...

    def put(self, leaf: Digest, proof: bytes, *, succeeded: bool) -> None: ...

    def remove(self, leaves: Iterable[Digest]) -> None: ...


class BindingTable(Protocol):
    """Records in the journal what this node has promised or holds."""

    def put(self, binding: Binding) -> None:
        """Stores a binding, durably once it returns; within :meth:`together`, once that block ends."""
        ...

    def together(self) -> AbstractContextManager[None]:
        """Returns a block whose writes share one sync of the disk. Its end raises StorageUnavailable if that fails."""
        ...

    def get(self, object_id: ObjectId, generation: Generation, replica: int) -> Binding | None: ...

    def all(self) -> list[Binding]: ...

    def remove(self, object_id: ObjectId, generation: Generation, replica: int) -> None: ...


class CounterTable(Protocol):
    """Keeps the journal's named numbers, which never go back."""

    def value(self, name: str) -> int:
        """Returns the counter's value; 0 for one that was never raised."""
        ...

    def raise_to(self, name: str, value: int) -> None:
        """Raises a counter, durably once it returns; changes nothing when it is that high already."""
        ...


class PlacementJournal(Protocol):
    """Gives the part of the journal that placement writes."""

    @property
    def rounds(self) -> SpentRounds: ...

    @property
    def question_counts(self) -> AskedTable: ...

    @property
    def signed(self) -> SignedLeafRecord: ...

    @property
    def single_runs(self) -> SingleRunRecord: ...

    @property
    def bindings(self) -> BindingTable: ...

    @property
    def counters(self) -> CounterTable: ...


class CapacityPort(Protocol):
    """Keeps exact account of this node's resources."""

    @property
    def closed(self) -> bool:
        """True if this node takes nothing new for now."""
        ...

    @property
    def full(self) -> bool:
        """True if this node has as many replicas as it may."""
        ...

    def free(self) -> Figures: ...

    def free_beside(self, withheld: Figures | None) -> Figures:
        """Returns what one more replica may have while ``withheld`` stays unused."""
        ...

    def total(self) -> Figures: ...

    def promised(self) -> Mapping[ReplicaKey, Figures]:
        """Returns what each replica has taken."""
        ...

    def reserve(self, key: ReplicaKey, figures: Figures, ttl_s: float, withheld: Figures | None = None) -> bool:
        """Takes ``figures`` for ``key`` if they are free beside ``withheld``, or returns False. What ``key`` has is free."""
        ...

    def confirm(self, key: ReplicaKey) -> None:
        """Removes a reservation's TTL, so that it lasts until it is released."""
        ...

    def restore(self, key: ReplicaKey, figures: Figures, ttl_s: float | None = None) -> None:
        """Counts ``figures`` as taken by ``key``, whether they fit or not: for ``ttl_s``, or until it is released."""
        ...

    def release(self, key: ReplicaKey) -> None: ...


class EndedClaimRecord(Protocol):
    """Remembers the claims that have ended for good (:class:`veil.node.instances.ended_claims.EndedClaims`)."""

    def has(self, leaf: Leaf) -> bool: ...

    def note_stop(self, leaf: Leaf) -> None: ...


class ReportPort(Protocol):
    """Shows what this node hears of replicas."""

    def report(self, object_id: ObjectId, generation: Generation, replica: int, status: InstanceStatus) -> None:
        """Shows the status of a replica that has no node."""
        ...

    @property
    def ended_claims(self) -> EndedClaimRecord: ...

    def report_held(self, holder: Holder, status: InstanceStatus, details: StatusDetails | None) -> None: ...

    def unheld(self, key: ReplicaKey, *, is_revoked: bool) -> None:
        """Notes that the gate has dropped the replica's holder. ``is_revoked``: that node has neither stopped nor gone silent."""
        ...

    def shown_leaves(self) -> Mapping[ReplicaKey, Digest]:
        """Returns the hashes of the leaves whose nodes are shown, also from before a restart."""
        ...

    def on_gone(self, object_id: ObjectId, generation: Generation, replica: int) -> None: ...


class Liveness(Protocol):
    """Says which nodes are alive, as SWIM sees it from here."""

    def is_gone(self, peer: PeerId) -> bool:
        """True if ``peer`` is DEAD, LEFT, or not a member at all."""
        ...

    def stands_aside(self, peer: PeerId) -> bool:
        """True if ``peer`` says itself that it only keeps its replicas (:mod:`veil.cluster.mesh.aside`)."""
        ...

    def abstains(self, peer: PeerId) -> int:
        """Returns the key epoch in which ``peer`` says itself that it can check no decision; 0 for none."""
        ...
