"""Records this node's partial decryptions, so that it decrypts each round at most once, for one purpose.

An epoch's rounds stay for as long as this node could decrypt under its key: their count bounds how much repeated decisions can
leak, and a round that was forgotten could be used again.
"""

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import msgspec

from veil.base.types import Digest, Epoch, NamespaceId, ObjectId, PeerId, RoundId, namespace_of
from veil.model.store.database import transaction

CLOSED = "closed-epoch-"
"""The counter of this name and an epoch's number is set when the epoch's rounds are forgotten."""


def is_one_more(before: Sequence[int], quorum: Sequence[int]) -> bool:
    """True if ``quorum`` is ``before`` plus one member."""
    return set(before) < set(quorum) and len(quorum) == len(before) + 1


@dataclass(frozen=True, slots=True, kw_only=True)
class SpentRound:
    """Says what one round's decryption is used for."""

    epoch: Epoch
    round: RoundId
    owner: str
    """The account that owns the workload."""
    object_id: ObjectId
    replicas: Sequence[int]
    circuit: str
    quorum: Sequence[int]
    """The Shamir indices of the members that decrypt together."""
    evaluation: bytes
    """Digest of the result ciphertexts."""
    at_s: int
    telemetry: Mapping[PeerId, Digest]
    """The digest of each candidate's telemetry."""
    pads: Mapping[PeerId, Digest] = field(default_factory=dict)
    """The name of the pad that hid each candidate's telemetry, in an epoch that has pads."""


