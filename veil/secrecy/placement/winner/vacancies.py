"""A node keeps the room of a replica that has ended for its successor, which then needs no decision.

The successor is the workload's next template, a Job's next replica, or a CronJob's next run. The kept room is a *place*, and the
workload that may take it is its *heir*. A pool's places are kept from the start. Each place expires by itself, and is kept only
in memory: after a restart the successor is placed by a round.
"""

from collections.abc import Callable, Hashable
from dataclasses import dataclass

from veil.base.types import Digest, Figures, ObjectId, ReplicaKey, namespace_of
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode
from veil.model.wire.objects import Resources
from veil.model.wire.placement.next_run import PLACE_KEPT_MAX_S
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, Bound, InstanceStatus
from veil.model.wire.placement.takeovers import OfferedPlaces
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log import takeovers
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.ports import CapacityPort
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, find_workload
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.rooms import Rooms
from veil.secrecy.placement.winner.holdings import Holdings
from veil.secrecy.placement.winner.renewals import bound_of


@dataclass(slots=True)
class _Occupant:
    """Holds what is needed to keep a replica's place later, noted while the chain still has its template. Times are monotonic."""

    constraints: Hashable
    overhead_bytes: int
    until_s: float
    """When a pool's place ends; infinite for a replica."""
    was_ready: bool = False
    """True if it was ready when it last ran. Otherwise this node may be the cause, and keeps no place for it."""


