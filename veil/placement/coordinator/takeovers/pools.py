"""Says which places of pools a coordinator is to find. A pool has no Instances: a home node asks for it by a message."""

from dataclasses import dataclass, field

from veil.placement.local import Local
from veil.placement.ports import WantedReplica
from veil.placement.rules.eligibility import anchored
from veil.types import ObjectId, PeerId, ReplicaKey
from veil.wire.placement.takeovers import PoolWanted


@dataclass(slots=True)
class _Pool:
    places: dict[int, WantedReplica] = field(default_factory=dict)
    """The places that are not taken over yet, by number."""
    until_s: float = 0.0


class WantedPools:
    """Holds the pools that a home node has asked for within a lease. Methods return True if :meth:`wanted` has changed."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._pools: dict[ObjectId, _Pool] = {}

    def __contains__(self, object_id: bytes) -> bool:
        return object_id in self._pools

    def wanted(self) -> list[WantedReplica]:
        return [place for pool in self._pools.values() for place in pool.places.values()]

    def on_wanted(self, sender: PeerId, told: PoolWanted) -> bool:
        of = ObjectId(told.object_id)
        found, is_new = anchored(self.local.view, of), of not in self._pools
        if found is None or not found.envelope.pool or sender not in self.local.view.homes(of):
            return False
        if is_new:
            envelope, numbers = found.envelope, range(found.envelope.replicas)
            places = {one: WantedReplica(of, found.generation, one, envelope.namespace, envelope.name) for one in numbers}
            self._pools[of] = _Pool(places)
        self._pools[of].until_s = self.local.now() + self.local.settings.lease_s
        return is_new

    def ended(self, key: ReplicaKey) -> bool:
        """Notes that a node holds a place no more. It is not found again."""
        return key.object_id in self._pools and self._pools[key.object_id].places.pop(key.replica, None) is not None

    def tick(self) -> bool:
        before, now, view = len(self._pools), self.local.now(), self.local.view
        self._pools = {of: pool for of, pool in self._pools.items() if now < pool.until_s and anchored(view, of) is not None}
        return len(self._pools) != before