class Rounds:
    """Keeps the spent rounds. A round is recorded before its partial decryption leaves the process."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database
        self.spent_since_start = 0
        """How often :meth:`spend` has recorded something."""

    def spend(self, spent: SpentRound) -> bool:
        """Spends the round on exactly this purpose. Returns False if it was spent on another: then nothing may be released.

        It returns True again for the identical request (``at_s`` aside), so that a lost answer can be repeated, and once for a
        quorum with one more member. It refuses a third quorum: each one reveals more about the noise that hides the key. The
        first time, it counts one more decision for each candidate and for the workload's namespace, and records which candidate
        each telemetry and each pad belongs to.
        """
        members = msgspec.msgpack.encode(tuple(spent.quorum))
        replicas = msgspec.msgpack.encode(tuple(spent.replicas))
        purpose = (spent.epoch, spent.owner, spent.object_id, replicas, spent.circuit, spent.evaluation)
        with transaction(self._database) as database:
            if database.execute("SELECT 1 FROM counters WHERE name=?", (f"{CLOSED}{spent.epoch}",)).fetchone():
                return False
            row = database.execute(
                "SELECT epoch, owner, object_id, replicas, circuit, evaluation, members, asked FROM rounds WHERE round=?",
                (spent.round,),
            ).fetchone()
            if row is None:
                database.execute(
                    "INSERT INTO rounds (round, epoch, owner, object_id, replicas, circuit, evaluation, members, at_s)"
                    " VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
                    (spent.round, *purpose, members, spent.at_s),
                )
                database.executemany(
                    "INSERT INTO decisions VALUES (?, ?, 1) ON CONFLICT (epoch, candidate) DO UPDATE SET count = count + 1",
                    [(spent.epoch, candidate) for candidate in spent.telemetry],
                )
                database.execute(
                    "INSERT INTO namespace_rounds VALUES (?, ?, 1)"
                    " ON CONFLICT (epoch, namespace) DO UPDATE SET count = count + 1",
                    (spent.epoch, namespace_of(spent.object_id)),
                )
                database.executemany(
                    "INSERT OR IGNORE INTO telemetry VALUES (?, ?, ?)",
                    [
                        (digest, candidate, spent.round)
                        for digests in (spent.telemetry, spent.pads)
                        for candidate, digest in digests.items()
                    ],
                )
                self.spent_since_start += 1
                return True
            *before, stored_members, quorum_count = row
            if tuple(before) != purpose:
                return False
            if stored_members == members:
                return True
            if quorum_count > 1 or not is_one_more(msgspec.msgpack.decode(stored_members), spent.quorum):
                return False
            database.execute("UPDATE rounds SET members=?, asked=2 WHERE round=?", (members, spent.round))
            self.spent_since_start += 1
            return True

    def close_epoch(self, epoch: Epoch, *, quiet_since_s: int) -> None:
        """Forgets an epoch's rounds, unless one was spent at ``quiet_since_s`` or later.

        :meth:`spend` then refuses the whole epoch for good, even if the chain takes its retirement back.
        """
        if not self.count(epoch) or self.count_since(epoch, quiet_since_s):
            return
        with transaction(self._database) as database:
            database.execute("INSERT OR REPLACE INTO counters VALUES (?, 1)", (f"{CLOSED}{epoch}",))
            database.execute("DELETE FROM telemetry WHERE round IN (SELECT round FROM rounds WHERE epoch=?)", (epoch,))
            for table in ("rounds", "decisions", "namespace_rounds"):
                database.execute(f"DELETE FROM {table} WHERE epoch=?", (epoch,))  # noqa: S608

    def is_spent(self, round: RoundId) -> bool:
        """True if anything was released for ``round``."""
        return self._database.execute("SELECT 1 FROM rounds WHERE round=?", (round,)).fetchone() is not None

    def decisions(self, epoch: Epoch, candidate: PeerId) -> int:
        """Returns how many rounds were spent in ``epoch`` with ``candidate`` among those that had sent telemetry."""
        query = "SELECT coalesce(sum(count), 0) FROM decisions WHERE epoch=? AND candidate IN (x'', ?)"
        count: int = self._database.execute(query, (epoch, candidate)).fetchone()[0]
        return count

    def most_decisions(self, epoch: Epoch) -> int:
        """Returns the highest number of :meth:`decisions` that any candidate has."""
        query = "SELECT coalesce(max(count), 0) FROM decisions WHERE epoch=? AND candidate != x''"
        count: int = self._database.execute(query, (epoch,)).fetchone()[0]
        return count + self.decisions(epoch, PeerId(b""))

    def of_namespace(self, epoch: Epoch, namespace: NamespaceId) -> int:
        """Returns how many rounds were spent in ``epoch`` for workloads of ``namespace`` (16 bytes)."""
        query = "SELECT coalesce(sum(count), 0) FROM namespace_rounds WHERE epoch=? AND namespace=?"
        count: int = self._database.execute(query, (epoch, namespace)).fetchone()[0]
        return count

    def count_since(self, epoch: Epoch, at_s: int) -> int:
        """Returns how many rounds were spent in ``epoch`` at ``at_s`` (Unix seconds) or later."""
        count: int = self._database.execute("SELECT count(*) FROM rounds WHERE epoch=? AND at_s >= ?", (epoch, at_s)).fetchone()[
            0
        ]
        return count

    def decided_since(self, object_id: ObjectId, at_s: int) -> int:
        """Returns how many rounds were spent for one workload at ``at_s`` (Unix seconds) or later."""
        query = "SELECT count(*) FROM rounds WHERE object_id=? AND at_s >= ?"
        count: int = self._database.execute(query, (object_id, at_s)).fetchone()[0]
        return count

    def used_by(self, telemetry: Digest) -> tuple[PeerId, RoundId] | None:
        """Returns the candidate and the spent round of the telemetry or pad with that digest; None if no round used it."""
        row = self._database.execute("SELECT candidate, round FROM telemetry WHERE digest=?", (telemetry,)).fetchone()
        return (PeerId(row[0]), RoundId(row[1])) if row else None

    def count(self, epoch: Epoch, owner: str | None = None) -> int:
        """Returns how many rounds were spent in ``epoch``, of all owners or of one."""
        query = "SELECT count(*) FROM rounds WHERE epoch=? AND (? IS NULL OR owner=?)"
        count: int = self._database.execute(query, (epoch, owner, owner)).fetchone()[0]
        return count
