"""Tracks the places that a workload's replicas can take over, and those that are about to fall vacant.

The coordinator hears itself when a replica of an earlier template stops, and when one of a Job succeeds. Of other workloads'
places it is told. Each place is offered once. Nothing here is durable: what is not known costs a decision.

A successor waits up to 15 s (3 s in ``dev``) for its predecessor to stop.
"""

from collections import OrderedDict
from dataclasses import dataclass, field

from veil.placement import reasons
from veil.placement.coordinator.leases import Lease
from veil.placement.effects import Effects
from veil.placement.local import Local
from veil.placement.log import takeovers
from veil.placement.log.bindings import is_bound
from veil.placement.log.leaves import hash_of, key_of
from veil.placement.rules.eligibility import anchored
from veil.types import Digest, ObjectId, PeerId, ReplicaKey
from veil.wire.placement.rounds import Bound, Renew
from veil.wire.placement.takeovers import OfferedPlaces

AWAITED_RENEWALS = 3
"""How many cadences a replica waits for its predecessor to stop. A long grace period would otherwise slow every rollout."""

USED_REMEMBERED_MAX = 4096


@dataclass(slots=True)
class _Left:
    """Holds what is left to one workload. Times are monotonic."""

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
        self._left: dict[ObjectId, _Left] = {}
        self._used: OrderedDict[Digest, None] = OrderedDict()
        self._untold: list[Lease] = []

    def retired(self, key: ReplicaKey, lease: Lease | None) -> None:
        """Expects the place of a replica that was well, and has to make way for another template."""
        found = anchored(self.local.view, key.object_id)
        is_replaced = found is not None and found.generation != key.generation
        if is_replaced and lease is not None and lease.status.ready and takeovers.are_allowed(self.local.view):
            ending = self._left.setdefault(key.object_id, _Left()).ending
            self._untold += [] if key in ending else [lease]
            ending.setdefault(key, self.local.now())

    def hurry(self) -> Effects:
        """Sends the holders of such replicas their proofs. They answer with a renewal, and so are told to stop at once."""
        untold, self._untold = self._untold, []
        return [self.local.send(lease.peer, lease.bound) for lease in untold]

    def changed(self, renew: Renew) -> None:
        """Takes a holder's renewal that counts, and says something new."""
        key, place = key_of(renew.bound.leaf), renew.bound
        if not isinstance(place, Bound):
            return
        if renew.status.reason == reasons.STOPPED:
            is_vacant = key.object_id in self._left and self._left[key.object_id].ending.pop(key, None) is not None
        else:
            found = anchored(self.local.view, key.object_id) if renew.status.phase == "Succeeded" else None
            is_vacant = found is not None and found.generation == key.generation and takeovers.has_more_to_run(found.envelope)
        if is_vacant and takeovers.are_allowed(self.local.view):
            self._add(key.object_id, place)

    def on_offered(self, sender: PeerId, offered: OfferedPlaces) -> None:
        """Takes the word of a home node, or of a node about its own places. A pool's are a home node's to hand out."""
        heir, view = ObjectId(offered.object_id), self.local.view
        is_home = sender in view.homes(heir)
        if is_home and anchored(view, heir) is not None:
            awaited_s = 0.0 if offered.places else self.local.settings.offer_s
            self._left.setdefault(heir, _Left()).pool_until_s = self.local.now() + awaited_s
        for place in offered.places:
            before = anchored(view, ObjectId(place.leaf.object_id))
            is_next_run = before is not None and place.leaf.peer == sender and takeovers.next_run_of(before) == heir
            if (is_next_run or (is_home and takeovers.is_left_to(view, place, heir))) and is_bound(self.local, place):
                self._add(heir, place)

    def _add(self, heir: ObjectId, place: Bound) -> None:
        if (leaf := hash_of(place.leaf)) not in self._used:
            self._left.setdefault(heir, _Left()).vacant[leaf] = place, self.local.now() + self.local.settings.lease_s

    def heirs(self) -> list[ObjectId]:
        """Forgets what is over, and returns the workloads for which there is something."""
        now, longest_s = self.local.now(), self.local.settings.hold_s
        for heir, left in list(self._left.items()):
            left.vacant = {leaf: kept for leaf, kept in left.vacant.items() if now < kept[1]}
            left.ending = {key: since_s for key, since_s in left.ending.items() if now < since_s + longest_s}
            if not left.vacant and not left.ending and now >= left.pool_until_s:
                del self._left[heir]
        return list(self._left)

    def vacant(self, heir: ObjectId) -> list[Bound]:
        return [place for place, _ in self._left[heir].vacant.values()]

    def ending(self, heir: ObjectId) -> int:
        """Returns how many places are about to fall vacant."""
        since_s = self.local.now() - AWAITED_RENEWALS * self.local.settings.renew_s
        return sum(at_s > since_s for at_s in self._left[heir].ending.values())

    def awaits_pool(self, heir: ObjectId) -> bool:
        return self.local.now() < self._left[heir].pool_until_s

    def use(self, heir: ObjectId, place: Bound) -> None:
        del self._left[heir].vacant[hash_of(place.leaf)]
        self._used[hash_of(place.leaf)] = None
        while len(self._used) > USED_REMEMBERED_MAX:
            self._used.popitem(last=False)
