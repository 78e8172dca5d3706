"""Drafts a ledger's update from changes to objects, and checks the rows of another node's draft. Pure.

Writer and home nodes compute rows by the same function from what each sees, so that a home node signs only for what was made of
the newest state.
"""

import hashlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from heapq import nsmallest
from itertools import islice
from typing import Protocol

from veil.channel.generations import in_channel, on_standby
from veil.channel.ledger import Key, Ledger, next_number, state_of
from veil.errors import Conflict, VeilError
from veil.store.rows import ObjectRow
from veil.types import Generation, ObjectId
from veil.wire.channel import EVERY_BLOCK, LEDGER_ROWS_MAX, ROWS_MAX, Row, Update
from veil.wire.objects import KINDS, same_template

KEPT_MAX = LEDGER_ROWS_MAX // 2
"""Objects of a ledger from which on it forgets deleted ones."""

SKIPPED_MAX = 16_384
"""How many generations a new object may claim for its name from before the channel: a node may have to fill them."""


class View(Protocol):
    """What a node sees of objects (:class:`veil.store.projection.Projection`)."""

    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        """As it counts now, on the chain or in the channel."""
        ...

    def anchored_object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        """As the chain alone has it."""
        ...

    def anchored_generation(self, kind: int, object_id: ObjectId) -> int:
        """The last that the chain gave it, be it deleted since; 0 for none that is known."""
        ...

    def life_block(self, of: bytes) -> int:
        """Returns the block in which the namespace took a deleted one's name; 0 if it did not."""
        ...


@dataclass(frozen=True, slots=True)
class ObjectChange:
    """What is wanted of one object."""

    kind: int
    object_id: ObjectId
    expected: Generation
    """0 for an object that is to be made."""
    envelope: bytes
    """Empty for one that is to be deleted."""
    used: int = 0
    """The last generation of an object of that id that is gone, as far as the registry knows."""

    @property
    def key(self) -> Key:
        return self.kind, self.object_id


def next_row(
    seen: ObjectRow | None, *, kind: int, object_id: ObjectId, envelope: bytes, generation: int, after: bytes, block: int
) -> Row:
    """The object with its next ``envelope``, in the update that follows ``after`` (a digest)."""
    if seen is not None and envelope and same_template(seen.envelope, envelope):
        template = (seen.template_generation, seen.template_block, seen.template_block_hash)
    else:
        drawn = b"veil/channel-seed.1" + after + object_id + generation.to_bytes(8, "big")
        template = (Generation(generation), block, hashlib.sha256(drawn).digest())
    return Row(
        kind=kind,
        object_id=object_id,
        generation=generation,
        envelope=envelope,
        template_generation=template[0],
        template_block=template[1],
        template_seed=template[2],
    )


@dataclass(frozen=True, slots=True)
class UpdateDraft:
    """``update`` is None when nothing is left to do. ``outcomes``: what becomes of each change, in their order, once it
    counts."""

    update: Update | None
    outcomes: tuple[Generation | VeilError, ...]


def draft(
    ledger: Ledger, changes: Sequence[ObjectChange], view: View, *, generation: int, block: int, standby: bool = False
) -> UpdateDraft:
    """The next update of ``ledger`` with all of ``changes`` that fit to what there is. No object is in ``changes`` twice.

    ``generation``: the series of its number. ``block``: the newest one.
    """
    rows: list[Row] = []
    outcomes: list[Generation | VeilError] = []
    for change in changes:
        before = view.object(*change.key)
        actual = before.generation if before else 0
        if actual != change.expected:
            outcomes.append(stale(change, actual))
            continue
        row = next_row(
            before,
            kind=change.kind,
            object_id=change.object_id,
            envelope=change.envelope,
            generation=_next_generation(change.key, change.used, ledger, view, standby=standby),
            after=ledger.digest,
            block=_block_of(change, block, standby=standby),
        )
        rows.append(row)
        outcomes.append(Generation(row.generation))
    if not rows:
        return UpdateDraft(None, tuple(outcomes))
    left = {**ledger.rows, **{(row.kind, ObjectId(row.object_id)): row for row in rows}}
    dropped = (_recorded if standby else _forgotten)(left, {(row.kind, ObjectId(row.object_id)) for row in rows}, view)
    floor = max([ledger.floor, *(left.pop(key).generation for key in dropped)])
    update = Update(
        namespace=ledger.namespace,
        number=next_number(ledger.number, generation),
        before=ledger.digest,
        block=block,
        rows=tuple(rows),
        dropped=tuple(dropped),
        state=state_of(floor, left.values()),
    )
    return UpdateDraft(update, tuple(outcomes))


