"""Counts the hours that this node lends and borrows, and answers `veil usage` for its whole organisation.

A report asks each of the organisation's nodes for its sums. The period is cut into steps, whose boundaries are the ``edges``, in
Unix milliseconds. ``counted_ms`` says up to when a machine's hours are known; one that is *behind* is reported as missing.
"""

import asyncio
import logging
from collections.abc import Mapping, Sequence

from veil.api.extension import ApiExtension
from veil.base.types import Obj, PeerId, rfc3339
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import Forbidden, Unavailable, VeilError
from veil.features.usage.borrowed import FETCH_S, BorrowedHours
from veil.features.usage.lent import LentHours
from veil.features.usage.messages import STATEMENT, SUMS, MeterSums, SumsQuestion, UsageSums
from veil.features.usage.orders import CLOCK_SLACK_MS, NamespaceOrders
from veil.features.usage.period import edges_of
from veil.features.usage.report import Record, read_record, rows_of
from veil.features.usage.statements import LenderStatements
from veil.model.store.journal.amounts import DAY_MS, SECOND_MS
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import decode, encode
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import UsageTables

log = logging.getLogger(__name__)

LENT_S = 1.0
BORROWED_S = 10.0
ORDERS_S = 60.0
TIDY_S = 3600.0
ORDERS_REST_S = 0.5
SUMS_DEADLINE_S = 3 * FETCH_S

PEAKS_KEPT_MS = 400 * DAY_MS
"""How long the peaks of what a namespace has ordered are kept, and so how late a lender can still report its hours."""


