"""Fetches ledgers from other members, for a node that was away, is new, or missed an update.

A ledger is read whole, as it is now. The updates that led there are not needed, because the newest one has a digest of the whole
state. The node believes none of it unless that update counts (:mod:`veil.cluster.channel.checking`).
"""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from weakref import WeakValueDictionary

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, ObjectId, PeerId
from veil.cluster.channel.authority import majority
from veil.cluster.channel.checking import Checking
from veil.cluster.channel.journal import ChannelJournal
from veil.cluster.channel.ledger import Ledger, assembled, key_bytes
from veil.cluster.channel.ledgers import Ledgers
from veil.cluster.channel.members import Members
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import Forbidden, Unavailable, Untrusted, VeilError
from veil.model.wire.channel import (
    LEDGER_ROWS_MAX,
    PAGE_ROWS,
    Attested,
    HeadsAnswer,
    HeadsQuestion,
    LedgerAnswer,
    LedgerHead,
    LedgerQuestion,
    Row,
)
from veil.model.wire.codec import decode, digest, encode

log = logging.getLogger(__name__)

HEADS = "channel-heads/1"
LEDGER = "channel-ledger/1"
ASK_DEADLINE_S = 5.0
READS = 3
"""How often a node starts to read a ledger that keeps changing while it is read."""

FIRST_ASKED_MAX = 16
"""How many members a node with a new journal asks at most."""

RESTING_SYNCS = 12
"""While a standby channel is not in use, a small member compares ledgers only once in this many syncs."""

RETURN_MAX_S = 30.0
"""How long a node tries to learn what a standby channel has certified. Then it works with what the chain says."""

RETURN_AGAIN_S = 0.5

HEARING_MAX_S = 20.0
"""How long one member may take to show its ledgers before a removal."""

SILENT_MAX_S = 86_400.0
"""How long a removal that asks for all signers waits for a silent one, while enough others answer."""

SILENCE_STEP_MAX_S = 600.0
"""One unanswered question adds at most this to a signer's silence: this node may have been away since the last one."""

Confirm = Callable[[Attested], Awaitable[bytes]]
"""Returns this node's own receipt for the newest update of a ledger; empty if it gives none."""


