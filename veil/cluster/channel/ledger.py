"""Defines a namespace's ledger: its objects that are ahead of the chain, and the updates that led there. Pure.

Every reader that knows an update computes the same ledger from it, because an update says all that it changes. Whether an update
is allowed is checked elsewhere: by home nodes before they sign (:mod:`veil.cluster.channel.home`), by readers through their
receipts (:mod:`veil.cluster.channel.checking`).

Each update names the digests of the previous update and of the resulting ledger, so the newest update proves the whole state.

- An update's number is the Namespace's generation on the chain, followed by a 24-bit counter. Applying the Namespace again starts
  a new series. On standby the series is the number of the block at which the chain stands.
- A deleted object keeps its generation in the ledger. Above 8,192 objects the ledger drops the lowest deleted ones, and new
  objects start higher.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache

from veil.base.types import Digest, NamespaceId, ObjectId, namespace_of
from veil.errors import Conflict, LimitExceeded, Untrusted
from veil.model.wire.channel import LEDGER_ROWS_MAX, Attested, LedgerHead, Row, Update, WriterUpdate
from veil.model.wire.codec import digest

TERM_SHIFT = 24
"""How many bits of an update's number are a counter. The bits above are the Namespace's generation on the chain.

Applying the Namespace again starts a new series of numbers, in which no home node has signed anything yet.
"""

ROWS_REMEMBERED = 65_536

Key = tuple[int, ObjectId]


def next_number(last: int, generation: int) -> int:
    """Returns the number after update ``last`` (0 for none), while the Namespace is at ``generation``."""
    return max(last, generation << TERM_SHIFT) + 1


def middle_number(series: int) -> int:
    """Returns a number of ``series`` above all that counting reaches in it."""
    return (2 * series + 1) << (TERM_SHIFT - 1)


def follows(number: int, last: int) -> bool:
    """True if an update with ``number`` can come after ``last``: the next one, or a later first or middle one of a series."""
    return number == last + 1 or (number > last and (is_first(number) or number == middle_number(number >> TERM_SHIFT)))


def is_first(number: int) -> bool:
    """True if ``number`` is the first of its series."""
    return number % (1 << TERM_SHIFT) == 1


@lru_cache(maxsize=ROWS_REMEMBERED)
def _digest_of(row: Row) -> bytes:
    return digest(row)


def state_of(floor: int, rows: Iterable[Row]) -> Digest:
    """Returns the digest of a whole ledger, as the update that led to it names it."""
    parts = sorted(map(_digest_of, rows))
    return Digest(hashlib.sha256(b"veil/channel-state.1" + floor.to_bytes(8, "big") + b"".join(parts)).digest())


@dataclass(frozen=True, slots=True)
class Ledger:
    """Holds one namespace's ledger as of its ``head``. Generations up to ``floor`` belonged to objects that were dropped."""

    namespace: NamespaceId
    head: Attested | None = None
    floor: int = 0
    rows: Mapping[Key, Row] = field(default_factory=dict)

    @property
    def number(self) -> int:
        """Returns the newest update's number; 0 if there is none."""
        return self.head.update.number if self.head else 0

    @property
    def digest(self) -> bytes:
        """Returns the newest update's digest; empty if there is none."""
        return digest(self.head.update) if self.head else b""

    @property
    def end(self) -> LedgerHead:
        """Returns the number and digest of the newest update. The ledger must have a head."""
        return LedgerHead(namespace=self.namespace, number=self.number, update=self.digest)

    @property
    def is_closed(self) -> bool:
        """True if its writer on standby has said that the chain has all of it."""
        return self.head is not None and isinstance(self.head.update, WriterUpdate) and not self.head.update.is_open

    @property
    def has_foreign_rows(self) -> bool:
        """True if it has an object of another namespace, which no update can have put there."""
        return any(namespace_of(object_id) != self.namespace for _, object_id in self.rows)

    def after(self, update: Update, head: Attested | None = None) -> Ledger:
        """Returns the ledger after the next update, which ``head`` attests.

        Raises Conflict if the update does not follow, Untrusted if it is inconsistent, and LimitExceeded.
        """
        if not follows(update.number, self.number) or update.before != self.digest or update.namespace != self.namespace:
            raise Conflict(f"update {update.number} does not follow {self.number}", hint="read the newest state, then try again")
        floor = self.floor
        rows = dict(self.rows)
        for kind, object_id in update.dropped:
            gone = rows.pop((kind, ObjectId(object_id)), None)
            if gone is None:
                raise Untrusted("an update drops an object that the ledger does not have")
            floor = max(floor, gone.generation)
        for row in update.rows:
            key = (row.kind, ObjectId(row.object_id))
            if namespace_of(row.object_id) != self.namespace or (key in rows and rows[key].generation >= row.generation):
                raise Untrusted("an update reverts an object, or changes one of another namespace")
            rows[key] = row
        if len(rows) > LEDGER_ROWS_MAX:
            raise LimitExceeded(
                f"a namespace has at most LEDGER_ROWS_MAX={LEDGER_ROWS_MAX} objects ahead of the chain", hint="use the chain"
            )
        if update.state != state_of(floor, rows.values()):
            raise Untrusted("an update that leads to another state than it says")
        return Ledger(self.namespace, head, floor, rows)

    def unchanged(self, series: int, block: int) -> Update:
        """Returns a next update without changes, in ``series`` if that is later than the ledger's."""
        return Update(
            namespace=self.namespace,
            number=next_number(self.number, series),
            before=self.digest,
            block=block,
            rows=(),
            dropped=(),
            state=state_of(self.floor, self.rows.values()),
        )

    def has(self, rows: Iterable[Row]) -> bool:
        """True if the objects are as ``rows`` say."""
        return all(self.rows.get((row.kind, ObjectId(row.object_id))) == row for row in rows)

    def page(self, after: bytes, count: int) -> tuple[tuple[Row, ...], bool]:
        """Returns the ``count`` rows that follow the key ``after`` (kind and id as bytes), and whether there are more."""
        ordered = sorted((key for key in self.rows if key_bytes(key) > after), key=key_bytes)
        return tuple(self.rows[key] for key in ordered[:count]), len(ordered) > count


def key_bytes(key: Key) -> bytes:
    """Returns an object's key as the bytes by which pages are ordered."""
    return bytes([key[0]]) + key[1]


def assembled(head: Attested, floor: int, rows: Iterable[Row]) -> Ledger:
    """Returns a ledger from parts that another node sent. Raises Untrusted unless ``head`` names exactly this state."""
    by_key = {(row.kind, ObjectId(row.object_id)): row for row in rows}
    if head.update.state != state_of(floor, by_key.values()):
        raise Untrusted("a ledger that does not match its newest update")
    ledger = Ledger(head.update.namespace, head, floor, by_key)
    if ledger.has_foreign_rows:
        raise Untrusted("a ledger with an object of another namespace")
    return ledger