class UsageCapability(Capability):
    """Implements the API's UsageSource."""

    def __init__(self, node: FeaturePorts) -> None:
        self._node = node
        self._peer = node.peer
        self._clock = node.clock
        self._tables = node.granted(UsageTables)
        self._lent = LentHours(node)
        self._statements = LenderStatements(node, self._lent)
        self._orders = NamespaceOrders(node)
        self._borrowed = BorrowedHours(node, self._orders)

    def loops(self) -> list[Periodic]:
        return [
            Periodic("lent hours", self._lent.sync, LENT_S, needs_chain=True),
            Periodic("borrowed hours", self._borrowed.sync, BORROWED_S, needs_chain=True),
            Periodic("orders", self._orders.sync, ORDERS_S, needs_chain=True),
            Periodic(
                "new orders",
                self._orders.note_writes,
                ORDERS_S,
                rest_s=ORDERS_REST_S,
                needs_chain=True,
                woken_by_kinds=("Workload",),
            ),
            Periodic("old hours", self._tidy, TIDY_S, needs_chain=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {STATEMENT: self._statements.serve, SUMS: CheckedHandler(self._check_sums, self._serve_sums)}

    def api(self) -> ApiExtension:
        return ApiExtension(usage=self)

    async def close(self) -> None:
        try:
            self._lent.count()
        except Unavailable as error:
            log.warning("the last seconds of lending are not counted: %s", error.message)

    async def report(self, since: str, until: str) -> Obj:
        edges = edges_of(since, until, self._now_ms())
        machines = [self._peer, *self._node.view.access.siblings(self._peer)]
        answers = await asyncio.gather(*(self._record_of(machine, edges) for machine in machines))
        behind = self._former_machines(edges[0], edges[-1])
        for _, lacking in answers:
            for machine, counted_ms in lacking.items():
                behind[machine] = min(counted_ms, behind.get(machine, counted_ms))
        names: dict[str, str] = {row.id: row.display_name for row in self._node.projection.organisations()}
        times = [rfc3339(edge / SECOND_MS) for edge in edges]
        return {
            "since": times[0],
            "until": times[-1],
            **rows_of((record for record, _ in answers), len(edges) - 1, names),
            "missing": sorted((self._describe_gap(*entry) for entry in behind.items()), key=lambda entry: entry["node"]),
            "steps": times[:-1],
        }

    async def _record_of(self, machine: PeerId, edges: tuple[int, ...]) -> tuple[Record, dict[PeerId, int]]:
        """Returns a machine's record, and for each machine that is behind in it, up to when its hours are counted."""
        try:
            if machine == self._peer:
                sums = await self._sums(edges)
            else:
                answer = await self._node.mesh.request(machine, SUMS, encode(SumsQuestion(edges)), deadline_s=SUMS_DEADLINE_S)
                sums = decode(answer, UsageSums)
            return read_record(sums), {PeerId(peer): counted_ms for peer, counted_ms in sums.behind}
        except VeilError as error:
            if machine == self._peer:
                raise
            log.info("%s does not report its hours: %s", self._node.viewpoint.name_of(machine), error.message)
            return {}, {machine: 0}

    async def _check_sums(self, sender: PeerId, payload: bytes) -> SumsQuestion:
        if not self._node.view.access.are_siblings(self._peer, sender):
            raise Forbidden("a node adds up its hours only for its own organisation")
        return decode(payload, SumsQuestion)

    async def _serve_sums(self, question: SumsQuestion) -> bytes:
        return encode(await self._sums(question.edges))

    async def _sums(self, edges: Sequence[int]) -> UsageSums:
        if not self._node.follower.caught_up:
            raise Unavailable("this node is still reading the chain", hint="try again in a moment")
        self._lent.count()
        counted = {self._peer: self._lent.counted_ms} | await self._borrowed.catch_up(edges[-1])
        record = self._tables.meters
        meters = []
        for number, meter in record.meters(edges[0], edges[-1]).items():
            steps = tuple((step, hours.pack()) for step, hours in enumerate(record.hours(number, edges)) if any(hours))
            meters.append(MeterSums(meter.side, meter.machine, meter.namespace, meter.partner, meter.partner_name, steps))
            await asyncio.sleep(0)
        behind = tuple((peer, counted_ms) for peer, counted_ms in counted.items() if counted_ms < edges[-1] - CLOCK_SLACK_MS)
        return UsageSums(meters=tuple(meters), behind=behind)

    def _former_machines(self, since_ms: int, until_ms: int) -> dict[PeerId, int]:
        """Returns the nodes that may have left with hours of the period, and up to when this node has their hours."""
        own = self._node.projection.node(self._peer)
        former = {}
        for node, left_ms in self._note_departures():
            counted_ms = self._tables.meters.counted_ms(node.peer)
            is_sibling = own is not None and node.organisation == own.organisation
            if node.peer != self._peer and (is_sibling or counted_ms) and since_ms < left_ms and counted_ms < until_ms:
                former[node.peer] = counted_ms
        return former

    def _note_departures(self) -> list[tuple[NodeRow, int]]:
        """Returns each node that has left, with the time at which this node first saw that. It journals new departures."""
        departures = []
        for node in self._node.projection.nodes():
            if node.proven and node.status in ("Leaving", "Gone"):
                if not self._tables.counter(name := f"left-ms/{node.peer.hex()}/{node.registered_rv}"):
                    self._tables.raise_counter(name, self._now_ms())
                departures.append((node, self._tables.counter(name)))
        return departures

    def _describe_gap(self, machine: PeerId, counted_ms: int) -> Obj:
        if not self._node.view.access.is_member(machine):
            why = "it has left the cluster with its record"
        else:
            why = "it does not answer, or has just started; ask again when it is back"
        counted = rfc3339(counted_ms / SECOND_MS) if counted_ms else None
        return {"node": self._node.viewpoint.name_of(machine), "countedUntil": counted, "message": why}

    async def _tidy(self) -> None:
        self._note_departures()
        now_ms = self._now_ms()
        record = self._tables.meters
        peaks = self._tables.peaks
        for number in record.meters(0, now_ms):
            record.thin(number, now_ms)
            await asyncio.sleep(0)
        for namespace in peaks.namespaces():
            peaks.forget(namespace, now_ms - PEAKS_KEPT_MS)

    def _now_ms(self) -> int:
        return int(self._clock.now_s() * SECOND_MS)


CAPABILITY = UsageCapability