class CatchingUp:
    """Asks other members for their ledgers, and serves this node's.

    :class:`veil.cluster.channel.channel.Channel` sets ``confirm``.
    """

    def __init__(self, *, mesh: Mesh, members: Members, journal: ChannelJournal, ledgers: Ledgers, checking: Checking) -> None:
        self._mesh = mesh
        self._members = members
        self._journal = journal
        self._ledgers = ledgers
        self._checking = checking
        self._reading = WeakValueDictionary[tuple[PeerId, NamespaceId], asyncio.Lock]()
        self.confirm: Confirm = _no_receipt
        self.has_ledgers = asyncio.Event()
        """:meth:`after_absence` sets this event. It is cleared when this node may have missed updates."""
        self._syncs = 0
        self.awaited: dict[NamespaceId, set[PeerId]] = {}
        """The nodes for which the last :meth:`fetch_all` failed, by namespace. This node stands for a doubt about its ledger."""
        self._silent_s: dict[PeerId, float] = {}
        self._counted_s = 0.0
        mesh.serve(HEADS, CheckedHandler(any_member, self._serve_heads))
        mesh.serve(LEDGER, CheckedHandler(any_member, self._serve_ledger))

    # asking

    async def sync(self) -> None:
        """Compares ledgers with one random member. A node with a new journal compares with up to FIRST_ASKED_MAX.

        No member asks a small member, and a small member asks less often unless the chain stands.
        """
        small = {member.peer for member in self._mesh.members() if member.is_small}
        others = [peer for peer in self._members.alive() if peer != self._members.own and peer not in small]
        self._syncs += 1
        may_rest = self._members.own in small and self._members.is_standby and not self._members.stands()
        if self._journal.is_new:
            await self._begin(random.sample(others, min(len(others), FIRST_ASKED_MAX)))
        elif others and not (may_rest and self._syncs % RESTING_SYNCS):
            await self._compare(random.choice(others))  # noqa: S311 - any member will do

    async def after_absence(self) -> None:
        """Fetches what a standby channel has certified. It also waits for slow organisations: the quickest may lie."""
        await self._hear_majority()
        self.has_ledgers.set()

    async def fetch_all(self, namespaces: Collection[NamespaceId], *, all_signers: bool = False) -> bool:
        """Asks the signers of ``namespaces`` once. True if this node then has all that enough of them show.

        A signer that lies, or lacks a write's certificate, can hide the write while the others that have it are silent.
        ``all_signers`` waits for each of those, up to SILENT_MAX_S.
        """
        own = self._members.own
        signers = {namespace: {seat.peer for seat in self._members.seats(namespace)} for namespace in namespaces}
        writers = {namespace: self._writer_of(namespace) for namespace in namespaces}
        peers = set[PeerId]().union(*signers.values(), *writers.values())
        signed = {namespace: self._signed_number(namespace) for namespace in namespaces if own in signers[namespace]}
        witnesses = self._witnesses() if own in peers and not self._members.is_standby else set()
        heard = await self.hear(peers | witnesses, namespaces)
        unchecked = set() if self._members.is_standby else {ledger.namespace for ledger in self._ledgers.unchecked()}
        self.awaited = {}
        for namespace, seats in signers.items():
            if seats and len(seats & heard) < self._enough_of(len(seats)):
                self.awaited[namespace] = seats - heard
            elif writers[namespace] - heard and self._may_have_only_copy(seats - heard, writers[namespace]):
                self.awaited[namespace] = (writers[namespace] | seats) - heard
            elif namespace in unchecked or signed.get(namespace, 0) > self._ledgers.of(namespace).number:
                self.awaited[namespace] = {own}
            elif own in seats and witnesses and heard <= {own}:
                self.awaited[namespace] = witnesses
        if all_signers and not self.awaited:
            silent = self._count_silence(peers - heard)
            self.awaited = {namespace: seats & silent for namespace, seats in signers.items() if seats & silent}
        return not self.awaited

    def _writer_of(self, namespace: NamespaceId) -> set[PeerId]:
        """Returns the namespace's writer on standby; nothing if it has none."""
        return set(self._members.own_homes(namespace)[:1]) if self._members.is_standby else set()

    def _may_have_only_copy(self, silent: set[PeerId], writer: set[PeerId]) -> bool:
        """True if one of the ``silent`` seats is of another organisation than the writer."""
        return any(silent.intersection(self._members.other_organisations(peer)) for peer in writer)

    def _enough_of(self, seats: int) -> int:
        """Returns how many signers have to answer. Half include one of every majority, but cannot complete its update."""
        return (seats + 1) // 2 if self._members.is_standby else seats // 2 + 1

    def _signed_number(self, namespace: NamespaceId) -> int:
        """Returns the number of the last update that this node has signed, if that can still be completed; else 0."""
        update = self._journal.last_signed(namespace)
        return update.number if update is not None and not self._members.is_standby else 0

    def _witnesses(self) -> set[PeerId]:
        """Returns further members to ask, living ones first. A home node may be new in that role, or have lost its journal."""
        alive = set(self._members.alive())
        others = [member.peer for member in self._mesh.members() if member.peer != self._members.own and not member.is_small]
        others = [peer for peer in others if peer in alive] or others
        return set(random.sample(others, min(len(others), FIRST_ASKED_MAX)))

    async def hear(self, peers: set[PeerId], namespaces: Collection[NamespaceId], *, unless_refused: bool = False) -> set[PeerId]:
        """Returns the nodes whose ledgers of ``namespaces`` this node has after asking ``peers``.

        ``unless_refused`` leaves out ledgers whose writer lacks the right.
        """
        heard = set() if self._journal.is_new else {self._members.own}

        async def hear(peer: PeerId) -> None:
            with suppress(TimeoutError):
                async with asyncio.timeout(HEARING_MAX_S):
                    if await self._read_ahead(peer, namespaces, unless_refused=unless_refused) == set():
                        heard.add(peer)

        await asyncio.gather(*map(hear, peers - {self._members.own}))
        return heard

    def _count_silence(self, unheard: set[PeerId]) -> set[PeerId]:
        """Returns those of ``unheard`` that have been silent for less than SILENT_MAX_S."""
        now_s = asyncio.get_running_loop().time()
        step_s = min(now_s - self._counted_s, SILENCE_STEP_MAX_S)
        self._counted_s = now_s
        self._silent_s = {peer: self._silent_s.get(peer, -step_s) + step_s for peer in unheard}
        return {peer for peer in unheard if self._silent_s[peer] < SILENT_MAX_S}

    async def _hear_majority(self) -> None:
        """Compares ledgers with so many organisations that the silent ones are no majority.

        It gives up after RETURN_MAX_S. Once it has heard enough of them, it waits ASK_DEADLINE_S for the rest.
        """
        seats = self._members.organisations()
        unheard = {seat.peer for seat in seats} - ({self._members.own} if not self._journal.is_new or len(seats) == 1 else set())

        async def hear(peer: PeerId) -> None:
            while not await self._compare(peer, whole=True):  # noqa: ASYNC110 - the mesh may still be connecting
                await asyncio.sleep(RETURN_AGAIN_S)

        requests = [asyncio.create_task(hear(peer)) for peer in unheard - {self._members.own}]
        try:
            async with asyncio.timeout(RETURN_MAX_S):
                while len(unheard) - sum(task.done() for task in requests) >= majority(seats):
                    await asyncio.wait([task for task in requests if not task.done()], return_when=asyncio.FIRST_COMPLETED)
            if requests:
                await asyncio.wait(requests, timeout=ASK_DEADLINE_S)
        except TimeoutError:
            log.warning("too few organisations say what was written during a standstill: this node goes by the chain")
        finally:
            for task in requests:
                task.cancel()

    async def _begin(self, others: list[PeerId]) -> None:
        """Learns from ``others`` which update numbers a new journal must not sign for.

        Before its journal was lost, this node signed at most the number after the newest that others know. Members that do not
        answer may run an earlier release, so half of them are enough.
        """
        if not others and self._members.are_unknown:
            return
        answered = await asyncio.gather(*(self._compare(peer) for peer in others))
        if 2 * sum(answered) >= len(others):
            ledgers = self._ledgers.all()
            shared = [ledger for ledger in ledgers if len(self._members.seats(ledger.namespace)) > 1]
            self._journal.pass_over([(ledger.namespace, ledger.number + 1) for ledger in shared])

    async def _compare(self, peer: PeerId, *, whole: bool = False) -> bool:
        """Reads what is ahead at ``peer``. True if it answered, and with ``whole`` only if all of that was read."""
        unread = await self._read_ahead(peer)
        return unread is not None and not (whole and unread)

    async def _read_ahead(
        self, peer: PeerId, only: Collection[NamespaceId] | None = None, *, unless_refused: bool = False
    ) -> set[NamespaceId] | None:
        """Reads what is ahead at ``peer``. Returns the namespaces in which it still is; None if it did not answer."""
        own = HeadsAnswer(heads=self._ledgers.ends())
        try:
            reply = await self._mesh.request(peer, HEADS, encode(HeadsQuestion(known=digest(own))), deadline_s=ASK_DEADLINE_S)
            heads = decode(reply, HeadsAnswer).heads or ()
        except VeilError as error:
            log.info("%s does not say where the ledgers end: %s", peer_id_text(peer)[-8:], error.message)
            return None
        heads = tuple(head for head in heads if only is None or head.namespace in only)
        unread = set[NamespaceId]()
        for head in heads:
            is_refused = self.is_ahead(head) and not await self.read(peer, head.namespace)
            if self.is_ahead(head) and not (is_refused and (unless_refused or self._has_no_heir(head.namespace))):
                unread.add(head.namespace)
        return unread

    def _has_no_heir(self, namespace: NamespaceId) -> bool:
        """True if no home node can take over a standby ledger whose writer has left."""
        return self._members.is_standby and not self._members.own_homes(namespace)

    def is_ahead(self, head: LedgerHead) -> bool:
        """True if ``head`` is later than this node's copy of that ledger, and its namespace exists."""
        return head.number > self._ledgers.of(head.namespace).number and bool(self._members.generation(head.namespace))

    async def read(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """Adopts ``peer``'s ledger of a namespace, if it is ahead and certified. An error is logged, not raised.

        Returns False if the ledger's writer lacks the right. A slow member holds up no reading at another one.
        """
        async with self._reading.setdefault((peer, namespace), asyncio.Lock()):
            try:
                ledger = await self._read(peer, namespace)
                if ledger is None:
                    return True
                head = await self._certified_head(ledger)
                if self.is_ahead(ledger.end):
                    self._ledgers.adopt(Ledger(namespace, head, ledger.floor, ledger.rows))
            except VeilError as error:
                if isinstance(error, Forbidden) and self._members.generation(namespace):
                    self._ledgers.refused.add(namespace)
                log.warning("the ledger of 0x%s at %s: %s", namespace.hex(), peer_id_text(peer)[-8:], error.message)
                return not isinstance(error, Forbidden)
        return True

    async def _read(self, peer: PeerId, namespace: NamespaceId) -> Ledger | None:
        """Reads all pages of ``peer``'s ledger. Returns None if it is not ahead of this node's. Raises Untrusted, Unavailable."""
        for _ in range(READS):
            first = await self._page(peer, namespace, b"")
            if first.head is None or first.head.update.namespace != namespace:
                return None
            if first.head.update.number <= self._ledgers.of(namespace).number:
                return None
            page = first
            rows = list[Row](first.rows)
            while page.more and page.rows and page.head is not None and page.head.update == first.head.update:
                if len(rows) >= LEDGER_ROWS_MAX or len(page.rows) < PAGE_ROWS:
                    raise Untrusted("a ledger without an end")
                last = rows[-1]
                page = await self._page(peer, namespace, key_bytes((last.kind, ObjectId(last.object_id))))
                rows += page.rows
            if page.head is not None and page.head.update == first.head.update:
                return assembled(first.head, first.floor, rows)
        raise Unavailable("it changes faster than it can be read")

    async def _page(self, peer: PeerId, namespace: NamespaceId, after: bytes) -> LedgerAnswer:
        question = encode(LedgerQuestion(namespace=namespace, after=after))
        return decode(await self._mesh.request(peer, LEDGER, question, deadline_s=ASK_DEADLINE_S), LedgerAnswer)

    async def _certified_head(self, ledger: Ledger) -> Attested:
        """Returns the ledger's newest update with signatures that this node accepts.

        If home nodes or rights have changed since the update, it asks the present home nodes. Raises what the check raises.
        """
        head = ledger.head
        assert head is not None, "an empty ledger was read"
        replaced = [row for key, row in self._ledgers.of(ledger.namespace).rows.items() if key not in ledger.rows]
        rows = [*ledger.rows.values(), *replaced]
        try:
            await self._checking.check(head, rows)
        except Untrusted, Forbidden:
            if self._checking.needs_no_receipts(head.update):
                raise
            for seat in (seats := self._members.seats(ledger.namespace)):
                try:
                    seat_head = (await self._page(seat.peer, ledger.namespace, b"")).head
                except VeilError:
                    continue
                if seat_head is not None and seat_head.update == head.update:
                    signed = head if self._checking.writer_counts(head, rows) else seat_head
                    head = self._checking.joined(signed, (*head.receipts, *seat_head.receipts), seats)
            await self._checking.check(head, rows)
        return head

    # answering

    async def _serve_heads(self, request: AdmittedRequest[bytes]) -> bytes:
        heads = self._ledgers.ends()
        if self._members.has_no_writer(request.sender):  # it cannot read a writer's ledger, and needs none that is closed
            heads = tuple(head for head in heads if not self._ledgers.of(head.namespace).is_closed)
        answer = HeadsAnswer(heads=heads)
        return encode(HeadsAnswer(heads=None) if decode(request.body, HeadsQuestion).known == digest(answer) else answer)

    async def _serve_ledger(self, request: AdmittedRequest[bytes]) -> bytes:
        question = decode(request.body, LedgerQuestion)
        ledger = self._ledgers.of(question.namespace)
        if ledger.head is None:
            return encode(LedgerAnswer(head=None))
        head = ledger.head
        if not question.after and self._checking.has_read_chain and not self._checking.needs_no_receipts(head.update):
            head = await self._checking.with_present_writer(head, ledger.rows.values())
            if receipt := await self.confirm(head):
                head = self._checking.joined(head, [receipt], self._members.seats(question.namespace))
            self._ledgers.confirm(head)
        rows, more = ledger.page(question.after, PAGE_ROWS)
        return encode(LedgerAnswer(head=head, floor=ledger.floor, rows=rows, more=more))


async def _no_receipt(head: Attested) -> bytes:
    return b""
