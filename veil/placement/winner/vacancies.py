"""A node keeps the room of a replica that has ended for its successor, which then needs no decision.

The successor is the workload's next template, a Job's next replica, or a CronJob's next run. A pool's places are kept from the
start. Each ends by itself, and only memory has it: after a restart the successor is placed by a round.
"""

from collections.abc import Callable, Hashable
from dataclasses import dataclass

from veil.placement.effects import Effects
from veil.placement.local import Local
from veil.placement.log import takeovers
from veil.placement.log.leaves import hash_of, key_of
from veil.placement.ports import CapacityPort
from veil.placement.rules.eligibility import Anchored, anchored
from veil.placement.rules.ranking import shard_of
from veil.placement.rules.rooms import Rooms
from veil.placement.winner.holdings import Holdings
from veil.placement.winner.renewals import bound_of
from veil.store.journal import Binding
from veil.types import Digest, Figures, ObjectId, ReplicaKey, namespace_of
from veil.wire.codec import decode
from veil.wire.objects import Resources
from veil.wire.placement.next_run import PLACE_KEPT_MAX_S
from veil.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, Bound, InstanceStatus
from veil.wire.placement.takeovers import OfferedPlaces


@dataclass(slots=True)
class _Tenant:
    """Holds what is noted of a replica while its template is the chain's. Times are monotonic."""

    wishes: Hashable
    overhead_bytes: int
    until_s: float
    """When a pool's place ends; infinite for a replica."""
    is_well: bool = False
    """True if it was ready when it last ran. Otherwise this node may be what ails it."""


@dataclass(slots=True)
class _Vacancy:
    place: Bound
    figures: Figures
    wishes: Hashable
    heir: ObjectId
    until_s: float


