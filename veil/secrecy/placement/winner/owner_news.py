"""Reports new room in the part of a node that is not lent, only to the coordinators of the owner's workloads that may wait.

News to all coordinators would tell guests when the owner's replicas end, and would move the guests' own retries.
"""

from collections.abc import Callable

from veil.base.types import Figures, ObjectId, ReplicaKey
from veil.model.wire.placement.rounds import Open
from veil.model.wire.placement.waiting import RoomFor
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.rooms import Rooms


class OwnerNews:
    """Sends news of room at most once in ``renew_s``. A workload gets further news only after another of its rounds."""

    def __init__(self, local: Local, rooms: Rooms) -> None:
        self.local = local
        self._rooms = rooms
        self._asked: dict[ObjectId, set[ReplicaKey]] = {}
        self._size: Figures | None = None
        """The size of the owner's room at the last look; None while it was closed."""
        self._has_news = False
        self._check_s = float("-inf")

    def note_round(self, opened: Open) -> None:
        """Notes a round that this node has answered."""
        if self._rooms.is_in_own_part(workload := ObjectId(opened.object_id)):
            earlier = {key for key in self._asked.get(workload, ()) if key.generation == opened.generation}
            self._asked[workload] = earlier.union(map(opened.key_of, opened.replicas))

    def room_freed(self) -> None:
        self._has_news = True

    def tick(self, holds: Callable[[ReplicaKey], bool]) -> Effects:
        """Returns the news that is due. ``holds`` is True for a replica that has its place on this node."""
        if self.local.now() < self._check_s or self.local.traits.share() is None:
            return []
        self._check_s = self.local.now() + self.local.settings.renew_s
        room = self._rooms.of_owner()
        before = self._size
        self._size = None if room.closed else room.total
        for workload, keys in list(self._asked.items()):
            if all(map(holds, keys)) or find_workload(self.local.view, workload) is None:
                del self._asked[workload]
        if room.closed or not (self._has_news or self._size != before):
            return []
        waiting = self._asked
        self._asked = {}
        self._has_news = False
        return [
            self.local.send(peer, RoomFor(object_id=workload))
            for workload in waiting
            for peer in self.local.acting_for(shard_of(workload))
        ]
