"""Tracks the places that a workload's replicas can take over, and those that are about to fall vacant.

A *place* is the room that a node keeps after a replica has ended, or for a place pool. Another replica can take it over without
an encrypted decision (:mod:`veil.secrecy.placement.log.takeovers`). The workload that may do so is the place's *heir*.

The coordinator learns from statuses that a replica of an earlier template has stopped, or that one of a Job has succeeded. The
places of other workloads arrive in ``OfferedPlaces``. Each place is offered to a replica once. Nothing here is durable, because a
forgotten place only costs a decision.

A successor waits up to 15 s (3 s in ``dev``) for its predecessor to stop.
"""

from dataclasses import dataclass, field

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Digest, ObjectId, PeerId, ReplicaKey
from veil.model.wire.placement.rounds import Bound, Renew
from veil.model.wire.placement.takeovers import OfferedPlaces
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.leases import Lease
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log import takeovers
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.rules.eligibility import find_workload

AWAITED_RENEWALS = 3
"""For how many ``renew_s`` a replica waits for its predecessor to stop, so that a long grace period does not slow a rollout."""

USED_REMEMBERED_MAX = 4096


@dataclass(slots=True)
class _Inheritance:
    """Holds the places that one workload can take over. Times are monotonic."""

    vacant: dict[Digest, tuple[Bound, float]] = field(default_factory=dict)
    """Each place by the hash of its leaf, and until when its node keeps it."""
    ending: dict[ReplicaKey, float] = field(default_factory=dict)
    """The replicas that are told to stop, and since when."""
    pool_until_s: float = float("-inf")
    """Until when the places of a pool are awaited."""


class KnownPlaces:
    """Holds the places by the workload that may take them."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._by_heir: dict[ObjectId, _Inheritance] = {}
        self._used = BoundedDict[Digest, None](USED_REMEMBERED_MAX)

    def note_retired(self, key: ReplicaKey, lease: Lease | None) -> None:
        """Notes that a retired replica's place will fall vacant, if the replica was ready and a new template replaces it."""
        workload = find_workload(self.local.view, key.object_id)
        is_replaced = workload is not None and workload.generation != key.generation
        if is_replaced and lease is not None and lease.status.ready and takeovers.are_allowed(self.local.view):
            self._by_heir.setdefault(key.object_id, _Inheritance()).ending.setdefault(key, self.local.now())

    def note_status(self, renew: Renew) -> None:
        """Records a vacant place if a holder's changed status says that it has stopped or succeeded."""
        key = key_of(renew.bound.leaf)
        place = renew.bound
        if not isinstance(place, Bound):
            return
        if renew.status.reason == reasons.STOPPED:
            is_vacant = key.object_id in self._by_heir and self._by_heir[key.object_id].ending.pop(key, None) is not None
        else:
            workload = find_workload(self.local.view, key.object_id) if renew.status.phase == "Succeeded" else None
            is_vacant = (
                workload is not None and workload.generation == key.generation and takeovers.has_more_to_run(workload.envelope)
            )
        if is_vacant and takeovers.are_allowed(self.local.view):
            self._add(key.object_id, place)

    def on_offered(self, sender: PeerId, offered: OfferedPlaces) -> None:
        """Records the places that a home node offers, or that a node offers of its own. Only home nodes hand out a pool's.

        A home node's offer without places means that a pool is still being placed, so the workload waits for it.
        """
        heir = ObjectId(offered.object_id)
        view = self.local.view
        is_home = sender in view.homes(heir)
        if is_home and find_workload(view, heir) is not None:
            awaited_s = 0.0 if offered.places else self.local.settings.offer_s
            self._by_heir.setdefault(heir, _Inheritance()).pool_until_s = self.local.now() + awaited_s
        for place in offered.places:
            predecessor = find_workload(view, ObjectId(place.leaf.object_id))
            is_next_run = predecessor is not None and place.leaf.peer == sender and takeovers.next_run_of(predecessor) == heir
            if (is_next_run or (is_home and takeovers.is_left_to(view, place, heir))) and is_bound(self.local, place):
                self._add(heir, place)

    def _add(self, heir: ObjectId, place: Bound) -> None:
        if (leaf := hash_of(place.leaf)) not in self._used:
            self._by_heir.setdefault(heir, _Inheritance()).vacant[leaf] = place, self.local.now() + self.local.settings.lease_s

    def heirs(self) -> list[ObjectId]:
        """Forgets expired places, and returns the workloads that have or expect a place."""
        now = self.local.now()
        longest_s = self.local.settings.hold_s
        for heir, inheritance in list(self._by_heir.items()):
            inheritance.vacant = {
                leaf: (place, until_s) for leaf, (place, until_s) in inheritance.vacant.items() if now < until_s
            }
            inheritance.ending = {key: since_s for key, since_s in inheritance.ending.items() if now < since_s + longest_s}
            if not inheritance.vacant and not inheritance.ending and now >= inheritance.pool_until_s:
                del self._by_heir[heir]
        return list(self._by_heir)

    def vacant(self, heir: ObjectId) -> list[Bound]:
        return [place for place, _ in self._by_heir[heir].vacant.values()]

    def ending_count(self, heir: ObjectId) -> int:
        """Returns how many places are about to fall vacant."""
        oldest_s = self.local.now() - AWAITED_RENEWALS * self.local.settings.renew_s
        return sum(since_s > oldest_s for since_s in self._by_heir[heir].ending.values())

    def awaits_pool(self, heir: ObjectId) -> bool:
        return self.local.now() < self._by_heir[heir].pool_until_s

    def use(self, heir: ObjectId, place: Bound) -> None:
        """Takes a place off the vacant ones, and remembers it so that a repeated offer does not bring it back."""
        del self._by_heir[heir].vacant[hash_of(place.leaf)]
        self._used[hash_of(place.leaf)] = None
