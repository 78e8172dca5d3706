"""Removes the parts of objects that nothing names: bodies, annexes, sealed parts and demands. Each member sweeps its own folder.

The mark does not decode envelopes. It takes every string of 32 bytes in them for a digest, so it also covers the fields and kinds
of later releases. Other contents, such as keys, pads, the log's leaves and evidence, are never touched here.

A writer copies parts before its transaction, which may come much later. So a part goes soon only if this node has seen the part's
own object *release* it: name it, and then name it no more. Any other part has to be UNCLAIMED_S older than the newest block here,
because an endpoint may lag. A restart forgets the releases, which only delays a removal. Replicas and `rollout undo` need no old
part: bindings and Revisions hold their templates themselves.
"""

import asyncio
import logging
import re
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass

from veil import __version__
from veil.base.types import Clock, Digest, PeerId
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.part_files import part_kind, part_owners
from veil.model.store.ahead import Key
from veil.model.store.deleted_claims import HELD_S
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.store.tables import UNDO_S
from veil.model.wire.codec import Message
from veil.model.wire.compatibility import release_of
from veil.model.wire.objects import KINDS, Body
from veil.model.wire.policy import has_standby_channel, least_version_in, names_channel

log = logging.getLogger(__name__)

SWEEP_S = 120.0

KEPT_S = 420.0
"""How long passes have to find a part unnamed while the chain does not stand.

That covers members that lag, and transactions that a standstill has held back. With SWEEP_S a released part goes in ten minutes.
"""

UNCLAIMED_S = 7 * 86_400
"""How long a stored part waits for the write that names it. A body always does, because many writes can name the same one."""

GAP_MAX_S = 1800.0
"""After so long without a pass all waits begin again, because the node may have missed a standstill."""

REMOVED_AT_ONCE = 256
"""How many files are removed before the node's other work gets a turn."""

_DIGEST = re.compile(rb"\x58\x20(?=(.{32}))", re.DOTALL)  # RFC 8949, section 3.1: a byte string of length 32


def digests_in(envelope: bytes) -> list[Digest]:
    """Returns all digests in an encoded envelope of any form, and possibly other bytes."""
    return _DIGEST.findall(envelope)


def named_contents(projection: Projection) -> set[Digest]:
    """Returns what objects name, and the deleted claims that can come back.

    A row that a ledger overrides counts until the chain follows. With a channel that is always on, the chain never does.
    """
    rows = list(projection.objects())
    if has_standby_channel(projection.policy()) or not names_channel(projection.policy()):
        rows += projection.objects_behind()
        for row in projection.objects_ahead():
            if anchored := projection.anchored_object(row.kind, row.object_id):
                rows.append(anchored)
    named = {digest for row in rows for digest in digests_in(row.envelope)}
    tip = projection.tip()
    for deleted in projection.deleted().values():
        if deleted.kind == KINDS["PersistentVolumeClaim"] and (tip is None or tip.timestamp_s < deleted.at_s + HELD_S):
            named.update(digests_in(deleted.envelope))
    return named


@dataclass(frozen=True, slots=True, kw_only=True)
class SweepContext:
    """Holds what the sweep asks about its node."""

    peer: PeerId
    stands: Callable[[], bool]
    finality: Callable[[], str]
    """Returns the level from which the cluster takes a block for final."""
    audited: Callable[[], Awaitable[set[Digest]]]
    """Returns the demands that this node needs to evaluate rounds again."""


@dataclass(slots=True)
class _UnnamedPart:
    kind: type[Message]
    stored_s: float
    block: int
    """The block of the registry's last event when the part was first found unnamed."""
    waited_s: float = 0.0
    owners: set[bytes] | None = None


