"""Fetches ledgers from other members, for a node that was away, is new, or missed an update.

A ledger is read whole, as it is now. The updates that led there are not needed, because the newest one has a digest of the whole
state. The node believes none of it unless a majority of the home nodes has signed for that update.
"""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Collection, Sequence

from veil.chain.transactions.batching import Batcher
from veil.channel.authority import majority
from veil.channel.checking import Checking
from veil.channel.journal import ChannelJournal
from veil.channel.ledger import Ledger, assembled, key_bytes
from veil.channel.ledgers import Ledgers
from veil.channel.members import Members
from veil.errors import Forbidden, Unavailable, Untrusted, VeilError
from veil.identity import peer_id_text
from veil.mesh.ports import Mesh
from veil.types import NamespaceId, ObjectId, PeerId
from veil.wire.channel import (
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
from veil.wire.codec import decode, digest, encode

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

Confirm = Callable[[Attested], Awaitable[bytes]]
"""Returns this node's own receipt for the newest update of a ledger; empty if it gives none."""


class CatchingUp:
    """Asks other members for their ledgers, and serves this node's. :class:`veil.channel.channel.Channel` sets ``confirm``."""

    def __init__(self, *, mesh: Mesh, members: Members, journal: ChannelJournal, ledgers: Ledgers, checking: Checking) -> None:
        self._mesh = mesh
        self._members = members
        self._journal = journal
        self._ledgers = ledgers
        self._checking = checking
        self._reading: dict[NamespaceId, asyncio.Lock] = {}
        self.confirm: Confirm = _no_receipt
        self.has_ledgers = asyncio.Event()
        """:meth:`after_absence` sets this event. It is cleared when this node may have missed updates."""
        self._has_given_up = False
        self._syncs = 0
        self._check_batcher = Batcher[None, None](self._check, most=LEDGER_ROWS_MAX, name="compare the ledgers")
        mesh.serve(HEADS, self._serve_heads)
        mesh.serve(LEDGER, self._serve_ledger)

    async def close(self) -> None:
        await self._check_batcher.close()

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
        await self._hear_majority(RETURN_MAX_S, others_s=ASK_DEADLINE_S)
        self.has_ledgers.set()

    async def before_transaction(self) -> None:
        """Fetches what a standby channel has certified, in one round trip that simultaneous writes share.

        Every transaction needs this, because no clock tells a paused machine that it was away.
        """
        await self._check_batcher(None)

    async def fetch_all(self, namespaces: Collection[NamespaceId]) -> bool:
        """Asks the signers of ``namespaces`` once. True if this node then has every write that was acknowledged before the call.

        That is so if the signers that it did not hear are too few to certify anything.
        """
        signers = {self._members.seats(namespace) for namespace in namespaces}
        others = {seat.peer for seats in signers for seat in seats} - {self._members.own}
        heard = set() if self._journal.is_new else {self._members.own}

        async def hear(peer: PeerId) -> None:
            unread = await self._read_ahead(peer)
            if unread is not None and unread.isdisjoint(namespaces):
                heard.add(peer)

        await asyncio.gather(*map(hear, others))
        return all(sum(seat.peer not in heard for seat in seats) < majority(seats) for seats in signers)

    async def _check(self, writes: Sequence[None]) -> list[Exception | None]:
        await self._hear_majority(RETURN_AGAIN_S if self._has_given_up else RETURN_MAX_S, others_s=0.0)
        return list(writes)

    async def _hear_majority(self, within_s: float, *, others_s: float) -> None:
        """Compares ledgers with so many organisations that one of them has each write that a standby channel has acknowledged.

        It gives up after ``within_s``. Once it has heard enough of them, it waits ``others_s`` for the rest.
        """
        seats = self._members.organisations()
        unheard = {seat.peer for seat in seats} - ({self._members.own} if not self._journal.is_new or len(seats) == 1 else set())

        async def hear(peer: PeerId) -> None:
            while not await self._compare(peer, whole=True):  # noqa: ASYNC110 - the mesh may still be connecting
                await asyncio.sleep(RETURN_AGAIN_S)

        requests = [asyncio.create_task(hear(peer)) for peer in unheard - {self._members.own}]
        try:
            async with asyncio.timeout(within_s):
                while len(unheard) - sum(task.done() for task in requests) >= majority(seats):
                    await asyncio.wait([task for task in requests if not task.done()], return_when=asyncio.FIRST_COMPLETED)
            if requests:
                await asyncio.wait(requests, timeout=others_s)
            self._has_given_up = False
        except TimeoutError:
            if not self._has_given_up:
                log.warning("too few organisations say what was written during a standstill: this node goes by the chain")
            self._has_given_up = True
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

    async def _read_ahead(self, peer: PeerId) -> set[NamespaceId] | None:
        """Reads what is ahead at ``peer``. Returns the namespaces in which it still is; None if it did not answer."""
        own = HeadsAnswer(heads=self._ledgers.ends())
        try:
            reply = await self._mesh.request(peer, HEADS, encode(HeadsQuestion(known=digest(own))), deadline_s=ASK_DEADLINE_S)
            heads = decode(reply, HeadsAnswer).heads or ()
        except VeilError as error:
            log.info("%s does not say where the ledgers end: %s", peer_id_text(peer)[-8:], error.message)
            return None
        for head in heads:
            if self.is_ahead(head):
                await self.read(peer, head.namespace)
        return {head.namespace for head in heads if self.is_ahead(head)}

    def is_ahead(self, head: LedgerHead) -> bool:
        """True if ``head`` is later than this node's copy of that ledger, and its namespace exists."""
        return head.number > self._ledgers.of(head.namespace).number and bool(self._members.generation(head.namespace))

    async def read(self, peer: PeerId, namespace: NamespaceId) -> None:
        """Adopts ``peer``'s ledger of a namespace, if it is ahead and certified. An error is logged, not raised."""
        async with self._reading.setdefault(namespace, asyncio.Lock()):
            try:
                ledger = await self._read(peer, namespace)
                if ledger is None:
                    return
                head = await self._certified_head(ledger)
                if self.is_ahead(ledger.end):
                    self._ledgers.adopt(Ledger(namespace, head, ledger.floor, ledger.rows))
            except VeilError as error:
                if isinstance(error, Forbidden) and self._members.generation(namespace):
                    self._ledgers.refused.add(namespace)
                log.warning("the ledger of 0x%s at %s: %s", namespace.hex(), peer_id_text(peer)[-8:], error.message)

    async def _read(self, peer: PeerId, namespace: NamespaceId) -> Ledger | None:
        """Reads all pages of ``peer``'s ledger. Returns None if it is not ahead of this node's. Raises Untrusted, Unavailable."""
        for _ in range(READS):
            first = await self._page(peer, namespace, b"")
            if first.head is None or first.head.update.namespace != namespace:
                return None
            if first.head.update.number <= self._ledgers.of(namespace).number:
                return None
            page, rows = first, list[Row](first.rows)
            while page.more and page.rows and page.head is not None and page.head.update == first.head.update:
                if len(rows) >= LEDGER_ROWS_MAX:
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
        except (Untrusted, Forbidden):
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

    async def _serve_heads(self, sender: PeerId, payload: bytes) -> bytes:
        answer = HeadsAnswer(heads=self._ledgers.ends())
        return encode(HeadsAnswer(heads=None) if decode(payload, HeadsQuestion).known == digest(answer) else answer)

    async def _serve_ledger(self, sender: PeerId, payload: bytes) -> bytes:
        question = decode(payload, LedgerQuestion)
        ledger = self._ledgers.of(question.namespace)
        if ledger.head is None:
            return encode(LedgerAnswer(head=None))
        head = ledger.head
        if not question.after and self._checking.has_read_chain:
            head = await self._checking.with_present_writer(head, ledger.rows.values())
            if receipt := await self.confirm(head):
                head = self._checking.joined(head, [receipt], self._members.seats(question.namespace))
            self._ledgers.confirm(head)
        rows, more = ledger.page(question.after, PAGE_ROWS)
        return encode(LedgerAnswer(head=head, floor=ledger.floor, rows=rows, more=more))


async def _no_receipt(head: Attested) -> bytes:
    return b""
