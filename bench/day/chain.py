"""Keeps the chain of the simulated cluster. All nodes read this one view, so none of them lags."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from bench.day.costs import BLOCK_S
from veil.base.types import Address, Clock, Digest, NamespaceId, ObjectId, PeerId, Term
from veil.model.store.rows import LogRow, NodeRow, NodeRows, ObjectRow
from veil.model.store.terms import term_of
from veil.model.wire import compatibility
from veil.model.wire.codec import sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import Envelope
from veil.model.wire.policy import DECISIONS_PER_CANDIDATE_MAX, ClusterPolicy
from veil.secrecy.placement.effects import Append
from veil.secrecy.placement.ports import Asker

POLICY = ClusterPolicy(
    terms="hours",
    least_version=compatibility.FIRST_HAND.since,
    finality="latest",
    decisions_per_candidate=DECISIONS_PER_CANDIDATE_MAX,
    replicas_per_hour=0,
)
"""The default limits on decisions would end the day early."""


class SharedChain:
    """Implements :class:`veil.secrecy.placement.ports.ClusterView`. ``changes`` counts everything that was written."""

    def __init__(self, clock: Clock, key_epoch: KeyEpoch, owner: Address) -> None:
        self.changes = 0
        self._clock = clock
        self._key_epoch = key_epoch
        self._asker = Asker(accounts=frozenset({owner}), organisations=frozenset({owner}))
        self._objects: dict[tuple[int, ObjectId], ObjectRow] = {}
        self._logs: dict[int, list[LogRow]] = {}
        self._nodes = NodeRows()
        self._term = Term(0)
        self._members: dict[int, tuple[PeerId, ...]] = {}

    # writing

    def begin_term(self) -> None:
        self._term = term_of(0, int(self._clock.now_s()), hourly=True)
        self._members[self._term] = tuple(sorted(row.peer for row in self._nodes if row.status == "Active"))
        self.changes += 1

    def register(self, row: NodeRow) -> None:
        self._nodes = NodeRows((*self._nodes, row))
        self.changes += 1

    def change_node(self, peer: PeerId, **changes: Any) -> None:
        self._nodes = NodeRows(replace(row, **changes) if row.peer == peer else row for row in self._nodes)
        self.changes += 1

    def write(self, *rows: ObjectRow) -> None:
        self._objects |= {(row.kind, row.object_id): row for row in rows}
        self.changes += 1

    def append(self, asked: Append, sender: Address) -> str:
        """Returns the outcome, as the registry's fence has it."""
        log = self._logs.setdefault(asked.shard, [])
        if asked.sequence != len(log) + 1:
            return "conflict"
        row = LogRow(
            shard=asked.shard,
            sequence=asked.sequence,
            root=asked.root,
            count=asked.count,
            data=Digest(sha256(asked.data)),
            sender=sender,
            block=self.finality("latest"),
            term=self._term,
        )
        log.append(row)
        self.changes += 1
        return "appended"

    # reading

    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        return self._objects.get((kind, object_id))

    def nodes(self) -> NodeRows:
        return self._nodes

    def newest_appends(self, shard: int, count: int) -> list[LogRow]:
        return list(self._logs.get(shard, ())[-count:])

    def log_at(self, shard: int, sequence: int) -> LogRow | None:
        log = self._logs.get(shard, ())
        return log[sequence - 1] if 0 < sequence <= len(log) else None

    def finality(self, level: str) -> int:
        return int(self._clock.now_s() / BLOCK_S)

    def term(self) -> Term:
        return self._term

    def terms_since(self, term: Term) -> int:
        return max(0, self._term - term)

    def term_members(self, term: int) -> tuple[PeerId, ...]:
        return self._members.get(term) or self._members[self._term]

    def term_seed(self, term: int) -> bytes:
        return b"seed of %d" % term

    def subscribe(self, callback: Callable[[], None]) -> Callable[[], None]:
        raise NotImplementedError("the simulation wakes the nodes itself")

    def follow_changes(self) -> Callable[[], tuple[()] | None]:
        taken = -1

        def take() -> tuple[()] | None:
            nonlocal taken
            is_same = taken == self.changes
            taken = self.changes
            return () if is_same else None

        return take

    def active_epoch(self) -> None:
        raise NotImplementedError("only work at home asks, and the day has none")

    def key_epoch(self) -> KeyEpoch:
        return self._key_epoch

    def policy(self) -> ClusterPolicy:
        return POLICY

    def reads_policy(self) -> bool:
        return True

    def with_annex(self, envelope: Envelope) -> Envelope:
        return envelope

    def decision_limit(self, object_id: ObjectId) -> int:
        return 0

    def asker(self, object_id: ObjectId) -> Asker:
        return self._asker

    def restriction(self, namespace: NamespaceId) -> None:
        return None

    def life(self, object_id: ObjectId) -> bytes:
        return b""

    def shows_replicas(self, peer: PeerId, object_id: ObjectId) -> bool:
        return False

    def homes(self, object_id: ObjectId) -> tuple[PeerId, ...]:
        return ()
