"""Gives notice to the guests that the terms exclude, moves those that can move, and ends the rest at their deadline.

An ended replica waits like any other that has no node, and its claims stay. Only the terms keep it away, so it returns as soon
as they allow it.
"""

import logging
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from msgspec import structs

from veil.base.types import NOTHING, Figures, ReplicaKey
from veil.errors import RuntimeUnavailable
from veil.host.agent.ports import UseMeter
from veil.host.lending.notices import WORDS, GuestPlace, decide_notices
from veil.host.lending.stays import Stay, follow_stays
from veil.host.lending.terms import WHATEVER_IS_FREE
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode
from veil.model.wire.objects import Resources
from veil.model.wire.steering import Steering
from veil.node.draining import Draining
from veil.node.guests import Guests
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.service import PlacementService

log = logging.getLogger(__name__)

PERIOD_S = 1.0
MEASURE_S = 20.0

START_S = 60.0
"""How long a node that starts waits for the chain, and for its agent to say which replicas have finished meanwhile."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LendingNode:
    """Holds the parts of the node that :class:`Reclaiming` uses."""

    guests: Guests
    placement: PlacementService
    draining: Draining
    meter: UseMeter
    busy_slots: Callable[[], Collection[ReplicaKey]]
    used_disk_bytes: Callable[[], Mapping[ReplicaKey, int]] = dict
    quota: Callable[[], Figures] | None = None
    """Only a Kubernetes member has one. It is nothing until the node has read it."""


class Reclaiming:
    """Carries out :func:`veil.host.lending.notices.decide_notices`. :meth:`sync` is level-triggered."""

    def __init__(self, node: LendingNode) -> None:
        self._node = node
        self._guests = node.guests
        self._book = node.guests.book
        self._placement = node.placement
        self._local = node.placement.local
        self._waits_until_s = self._local.now() + START_S
        self._used_bytes: Counter[ReplicaKey] = Counter()

    def unfinished_bindings(self) -> list[Binding]:
        """Returns the bindings that hold room, the owner's too."""
        phases = ((binding, self._placement.status_of(binding.key)) for binding in self._placement.bindings())
        return [binding for binding, status in phases if status is None or status.phase not in ("Succeeded", "Failed")]

    def figures(self, binding: Binding) -> Figures:
        """Returns the room that is promised to a replica."""
        workload = find_workload(self._local.view, binding.object_id)
        overhead_bytes = self._local.traits.overhead_bytes(workload.envelope.selected_labels if workload else {})
        return decode(binding.resources, Resources).total(overhead_bytes=overhead_bytes)

    async def measure(self) -> None:
        """Reads how much memory guests use, if a share or a quota limits it."""
        workloads = frozenset(binding.object_id for binding in self._guest_bindings())
        used_bytes: Counter[ReplicaKey] = Counter()
        terms = self._guests.lending.terms
        if workloads and (terms.share is not None or terms.quotas):
            try:
                containers = await self._node.meter.used(workloads)
            except RuntimeUnavailable:  # a Kubernetes cluster need not have a metrics server; the last figures stay
                return
            for container in containers:
                used_bytes[container.key] += container.memory_bytes
        self._used_bytes = used_bytes

    async def sync(self) -> None:
        """Gives notices, and moves or ends the guests that have one.

        Without the chain the node cannot tell which organisation owns a replica, and only keeps the deadlines that it has given.
        """
        bindings = self._guest_bindings()
        has_read_chain = self._local.has_read_chain()
        is_known = all(binding.state != "bound" or self._placement.status_of(binding.key) for binding in bindings)
        if has_read_chain and is_known:
            self._waits_until_s = float("-inf")
        if self._local.now() < self._waits_until_s:
            return
        now_s = int(self._guests.clock.now_s())
        if has_read_chain:
            self._decide(bindings, now_s)
        self._carry_out([binding for binding in bindings if binding.key.text in self._book.notices], now_s)

    def _guest_bindings(self) -> list[Binding]:
        return [binding for binding in self.unfinished_bindings() if not self._guests.owns(binding.object_id)]

    def _decide(self, bindings: list[Binding], now_s: int) -> None:
        book = self._book
        guests = self._guests
        terms = self._guests.lending.terms
        if terms.share is not None and self._node.quota is not None and (quota := self._node.quota()) != NOTHING:
            terms = structs.replace(terms, share=terms.share.at_most(quota))
        if (own := guests.projection.node(self._local.peer)) is not None and own.status == "Active":
            book.is_drained = False
        present = {guests.stay_name(binding.object_id) for binding in bindings if binding.state != "reserved"}
        book.stays = follow_stays(book.stays, present, terms, now_s)
        if terms == WHATEVER_IS_FREE and not book.is_drained:
            book.notices = {}
        else:
            before = book.notices
            book.notices = decide_notices(terms, self._places(bindings, now_s), before, now_s, is_drained=book.is_drained)
            for name in sorted(book.notices.keys() - before.keys()):
                log.info("guest %s gets notice: %s", name, WORDS[book.notices[name].cause])
        book.save()

    def _places(self, bindings: list[Binding], now_s: int) -> list[GuestPlace]:
        guests = self._guests
        places = []
        for binding in bindings:
            workload = find_workload(self._local.view, binding.object_id)
            steering = workload.envelope.steering if workload else Steering()
            place = GuestPlace(
                name=binding.key.text,
                organisation=guests.organisation(binding.object_id),
                figures=self.figures(binding) if workload else NOTHING,  # a deleted one displaces no other
                stay=self._book.stays.get(guests.stay_name(binding.object_id), Stay(now_s)),
                used_memory_bytes=self._used_bytes[binding.key] if workload else 0,
                used_disk_bytes=self._node.used_disk_bytes().get(binding.key, 0),
                has_begun=binding.state != "reserved",
                has_data=steering.leaves_data,
                can_move=not (steering.belongs_to_nodes or steering.once),
                is_passing=binding.state == "superseded",
            )
            places.append(place)
        for number, (heir, figures) in enumerate(self._placement.kept_places()):
            if not guests.owns(heir):
                organisation = guests.organisation(heir)
                name = f"kept-{number}"
                places.append(
                    GuestPlace(name=name, organisation=organisation, figures=figures, stay=Stay(now_s), is_passing=True)
                )
        return places

    def _carry_out(self, bindings: list[Binding], now_s: int) -> None:
        notices = {binding.key: self._book.notices[binding.key.text] for binding in bindings}
        self._placement.give_notice({key: (notice.deadline_s, WORDS[notice.cause]) for key, notice in notices.items()})
        # a slot lets its tasks finish first
        leaving = set()
        busy = self._node.busy_slots()
        for binding in sorted(bindings, key=lambda binding: binding.key):
            if binding.state != "superseded" and now_s >= notices[binding.key].deadline_s:
                self._placement.reclaim(binding.key)
            elif binding.state != "reserved" and binding.key not in busy:
                leaving.add(binding.key)
        self._node.draining.under_notice = frozenset(leaving)
