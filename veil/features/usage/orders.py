"""Notes what the organisation's namespaces ask for, from the chain and their own sealed figures. No lender has a say in it.

An *order* is the size and the number of one template's replicas. A namespace's *peak* is the most that it has ordered in an hour.
"""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache

from veil.base.types import NamespaceId, ObjectId, namespace_of
from veil.errors import VeilError
from veil.model.store.envelopes import envelope_of
from veil.model.store.journal.amounts import HOUR_MS, SECOND_MS, Amounts
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS, Envelope
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import SealedResources, UsageTables

log = logging.getLogger(__name__)

LINGER_S = 600.0
"""For how long replicas still count as asked for after a rollout, a scaling or a deletion: they take time to stop."""

CLOCK_SLACK_MS = 5 * SECOND_MS
"""By how much the clocks of two machines may differ."""

SYNCED_COUNTER = "looked-ms"
"""The journal's counter that says in which hour the node has last noted its orders."""

_Template = tuple[ObjectId, int, bytes]
"""A workload, a template generation, and the digest of its resources."""


@dataclass(slots=True)
class _Order:
    size: Amounts
    replicas: int = 0
    seen_s: float = 0.0


class NamespaceOrders:
    def __init__(self, node: FeaturePorts) -> None:
        self._node = node
        self._peer = node.peer
        self._clock = node.clock
        self._tables = node.granted(UsageTables)
        self._peaks = self._tables.peaks
        self._open_resources = node.granted(SealedResources).open
        self._synced_ms = self._tables.counter(SYNCED_COUNTER)
        self._orders: dict[_Template, _Order] = {}
        self.active = self._peaks.namespaces()
        """The namespaces whose present peak may be more than nothing."""
        self._totals: dict[NamespaceId, Amounts] = {}
        self._written: set[tuple[int, ObjectId]] = set()
        self._node.projection.subscribe_objects(self._written.add)

    async def note_writes(self) -> None:
        """Adds what the last writes ask for, without a look at other workloads. Raises StorageUnavailable."""
        rows = [self._node.projection.object(*key) for key in self._written if key[0] == KINDS["Workload"]]
        self._written.clear()
        wanted = self._wanted_templates(filter(None, rows))
        now_ms = int(self._clock.now_s() * SECOND_MS)
        if (self._synced_ms - CLOCK_SLACK_MS) // HOUR_MS < now_ms // HOUR_MS:  # they may belong to the hour before
            await self.sync()
            return
        await asyncio.gather(*(self._fetch_size(template, wanted[template]) for template in wanted.keys() - self._orders.keys()))
        for template, envelope in wanted.items():
            order = self._orders.get(template)
            namespace = namespace_of(template[0])
            if order is None:  # its resources are still on their way
                self._written.add((KINDS["Workload"], template[0]))
            elif envelope.replicas > order.replicas:
                more = order.size.times(envelope.replicas - order.replicas)
                order.replicas = envelope.replicas
                order.seen_s = self._clock.monotonic_s()
                self._totals[namespace] = Amounts.total([more, self._totals.get(namespace, Amounts.total(()))])
                self._peaks.note(namespace, int(self._clock.now_s() * SECOND_MS), self._totals[namespace])
                self.active.add(namespace)

    async def sync(self) -> None:
        """Counts all workloads again. Raises StorageUnavailable."""
        wanted = self._wanted_templates(self._node.projection.objects(KINDS["Workload"]))
        new = wanted.keys() - self._orders.keys()
        await asyncio.gather(*(self._fetch_size(template, wanted[template]) for template in new))
        learnt = {namespace_of(template[0]) for template in new if template in self._orders}
        now_s = self._clock.monotonic_s()
        now_ms = int(self._clock.now_s() * SECOND_MS)
        holders = self._tables.holders
        held = {key[:2] for workload, _, _ in self._orders for key in holders.places_of(workload)}
        asked = defaultdict(list)
        for template, order in list(self._orders.items()):
            replicas = wanted[template].replicas if template in wanted else order.replicas if template[:2] in held else 0
            if replicas >= order.replicas or now_s > order.seen_s + LINGER_S:
                order.replicas = replicas
                order.seen_s = now_s
            if not order.replicas and template not in wanted:
                del self._orders[template]
            asked[namespace_of(template[0])].append(order.size.times(order.replicas))
        unknown = (held | {template[:2] for template in wanted}) - {template[:2] for template in self._orders}
        unsure = {namespace_of(workload) for workload, _ in unknown}  # as with an older template after a restart
        since_ms = (self._synced_ms or now_ms) - CLOCK_SLACK_MS  # a new order may be as old as the last look
        for namespace in self.active | asked.keys():
            total = Amounts.total(asked[namespace])
            self._totals[namespace] = total
            if namespace in unsure:
                total = Amounts.largest((total, self._peaks.at(namespace, now_ms)))
            if namespace in learnt and since_ms // HOUR_MS < now_ms // HOUR_MS:
                self._peaks.raise_since(namespace, since_ms, total)
            if any(self._peaks.note(namespace, now_ms, total)):
                self.active.add(namespace)
            else:
                self.active.discard(namespace)
        if self._synced_ms // HOUR_MS < now_ms // HOUR_MS:
            self._tables.raise_counter(SYNCED_COUNTER, now_ms)
        self._synced_ms = now_ms

    def _wanted_templates(self, rows: Iterable[ObjectRow]) -> dict[_Template, Envelope]:
        wanted: dict[_Template, Envelope] = {}
        keeps = cache(self._keeps_record_of)
        for row in rows:
            if keeps(namespace_of(row.object_id)) and (envelope := envelope_of(row)) and not envelope.trial:
                wanted[row.object_id, row.template_generation, envelope.resources] = envelope
        return wanted

    def _keeps_record_of(self, namespace: NamespaceId) -> bool:
        """True on the owner's home nodes, or on all of its nodes if none of them is a home."""
        access = self._node.view.access
        if not access.is_own(self._peer, namespace):
            return False
        homes = [home for home in access.homes(namespace) if access.is_own(home, namespace)]
        return not homes or self._peer in homes

    async def _fetch_size(self, template: _Template, envelope: Envelope) -> None:
        try:
            if (resources := await self._open_resources(envelope)) is not None:
                self._orders.setdefault(template, _Order(Amounts.of(resources.total())))
        except VeilError as error:
            log.debug("the resources of %s/%s are not here yet: %s", envelope.namespace, envelope.name, error.message)