def _next_generation(key: Key, used: int, ledger: Ledger, view: View, *, standby: bool) -> Generation:
    """A standby channel has no use for the floor: it drops only what the chain has counted."""
    if standby:
        return on_standby(ledger.rows[key].generation if key in ledger.rows else 0, max(used, view.anchored_generation(*key)))
    before = view.object(*key)
    return in_channel(max(before.generation if before else 0, used, _last_in(ledger, key)))


def _block_of(change: ObjectChange | Row, block: int, *, standby: bool) -> int:
    """A deleted Demand needs no protection from a late transaction: a home node sweeps one that comes back."""
    return EVERY_BLOCK if standby and not change.envelope and change.kind != KINDS["Demand"] else block


def is_recorded(row: Row, view: View) -> bool:
    """True if the chain says all that ``row`` says, or something newer, such as a new namespace of that name."""
    if row.template_block < view.life_block(row.object_id):
        return True
    key = (row.kind, ObjectId(row.object_id))
    if (anchored := view.anchored_object(*key)) is not None:
        return bool(anchored.envelope) and view.object(*key) == anchored
    if row.envelope:
        return view.anchored_generation(*key) >= row.generation
    return row.template_block != EVERY_BLOCK or view.anchored_generation(*key) >= row.generation - 1


def _recorded(rows: Mapping[Key, Row], changed: Collection[Key], view: View) -> list[Key]:
    """Returns the objects to drop from a standby channel's ledger."""
    return list(islice((key for key, row in rows.items() if key not in changed and is_recorded(row, view)), ROWS_MAX))


def _last_in(ledger: Ledger, key: Key) -> int:
    """The last generation that the object may have had in the channel."""
    return ledger.rows[key].generation if key in ledger.rows else ledger.floor


def _forgotten(rows: Mapping[Key, Row], changed: Collection[Key], view: View) -> list[Key]:
    """Deleted objects to drop from a ledger that has too many.

    Their generations are the floor for every object that is new to it. So those with the lowest go: the registry would have to
    fill what is below.
    """
    if len(rows) <= KEPT_MAX:
        return []
    deleted = [key for key, row in rows.items() if key not in changed and _may_drop(row, view)]
    return nsmallest(min(ROWS_MAX, len(rows) - KEPT_MAX), deleted, key=lambda key: rows[key].generation)


def is_drafted(update: Update, ledger: Ledger, view: View, *, generation: int, standby: bool = False) -> bool:
    """Whether ``update`` is what :func:`draft` makes of the same state.

    What the chain has changed since does not matter in it: there the chain's generation is the higher one, and counts.
    """
    if update.number != next_number(ledger.number, generation):
        return False
    dropped = [(kind, ObjectId(object_id)) for kind, object_id in update.dropped]
    may_drop = is_recorded if standby else _may_drop
    if any(key not in ledger.rows or not may_drop(ledger.rows[key], view) for key in dropped):
        return False
    return all(
        row.generation <= view.anchored_generation(row.kind, ObjectId(row.object_id))
        or _is_next(row, ledger, update.block, view, standby=standby)
        for row in update.rows
    )


def _may_drop(row: Row, view: View) -> bool:
    """Whether its object is gone, for the chain as well."""
    where = (row.kind, ObjectId(row.object_id))
    return view.object(*where) is None and view.anchored_object(*where) is None


def _is_next(row: Row, ledger: Ledger, block: int, view: View, *, standby: bool) -> bool:
    """Of an object that is not there only the registry knows its last generation: any later one will do."""
    object_id = ObjectId(row.object_id)
    before, least = view.object(row.kind, object_id), _next_generation((row.kind, object_id), 0, ledger, view, standby=standby)
    if before is not None and row.generation != least:
        return False
    if before is None and (not row.envelope or row.generation < least):
        return False
    expected = next_row(
        before,
        kind=row.kind,
        object_id=object_id,
        envelope=row.envelope,
        generation=row.generation,
        after=ledger.digest,
        block=_block_of(row, block, standby=standby),
    )
    return row == expected and (row.generation <= least + SKIPPED_MAX if standby else row.generation % 2 == 0)


def stale(change: ObjectChange, actual: int) -> Conflict:
    """Returns the error for a change of an object that is at the generation ``actual``."""
    return Conflict.overtaken(
        f"object 0x{change.object_id.hex()} is at generation {actual}, not {change.expected} (0: it does not exist)",
        hint="another writer changed it first: read it again, then repeat your change",
    )
