"""Brings accepted leaves into the placement log: one append per shard at a time, however many leaves wait.

The log's sequence numbers keep two coordinators from placing one replica twice. A leaf is appended at the sequence that follows
what the coordinator knew when it opened the round; if any node appended meanwhile, what it knew is stale, the leaf is dropped and
no node starts anything. An append whose answer is lost is neither repeated elsewhere nor given up before the log shows what took
its sequence, because the transaction may still be on its way.

Another node may take every next sequence. Where its appends do not count, the leaves go on to the sequence after it; and a
coordinator that has lost again and again, to any node, asks the registry for a turn, in which it alone appends.

It calls ``takeTurn`` after three losses in a row, or after a whole lease in which it could open no round. A turn lasts two
minutes.
"""

from dataclasses import dataclass, field

from veil.base.types import Digest, PeerId, ReplicaKey, Shard
from veil.model.wire.codec import encode
from veil.model.wire.merkle import leaf_hash, root_of
from veil.model.wire.placement.rounds import AnyBound, Bound, LeafBatch
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.effects import Append, Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import key_of, make_bound

LEAVES_MAX = 1024
"""How many leaves one append may have: what a LeafBatch takes, and more than the largest group has."""

LOST_MAX = 3
"""How many appends and rounds in a row another node's append may void before this node asks for a turn.

Coordinators that take over from each other meet once or twice.
"""

EXPIRY_MARGIN_S = 1
"""A reservation that ends sooner than this is not worth an append: the winner would have let it go."""


@dataclass(frozen=True, slots=True)
class WaitingLeaf:
    """Holds one accepted leaf; ``base`` counts the appends of others that were known when its round was opened."""

    accepted: Accepted
    base: int
    held: bool = False
    """True if another node holds the replica until this winner is ready to take it over."""
    together: bool = False
    """True if it is appended with all waiting leaves of its workload, or not at all. They have the same ``base`` and end."""

    @property
    def key(self) -> ReplicaKey:
        return key_of(self.accepted.leaf)


def _is_of_group(waiting: WaitingLeaf, key: ReplicaKey) -> bool:
    """True if the leaf is of a group, and ``key`` is a replica of the same template."""
    return waiting.together and waiting.key[:2] == key[:2]


@dataclass(slots=True)
class _PendingAppend:
    """One append under way."""

    sequence: int
    batch: list[WaitingLeaf]
    root: Digest
    effect: Append
    retry_s: float
    in_doubt: bool = False


@dataclass(frozen=True, slots=True)
class Appended:
    """Holds the leaves that the log has taken, whose winners are to be told."""

    bounds: list[Bound]
    accepted: list[Accepted]