class Vacancies:
    """Holds the places that wait for a successor. ``freed`` is called with the heir of one that ends unused."""

    def __init__(
        self, local: Local, capacity: CapacityPort, rooms: Rooms, holdings: Holdings, freed: Callable[[ObjectId], None]
    ) -> None:
        self.local = local
        self._capacity = capacity
        self._rooms = rooms
        self._holdings = holdings
        self._freed = freed
        self._tenants: dict[ReplicaKey, _Tenant] = {}
        self._vacant: dict[Digest, _Vacancy] = {}
        """By the hash of their leaves."""
        self._offer_s = 0.0

    # how a place falls vacant

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Takes the agent's word on a replica."""
        if (tenant := self._tenants.get(key)) is not None and status.phase == "Running":
            tenant.is_well = status.ready
        if status.phase == "Succeeded":
            self._keep(key, has_succeeded=True)

    def stopped(self, key: ReplicaKey) -> None:
        """Takes the word that nothing of a replica runs, before its binding goes."""
        self._keep(key, has_succeeded=False)

    def _keep(self, key: ReplicaKey, *, has_succeeded: bool) -> None:
        binding, tenant = self._holdings.get(key), self._tenants.get(key)
        if binding is None or tenant is None or binding.state == "reserved":
            return
        del self._tenants[key]
        found, place = anchored(self.local.view, key.object_id), bound_of(binding.bound)
        if found is None or not isinstance(place, Bound) or not (has_succeeded or tenant.is_well):
            return
        if found.generation != key.generation:
            heir = found.object_id if found.envelope.replicas and takeovers.wishes_of(found.envelope) == tenant.wishes else None
        elif has_succeeded:
            heir = found.object_id if takeovers.has_more_to_run(found.envelope) else takeovers.next_run_of(found)
        else:
            heir = None
        if heir is not None and takeovers.can_take_over(found.envelope):
            is_small = takeovers.fits_place(decode(binding.resources, Resources).total(), takeovers.SMALL)
            kept_s = self.local.settings.lease_s + (PLACE_KEPT_MAX_S if heir != found.object_id and is_small else 0)
            vacancy = _Vacancy(place, _figures(binding, tenant), tenant.wishes, heir, self.local.now() + kept_s)
            self._vacant[hash_of(place.leaf)], self._offer_s = vacancy, 0.0
            self._capacity.restore(_room_of(place), vacancy.figures)

    def kept(self) -> list[tuple[ObjectId, Figures]]:
        """Returns each vacant place's heir and size."""
        return [(vacancy.heir, vacancy.figures) for vacancy in self._vacant.values()]

    # how it is taken

    def has(self, place: Bound, heir: Anchored) -> bool:
        """True if the place is free for a replica of ``heir``, whose size is not known yet."""
        vacancy = self._of(place, heir)
        return vacancy is not None and vacancy.wishes == takeovers.wishes_of(heir.envelope)

    def fits(self, place: Bound, heir: Anchored, figures: Figures) -> bool:
        """True if the place is free, and no smaller than ``figures``."""
        vacancy = self._of(place, heir)
        return vacancy is not None and takeovers.fits_place(figures, vacancy.figures)

    def _of(self, place: Bound, heir: Anchored) -> _Vacancy | None:
        if (vacancy := self._vacant.get(hash_of(place.leaf))) is not None:
            return vacancy if vacancy.heir == heir.object_id else None
        binding, tenant = self._holdings.get(key_of(place.leaf)), self._tenants.get(key_of(place.leaf))
        if binding is None or tenant is None or tenant.until_s == float("inf") or not binding.bound:
            return None
        is_this = bound_of(binding.bound).leaf == place.leaf and namespace_of(place.leaf.object_id) == namespace_of(
            heir.object_id
        )
        return _Vacancy(place, _figures(binding, tenant), tenant.wishes, heir.object_id, tenant.until_s) if is_this else None

    def use(self, place: Bound) -> Effects:
        """Frees the room of a place that fits, for the reservation that follows at once."""
        if self._vacant.pop(hash_of(place.leaf), None) is None:
            return self._holdings.release(key_of(place.leaf))
        self._capacity.release(_room_of(place))
        return []

    # how it ends

    def free_for(self, heir: bytes) -> Figures:
        """Returns the room that a round may give a workload: what is free, and what is kept for it."""
        room = self._rooms.of(ObjectId(heir))
        return sum((vacancy.figures for vacancy in self._vacant.values() if vacancy.heir == heir and not room.closed), room.free)

    def give_up(self, heir: bytes) -> bool:
        """Frees what is kept for a workload whose replicas need that room in another form; True if there was any."""
        kept = [one for one in self._vacant.values() if one.heir == heir]
        for vacancy in kept:
            self._free(vacancy)
        return bool(kept)

    def _free(self, vacancy: _Vacancy) -> None:
        del self._vacant[hash_of(vacancy.place.leaf)]
        self._capacity.release(_room_of(vacancy.place))
        self._freed(vacancy.heir)

    def tick(self) -> Effects:
        """Notes new replicas, ends what is over, and tells the coordinators of next runs."""
        now = self.local.now()
        self._note_tenants()
        for vacancy in list(self._vacant.values()):
            if vacancy.heir != vacancy.place.leaf.object_id and anchored(self.local.view, vacancy.heir) is not None:
                vacancy.until_s = min(vacancy.until_s, now + self.local.settings.lease_s)
            if now >= vacancy.until_s or not self._is_needed(vacancy):
                self._free(vacancy)
        over = [key for key, tenant in self._tenants.items() if now >= tenant.until_s]
        return [effect for key in over for effect in self._holdings.release(key)] + self._offer()

    def _is_needed(self, vacancy: _Vacancy) -> bool:
        found = anchored(self.local.view, ObjectId(vacancy.place.leaf.object_id))
        if found is None or not found.envelope.replicas:
            return False
        is_own_job = vacancy.heir == found.object_id and found.generation == vacancy.place.leaf.generation
        return not is_own_job or takeovers.has_more_to_run(found.envelope)

    def _note_tenants(self) -> None:
        before, self._tenants = self._tenants, {}
        if not takeovers.are_allowed(self.local.view):
            return
        self._tenants = {key: tenant for key, tenant in before.items() if self._holdings.get(key) is not None}
        for binding in self._holdings.unfinished():
            found = anchored(self.local.view, binding.object_id) if binding.key not in before else None
            if found is not None and found.generation == binding.generation:
                overhead_bytes = self.local.traits.overhead_bytes(found.envelope.selected_labels)
                until_s = self.local.now() + takeovers.POOL_MAX_S if found.envelope.pool else float("inf")
                self._tenants[binding.key] = _Tenant(takeovers.wishes_of(found.envelope), overhead_bytes, until_s)

    def _offer(self) -> Effects:
        """Tells them ahead of the run, and again and again: the coordinator may change until then."""
        if self.local.now() < self._offer_s:
            return []
        self._offer_s = self.local.now() + self.local.settings.lease_s / 3
        offered: dict[ObjectId, list[Bound]] = {}
        for vacancy in self._vacant.values():
            if vacancy.heir != vacancy.place.leaf.object_id:
                offered.setdefault(vacancy.heir, []).append(vacancy.place)
        return [
            self.local.send(peer, OfferedPlaces(object_id=heir, places=tuple(places[:REPLICAS_PER_ROUND_MAX])))
            for heir, places in offered.items()
            for peer in self.local.acting_for(shard_of(heir))
        ]


def _figures(binding: Binding, tenant: _Tenant) -> Figures:
    return decode(binding.resources, Resources).total(overhead_bytes=tenant.overhead_bytes)


def _room_of(place: Bound) -> ReplicaKey:
    """Returns the name under which a vacancy's room is promised: its namespace's, but no replica's, which may come back."""
    return key_of(place.leaf)._replace(object_id=ObjectId(namespace_of(place.leaf.object_id) + hash_of(place.leaf)[:16]))