class ContentSweep:
    """Removes unnamed parts from ``blobs``."""

    def __init__(self, blobs: BlobStore, projection: Projection, clock: Clock, context: SweepContext) -> None:
        self._blobs = blobs
        self._projection = projection
        self._clock = clock
        self._context = context
        self._rows: dict[Key, ObjectRow] = {}
        self._changed: set[Key] = set()
        self._released: dict[Digest, dict[bytes, float]] = {}
        """Which objects released each content, and when it had been stored. One that is stored again awaits another write."""
        self._unnamed: dict[Digest, _UnnamedPart] = {}
        self._passed_s = clock.now_s()
        self._parts: dict[Digest, type[Message]] = {}
        self._listed_s = float("-inf")
        projection.subscribe_objects(self._changed.add)
        projection.subscribe(self._note_releases)
        self._note_releases()

    def _note_releases(self) -> None:
        """Notes what earlier generations named. One that was not final may have been undone, and can be mined again."""
        for key in self._changed:
            before = self._rows.pop(key, None)
            if row := self._projection.object(*key):
                self._rows[key] = row
            if before is not None and self._is_final(before.block):
                for digest in set(digests_in(before.envelope)).difference(digests_in(row.envelope) if row else ()):
                    if (stored_s := self._blobs.stored_s(digest)) is not None:
                        self._released.setdefault(digest, {})[before.object_id] = stored_s
        self._changed.clear()

    async def sync(self) -> None:
        """Makes one pass. The view must be complete. Raises OSError if the folder cannot be listed."""
        if not self._may_judge():
            self._unnamed.clear()
            return
        self._parts = await asyncio.to_thread(self._list_parts)
        self._follow(await asyncio.to_thread(self._stored_times, self._parts.keys() - named_contents(self._projection)))
        for digest in self._released.keys() - self._parts.keys():
            if self._blobs.stored_s(digest) is None:
                del self._released[digest]
        if due := {digest for digest, part in self._unnamed.items() if await self._is_due(digest, part)}:
            await self._remove(list(due - await self._context.audited()))

    def _may_judge(self) -> bool:
        """False during a standstill, on a node that is too old for its cluster, and with another cluster's registry."""
        is_too_old = least_version_in(self._projection.policy()) > release_of(__version__)
        return not self._context.stands() and not is_too_old and self._projection.node(self._context.peer) is not None

    def _list_parts(self) -> dict[Digest, type[Message]]:
        """Returns the stored parts. It opens only the files that are new, because the log's leaves grow in number. Blocks."""
        now_s = self._clock.now_s()
        new_from_s = min(self._listed_s, now_s) - SWEEP_S  # a file gets its name some time after its last byte
        parts = {}
        for digest in self._blobs.digests():
            kind = self._parts.get(digest)
            if kind is None and (self._blobs.stored_s(digest) or 0.0) >= new_from_s:
                kind = part_kind(self._blobs.path(digest))
            if kind is not None:
                parts[digest] = kind
        self._listed_s = now_s
        return parts

    def _stored_times(self, digests: Iterable[Digest]) -> dict[Digest, float | None]:
        return {digest: self._blobs.stored_s(digest) for digest in digests}

    def _follow(self, unnamed: dict[Digest, float | None]) -> None:
        """Counts how long each part has been unnamed. The time of passes that were left out does not count."""
        gap_s = self._clock.now_s() - self._passed_s  # the monotonic clock sleeps with the machine
        self._passed_s += gap_s
        cursor = self._projection.cursor()
        last_event = min((block.number for block in cursor.known if block.rv == cursor.rv), default=0)
        before = self._unnamed if 0 <= gap_s <= GAP_MAX_S else {}
        self._unnamed = {}
        for digest, stored_s in unnamed.items():
            if digest in before and before[digest].stored_s == stored_s:
                self._unnamed[digest] = before[digest]
                self._unnamed[digest].waited_s += min(gap_s, SWEEP_S)
            elif stored_s is not None:
                self._unnamed[digest] = _UnnamedPart(self._parts[digest], stored_s, last_event)

    async def _is_due(self, digest: Digest, part: _UnnamedPart) -> bool:
        if part.waited_s < KEPT_S or (part.waited_s < UNDO_S and not self._is_final(part.block)):
            return False
        tip = self._projection.tip()
        if tip is not None and min(self._clock.now_s(), tip.timestamp_s) - part.stored_s >= UNCLAIMED_S:
            return True
        if part.kind is Body or digest not in self._released:
            return False
        if part.owners is None:
            part.owners = await asyncio.to_thread(part_owners, self._blobs.path(digest), part.kind)
        return any(self._released[digest].get(owner) == part.stored_s for owner in part.owners)

    def _is_final(self, block: int) -> bool:
        return block <= self._projection.finality(self._context.finality())

    async def _remove(self, due: list[Digest]) -> None:
        """Removes those of ``due`` that were neither named nor stored again since the pass began."""
        revision = None
        named: set[Digest] = set()
        for start in range(0, len(due), REMOVED_AT_ONCE):
            if revision != self._projection.revision:
                revision = self._projection.revision
                named = named_contents(self._projection)
            for digest in due[start : start + REMOVED_AT_ONCE]:
                if self._unnamed.pop(digest).stored_s == self._blobs.stored_s(digest) and digest not in named:
                    self._drop(digest)
            await asyncio.sleep(0)

    def _drop(self, digest: Digest) -> None:
        try:
            self._blobs.drop(digest)
        except OSError as error:
            log.warning("a content cannot be removed: %s. Check the disk for errors", error)
        else:
            log.debug("removed the content %s, which nothing names", digest.hex()[:16])