@dataclass(slots=True)
class ShardAppends:
    """Holds one shard's queue of leaves, and its append under way."""

    local: Local
    shard: Shard
    foreign_appends: int = 0
    """How many appends other nodes have made; the coordinator raises it. Leaves of rounds opened at another count are dropped."""
    last_own: int = 0
    losses: int = 0
    """How often in a row another node's append came first."""
    closed_until_s: float = 0.0
    """Nothing is appended before this Unix time: the beginning of this node's turn, or the end of another's."""
    _queue: list[WaitingLeaf] = field(default_factory=list)
    _flight: _PendingAppend | None = None

    def add(self, waiting: WaitingLeaf) -> None:
        assert waiting.key not in self, "a replica is already being appended"
        self._queue.append(waiting)

    @property
    def is_closed(self) -> bool:
        """True while this node waits for a turn, so that it is of no use to decide anything."""
        return self.local.wall_s() < self.closed_until_s

    def wants_turn(self) -> bool:
        """True if this node should ask for a turn: once, and then again after further losses."""
        if self.losses < LOST_MAX:
            return False
        self.losses = 0
        self.closed_until_s = float("inf")
        return True

    def on_turn(self, at_s: int, refused: int) -> None:
        """Notes when this node's turn begins, or when the turn ends that made the append ``refused`` fail.

        Its leaves wait again, unless it was tried before and so may be on its way.
        """
        self.closed_until_s = at_s
        flight = self._flight
        if flight is not None and flight.sequence == refused and flight.retry_s == float("inf"):
            self._flight = None
            self._queue = flight.batch + self._queue

    @property
    def is_about_to_append(self) -> bool:
        """True if leaves wait and no append is under way, so that further leaves can still join the next append."""
        return self._flight is None and bool(self._queue)

    @property
    def has_group(self) -> bool:
        """True if a group's leaves wait."""
        return any(waiting.together for waiting in self._queue)

    @property
    def keys(self) -> set[ReplicaKey]:
        """Returns replicas whose leaf waits or is under way."""
        return {waiting.key for waiting in self.waiting}

    @property
    def waiting(self) -> list[WaitingLeaf]:
        """Returns the leaves that wait or are under way."""
        return [*self._queue, *(self._flight.batch if self._flight else [])]

    def __contains__(self, key: ReplicaKey) -> bool:
        return key in self.keys

    def supersedes(self, bound: AnyBound) -> bool:
        """True if a later leaf of the same replica is being appended, which makes ``bound`` obsolete."""
        flight = self._flight
        key = key_of(bound.leaf)
        leaf = bound.leaf
        sequence = bound.sequence if isinstance(bound, Bound) else bound.after
        if flight is None or flight.sequence <= sequence:
            return False
        return any(waiting.key == key and not waiting.held and waiting.accepted.leaf != leaf for waiting in flight.batch)

    def take_back(self, key: ReplicaKey, *, but_held: bool = False) -> None:
        """Takes back the waiting leaf of a replica that a node holds after all.

        A leaf that is being appended stays. With ``but_held``, so does a leaf that replaces a holder which wants to leave.
        """
        if any(waiting.together and waiting.key == key for waiting in self._queue):
            self._queue = [waiting for waiting in self._queue if not _is_of_group(waiting, key)]
        self._queue = [waiting for waiting in self._queue if waiting.key != key or (but_held and waiting.held)]

    def next(self, last_seen: int) -> Effects:
        """Begins the next append, or repeats the present one when its answer is overdue. ``last_seen``: the log's end here."""
        now = self.local.now()
        if self._flight is not None:
            flight = self._flight
            flight.in_doubt = flight.in_doubt or all(self._has_expired(waiting, margin_s=0) for waiting in flight.batch)
            if flight.in_doubt or now < flight.retry_s:
                return []
            flight.retry_s = now + self.local.settings.append_retry_s
            return [flight.effect]
        self._queue = [
            waiting
            for waiting in self._queue
            if waiting.base == self.foreign_appends and not self._has_expired(waiting, EXPIRY_MARGIN_S)
        ]
        if not self._queue:
            return []
        sequence = max(last_seen, self.last_own) + 1
        if self.is_closed or self.local.view.log_at(self.shard, sequence) is not None:
            return []  # a node's turn, or an append that was not taken into account yet
        count = min(LEAVES_MAX, len(self._queue))
        while 0 < count < len(self._queue) and _is_of_group(self._queue[count - 1], self._queue[count].key):
            count -= 1
        batch = self._queue[:count]
        self._queue = self._queue[count:]
        self._flight = self._start_append(sequence, batch)
        return [self._flight.effect]

    def _start_append(self, sequence: int, batch: list[WaitingLeaf]) -> _PendingAppend:
        hashes = tuple(leaf_hash(waiting.accepted.leaf) for waiting in batch)
        root = root_of(hashes)
        data = encode(LeafBatch(shard=self.shard, sequence=sequence, leaves=hashes))
        holders = tuple(dict.fromkeys(PeerId(waiting.accepted.leaf.peer) for waiting in batch))
        effect = Append(self.shard, sequence, root, len(batch), data, holders)
        return _PendingAppend(sequence, batch, root, effect, float("inf"))

    def _has_expired(self, waiting: WaitingLeaf, margin_s: int) -> bool:
        return self.local.wall_s() + margin_s >= waiting.accepted.expires_s

    def on_answer(self, sequence: int, outcome: str) -> Appended | None:
        """Handles the outcome of an append: ``appended``, ``conflict``, or anything else when the chain did not answer."""
        flight = self._flight
        if flight is None or flight.sequence != sequence:
            return None
        if outcome == "appended":
            return self._finish_append(flight)
        if outcome == "conflict":
            flight.in_doubt = True
            return self.settle()
        flight.retry_s = self.local.now() + self.local.settings.append_retry_s
        return None

    def settle(self) -> Appended | None:
        """Ends the append under way once the log has a row at its sequence number. Returns its leaves if that is its own row."""
        flight = self._flight
        if flight is None:
            return None
        row = self.local.view.log_at(self.shard, flight.sequence)
        if row is None:
            return None
        if row.root == flight.root:
            return self._finish_append(flight)
        self.losses += 1
        self._flight = None
        if not self.local.ranking.counts(row):
            self._queue = flight.batch + self._queue
        return None

    def give_up(self) -> int | None:
        """Forgets an append whose outcome is unknown, once its reservations are over.

        If it still lands, it counts as another node's.

        Returns its sequence number; None if there is no such append.
        """
        flight = self._flight
        if flight is None or not all(self._has_expired(waiting, -2 * EXPIRY_MARGIN_S) for waiting in flight.batch):
            return None
        self._flight = None
        self.last_own = 0
        return flight.sequence

    def recall(self) -> tuple[list[WaitingLeaf], int | None]:
        """Empties the queue and gives the append under way up. Returns the leaves that are still of use, and its sequence."""
        new = [waiting for waiting in self.waiting if waiting.accepted.signed is None and waiting.base == self.foreign_appends]
        sequence = self._flight.sequence if self._flight else None
        self._queue = []
        self._flight = None
        return [waiting for waiting in new if not self._has_expired(waiting, EXPIRY_MARGIN_S)], sequence

    def _finish_append(self, flight: _PendingAppend) -> Appended:
        self._flight = None
        self.last_own = flight.sequence
        self.losses = 0
        leaves = [waiting.accepted.leaf for waiting in flight.batch]
        bounds = [make_bound(self.shard, flight.sequence, leaves, index) for index in range(len(leaves))]
        return Appended(bounds, [waiting.accepted for waiting in flight.batch])
