"""Says which places of pools a coordinator is to find. A pool has no Instances: a home node asks for it by a message."""

from dataclasses import dataclass, field

from veil.base.types import ObjectId, PeerId, ReplicaKey
from veil.model.wire.placement.takeovers import PoolWanted
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.eligibility import find_workload


@dataclass(slots=True)
class _Pool:
    places: dict[int, WantedReplica] = field(default_factory=dict)
    """The places that are not taken over yet, by number."""
    until_s: float = 0.0


class WantedPools:
    """Holds the pools that a home node has asked for within a lease. Methods return True if :meth:`wanted_replicas` changes."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._pools: dict[ObjectId, _Pool] = {}

    def __contains__(self, object_id: bytes) -> bool:
        return object_id in self._pools

    def wanted_replicas(self) -> list[WantedReplica]:
        return [place for pool in self._pools.values() for place in pool.places.values()]

    def on_wanted(self, sender: PeerId, request: PoolWanted) -> bool:
        pool_id = ObjectId(request.object_id)
        workload = find_workload(self.local.view, pool_id)
        is_new = pool_id not in self._pools
        if workload is None or not workload.envelope.pool or sender not in self.local.view.homes(pool_id):
            return False
        if is_new:
            envelope = workload.envelope
            numbers = range(workload.envelope.replicas)
            places = {
                number: WantedReplica(pool_id, workload.generation, number, envelope.namespace, envelope.name)
                for number in numbers
            }
            self._pools[pool_id] = _Pool(places)
        self._pools[pool_id].until_s = self.local.now() + self.local.settings.lease_s
        return is_new

    def remove_place(self, key: ReplicaKey) -> bool:
        """Removes a place that its node no longer holds. It is not placed again."""
        return key.object_id in self._pools and self._pools[key.object_id].places.pop(key.replica, None) is not None

    def tick(self) -> bool:
        before = len(self._pools)
        now = self.local.now()
        view = self.local.view
        self._pools = {
            pool_id: pool
            for pool_id, pool in self._pools.items()
            if now < pool.until_s and find_workload(view, pool_id) is not None
        }
        return len(self._pools) != before