@dataclass(slots=True)
class _Vacancy:
    place: Bound
    figures: Figures
    constraints: Hashable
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
        self._occupants: dict[ReplicaKey, _Occupant] = {}
        self._vacant: dict[Digest, _Vacancy] = {}
        """The vacant places, by the hash of their leaves."""
        self._offer_s = 0.0

    # how a place falls vacant

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Notes the agent's status of a replica, and keeps its place if it has succeeded."""
        if (occupant := self._occupants.get(key)) is not None and status.phase == "Running":
            occupant.was_ready = status.ready
        if status.phase == "Succeeded":
            self._keep(key, has_succeeded=True)

    def note_stopped(self, key: ReplicaKey) -> None:
        """Keeps the place of a replica that has stopped, if it has an heir. Call it before the binding is removed."""
        self._keep(key, has_succeeded=False)

    def _keep(self, key: ReplicaKey, *, has_succeeded: bool) -> None:
        binding = self._holdings.get(key)
        occupant = self._occupants.get(key)
        if binding is None or occupant is None or binding.state == "reserved":
            return
        del self._occupants[key]
        workload = find_workload(self.local.view, key.object_id)
        place = bound_of(binding.bound)
        if workload is None or not isinstance(place, Bound) or not (has_succeeded or occupant.was_ready):
            return
        if workload.generation != key.generation:
            heir = (
                workload.object_id
                if workload.envelope.replicas and takeovers.constraints_of(workload.envelope) == occupant.constraints
                else None
            )
        elif has_succeeded:
            heir = workload.object_id if takeovers.has_more_to_run(workload.envelope) else takeovers.next_run_of(workload)
        else:
            heir = None
        if heir is not None and takeovers.can_take_over(workload.envelope):
            is_small = takeovers.fits_place(decode(binding.resources, Resources).total(), takeovers.SMALL)
            kept_s = self.local.settings.lease_s + (PLACE_KEPT_MAX_S if heir != workload.object_id and is_small else 0)
            vacancy = _Vacancy(place, _figures(binding, occupant), occupant.constraints, heir, self.local.now() + kept_s)
            self._vacant[hash_of(place.leaf)] = vacancy
            self._offer_s = 0.0
            self._capacity.restore(_room_of(place), vacancy.figures)

    def kept_places(self) -> list[tuple[ObjectId, Figures]]:
        """Returns each vacant place's heir and size."""
        return [(vacancy.heir, vacancy.figures) for vacancy in self._vacant.values()]

    # how it is taken

    def has(self, place: Bound, heir: AnchoredWorkload) -> bool:
        """True if the place is free for a replica of ``heir``, whose size is not known yet."""
        vacancy = self._find(place, heir)
        return vacancy is not None and vacancy.constraints == takeovers.constraints_of(heir.envelope)

    def fits(self, place: Bound, heir: AnchoredWorkload, figures: Figures) -> bool:
        """True if the place is free, and no smaller than ``figures``."""
        vacancy = self._find(place, heir)
        return vacancy is not None and takeovers.fits_place(figures, vacancy.figures)

    def _find(self, place: Bound, heir: AnchoredWorkload) -> _Vacancy | None:
        if (vacancy := self._vacant.get(hash_of(place.leaf))) is not None:
            return vacancy if vacancy.heir == heir.object_id else None
        binding = self._holdings.get(key_of(place.leaf))
        occupant = self._occupants.get(key_of(place.leaf))
        if binding is None or occupant is None or occupant.until_s == float("inf") or not binding.bound:
            return None
        is_same_namespace = namespace_of(place.leaf.object_id) == namespace_of(heir.object_id)
        matches = bound_of(binding.bound).leaf == place.leaf and is_same_namespace
        return (
            _Vacancy(place, _figures(binding, occupant), occupant.constraints, heir.object_id, occupant.until_s)
            if matches
            else None
        )

    def use(self, place: Bound) -> Effects:
        """Frees the room of a place that fits, for the reservation that follows at once."""
        if self._vacant.pop(hash_of(place.leaf), None) is None:
            return self._holdings.release(key_of(place.leaf))
        self._capacity.release(_room_of(place))
        return []

    # how it ends

    def free_for(self, heir: bytes) -> Figures:
        """Returns the room that a round may give a workload: what is free, and what is kept for it."""
        room = self._rooms.of_workload(ObjectId(heir))
        return sum((vacancy.figures for vacancy in self._vacant.values() if vacancy.heir == heir and not room.closed), room.free)

    def give_up(self, heir: bytes) -> bool:
        """Frees what is kept for a workload whose replicas need that room in another form; True if there was any."""
        kept = [vacancy for vacancy in self._vacant.values() if vacancy.heir == heir]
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
        self._note_occupants()
        for vacancy in list(self._vacant.values()):
            if vacancy.heir != vacancy.place.leaf.object_id and find_workload(self.local.view, vacancy.heir) is not None:
                vacancy.until_s = min(vacancy.until_s, now + self.local.settings.lease_s)
            if now >= vacancy.until_s or not self._is_needed(vacancy):
                self._free(vacancy)
        over = [key for key, occupant in self._occupants.items() if now >= occupant.until_s]
        return [effect for key in over for effect in self._holdings.release(key)] + self._offer()

    def _is_needed(self, vacancy: _Vacancy) -> bool:
        workload = find_workload(self.local.view, ObjectId(vacancy.place.leaf.object_id))
        if workload is None or not workload.envelope.replicas:
            return False
        is_own_job = vacancy.heir == workload.object_id and workload.generation == vacancy.place.leaf.generation
        return not is_own_job or takeovers.has_more_to_run(workload.envelope)

    def _note_occupants(self) -> None:
        before = self._occupants
        self._occupants = {}
        if not takeovers.are_allowed(self.local.view):
            return
        self._occupants = {key: occupant for key, occupant in before.items() if self._holdings.get(key) is not None}
        for binding in self._holdings.unfinished():
            workload = find_workload(self.local.view, binding.object_id) if binding.key not in before else None
            if workload is not None and workload.generation == binding.generation:
                overhead_bytes = self.local.traits.overhead_bytes(workload.envelope.selected_labels)
                until_s = self.local.now() + takeovers.POOL_MAX_S if workload.envelope.pool else float("inf")
                self._occupants[binding.key] = _Occupant(takeovers.constraints_of(workload.envelope), overhead_bytes, until_s)

    def _offer(self) -> Effects:
        """Offers vacant places to the coordinators of next runs. It repeats that, because the coordinator may change."""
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


def _figures(binding: Binding, occupant: _Occupant) -> Figures:
    return decode(binding.resources, Resources).total(overhead_bytes=occupant.overhead_bytes)


def _room_of(place: Bound) -> ReplicaKey:
    """Returns the key under which a vacant place's room is reserved.

    It is in the same namespace, but is not the old replica's key, because that replica may come back.
    """
    return key_of(place.leaf)._replace(object_id=ObjectId(namespace_of(place.leaf.object_id) + hash_of(place.leaf)[:16]))
