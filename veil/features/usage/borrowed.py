"""Fetches the lenders' statements, and accepts as much of them as is plausible.

A *statement* lists the hours that one machine has lent to this organisation. A lender reports each moment once, and none of the
future. At any time, its machine counts for at most what the whole namespace asked for then. The rest is kept apart as disputed.
"""

import asyncio
import logging
import math
from collections import defaultdict

from veil.base.types import NamespaceId, PeerId, namespace_of
from veil.cluster.mesh.ports import PeerState
from veil.errors import VeilError, WireInvalid
from veil.features.usage.messages import STATEMENT, StatementQuestion, UsageStatement
from veil.features.usage.orders import NamespaceOrders
from veil.model.store.journal.amounts import SECOND_MS, Amounts
from veil.model.store.journal.usage import BORROWED, DISPUTED, UsageMeter, UsageSpan
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import decode, encode
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import UsageTables

log = logging.getLogger(__name__)

HOLDERS_S = 30.0
OTHERS_S = 3600.0
"""How often a node asks the lenders that have held a replica of late, and all others."""

ASKED_AT_ONCE = 32
FETCH_S = 5.0
"""How long one lender is asked at a time. A long absence can take several turns."""

STATEMENT_MAX_BYTES = 256 * 1024
ROUNDING = 1.001
"""By this factor a statement's line may exceed what the namespace asked for. A line is the difference of two large totals."""


class BorrowedHours:
    def __init__(self, node: FeaturePorts, orders: NamespaceOrders) -> None:
        self._node = node
        self._peer = node.peer
        self._clock = node.clock
        tables = node.granted(UsageTables)
        self._record = tables.meters
        self._peaks = tables.peaks
        self._orders = orders
        self._asked_s: dict[PeerId, float] = {}
        self._owing: set[PeerId] = set()
        """The lenders that have held a replica since their last whole statement."""
        self._one_at_a_time: dict[PeerId, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._holders = tables.holders
        self._holders.subscribe(lambda workload: self._note_holders(namespace_of(workload)))

    def _note_holders(self, namespace: NamespaceId) -> None:
        if namespace in self._orders.active:
            self._owing.update(self._holders.runners_of(namespace))

    async def sync(self) -> None:
        """Asks the lenders whose turn it is."""
        for namespace in self._orders.active:
            self._note_holders(namespace)
        now_s = self._clock.monotonic_s()
        alive = {member.peer for member in self._node.mesh.members() if member.state is PeerState.ALIVE}
        due = [lender for lender in self._lenders() if lender.peer in alive and self._due_s(lender) <= now_s]
        await self._fetch_from(sorted(due, key=self._due_s)[:ASKED_AT_ONCE])

    async def catch_up(self, until_ms: int) -> dict[PeerId, int]:
        """Asks each lender whose record ends earlier, and returns where each record ends then."""
        if not self._orders.active:  # a node that has just started may not have noted its first order yet
            await self._orders.sync()
        lenders = self._lenders()
        await self._fetch_from([lender for lender in lenders if self._record.counted_ms(lender.peer) < until_ms])
        return {lender.peer: self._record.counted_ms(lender.peer) for lender in lenders}

    def _due_s(self, lender: NodeRow) -> float:
        return self._asked_s.get(lender.peer, -math.inf) + (HOLDERS_S if lender.peer in self._owing else OTHERS_S)

    def _lenders(self) -> list[NodeRow]:
        """Returns the other organisations' nodes; none if no namespace here has asked for anything."""
        members = self._node.projection.members()
        if self._peer not in members or not (self._orders.active or self._peaks.namespaces()):
            return []
        return [node for node in members.values() if node.organisation != members[self._peer].organisation]

    async def _fetch_from(self, lenders: list[NodeRow]) -> None:
        if lenders:
            until_ms = int(self._clock.now_s() * SECOND_MS)
            await self._orders.sync()
            namespaces = self._peaks.namespaces()
            await asyncio.gather(*(self._fetch(lender, namespaces, until_ms) for lender in lenders))

    async def _fetch(self, lender: NodeRow, namespaces: set[NamespaceId], until_ms: int) -> None:
        peer = lender.peer
        has_more = True
        self._asked_s[peer] = self._clock.monotonic_s()
        try:
            async with asyncio.timeout(FETCH_S), self._one_at_a_time[peer]:
                while has_more and (since_ms := self._record.counted_ms(peer)) < until_ms:
                    answer = await self._node.mesh.request(peer, STATEMENT, encode(StatementQuestion(since_ms, until_ms)))
                    statement = decode(answer, UsageStatement, max_bytes=STATEMENT_MAX_BYTES)
                    _check_order(statement, since_ms, until_ms)
                    self._record.add(peer, self._spans(lender, namespaces, statement), statement.until_ms)
                    has_more = statement.has_more and statement.until_ms > since_ms
                    if not statement.lines:
                        self._owing.discard(peer)
        except (VeilError, TimeoutError) as error:
            log.debug("%s does not report what it has lent: %s", lender.name, error)

    def _spans(self, lender: NodeRow, namespaces: set[NamespaceId], statement: UsageStatement) -> list[UsageSpan]:
        """Returns the statement's hours, without the namespaces whose record other nodes keep. Raises WireInvalid."""
        spans = []
        name = self._node.guests.name_of(lender.organisation)
        for line in statement.lines:
            if line.namespace not in namespaces:
                continue
            reported = Amounts.received(line.hours)
            possible = self._peaks.possible_hours(line.namespace, line.since_ms, line.until_ms).times(ROUNDING)
            for side, hours in ((BORROWED, reported.at_most(possible)), (DISPUTED, reported.beyond(possible))):
                meter = UsageMeter(side, lender.peer, line.namespace, lender.organisation, name)
                spans.append(UsageSpan(meter, line.since_ms, line.until_ms, hours))
        return spans


def _check_order(statement: UsageStatement, since_ms: int, until_ms: int) -> None:
    """Raises WireInvalid if the statement has a moment twice, or one that was not asked for."""
    if not since_ms <= statement.until_ms <= until_ms:
        raise WireInvalid("the statement ends outside the period")
    ends_ms: dict[NamespaceId, int] = {}
    for line in statement.lines:
        if not ends_ms.get(line.namespace, since_ms) <= line.since_ms < line.until_ms <= statement.until_ms:
            raise WireInvalid("the statement's lines overlap, or lie outside its period")
        ends_ms[line.namespace] = line.until_ms
