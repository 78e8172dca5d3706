"""Works out the room that a node has for a workload. No other part of placement reads what is free.

A node with a share has two rooms. That of the guests is the share less what guests hold, and nothing else goes into it. So no
table, mark, acceptance or refusal that follows from it depends on the owner's load, however often a guest asks. The owner has the
rest. A node without a share lends whatever is free.
"""

from dataclasses import dataclass, replace

from veil.base.types import NOTHING, Figures, NamespaceId, ObjectId, ReplicaKey, namespace_of, together
from veil.model.wire.steering import is_at
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import CapacityPort
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.policies import OWNER, LentShare
from veil.secrecy.placement.rules.reach import has_share


@dataclass(frozen=True, slots=True, kw_only=True)
class Room:
    """Holds all that a workload's rounds may reveal of a node."""

    total: Figures
    free: Figures
    closed: bool = False
    """True if the node accepts nothing new for now."""
    full: bool = False
    """True if there are as many replicas as there may be."""


_Promises = list[tuple[str, Figures]]
"""Lists the room that is promised to replicas: for each, its organisation (the *borrower*) and its size."""


class Rooms:
    """Divides ``capacity`` between the node's owner and its guests."""

    def __init__(self, local: Local, capacity: CapacityPort) -> None:
        self.local = local
        self._capacity = capacity
        self._borrowers: dict[NamespaceId, str] = {}
        """The last known borrower of each namespace that has a promise. Replicas outlive their namespace for a moment."""

    def of_workload(self, workload: ObjectId, *, besides: ReplicaKey | None = None) -> Room:
        """Returns the room for one more replica of ``workload``, as if the guest ``besides`` had no promise."""
        traits = self.local.traits
        share = traits.share()
        borrower = traits.borrower(workload)
        if borrower == OWNER:
            return self.of_owner()
        share = share and self._without_data_of(workload, share)
        room = (
            self._free_for_guests(traits.withheld(workload)) if share is None else self._of_guests(share, self._promises(besides))
        )
        if borrower is None:
            return room if share is None else _as_closed(room)
        return replace(room, free=room.free.at_most(self._quota_left(borrower, besides) or room.free))

    def of_guests(self) -> Room:
        """Returns the room that all other organisations have together."""
        share = self.local.traits.share()
        return self._free_for_guests(None) if share is None else self._of_guests(share, self._promises())

    def of_owner(self) -> Room:
        """Returns the room of the node's own organisation."""
        share = self.local.traits.share()
        return self._whatever_is_free(None) if share is None else self._of_owner(share, self._promises())

    def is_in_own_part(self, workload: ObjectId) -> bool:
        """True if the workload runs in the part of the machine that is not lent."""
        return self.local.traits.share() is not None and self._borrower(workload) == OWNER

    def reserve(self, key: ReplicaKey, figures: Figures, ttl_s: float) -> bool:
        """Promises ``figures`` to a replica for ``ttl_s``. False if its room does not have them."""
        share = self.local.traits.share()
        room = self.of_workload(key.object_id, besides=key)
        quota = self._quota_left(self._borrower(key.object_id), key)
        if room.closed or (quota is not None and not figures.fits(quota)):
            return False
        if share is None:
            return self._capacity.reserve(key, figures, ttl_s, self.local.traits.withheld(key.object_id))
        if self.is_in_own_part(key.object_id):
            has_turn = not room.full or key in self._capacity.promised()
            return has_turn and self._capacity.reserve(key, figures, ttl_s, _unused_share(share, self._promises()))
        if room.full or not figures.fits(room.free):
            return False
        self._capacity.restore(key, figures, ttl_s)
        return True

    def _without_data_of(self, workload: ObjectId, share: LentShare) -> LentShare:
        """Returns the share for a workload that comes back to its claims. Their data is in its demand, and must not count twice.

        The names of PersistentVolumeClaims are sealed in the template, so all unused ones of the namespace count as its own.
        """
        kept = {owner: size for owner, size in share.kept_bytes.items() if namespace_of(owner) == namespace_of(workload)}
        stored = find_workload(self.local.view, workload) if kept else None
        if stored is None or not any(place and is_at(place, self.local.peer) for place in stored.envelope.steering.places):
            return share
        own_bytes = kept.get(workload, sum(kept.values()))
        return replace(share, disk_taken_bytes=max(0, share.disk_taken_bytes - own_bytes), is_disk_short=False)

    def _of_guests(self, share: LentShare, promises: _Promises) -> Room:
        free = _unused_share(share, promises).without(replace(NOTHING, disk_bytes=share.disk_taken_bytes))
        guests = sum(holder != OWNER for holder, _ in promises)
        room = Room(total=share.size, free=free, full=share.instances_max > 0 and guests >= share.guests_max)
        return _as_closed(room) if share.closed or share.is_disk_short or share.is_empty else room

    def _of_owner(self, share: LentShare, promises: _Promises) -> Room:
        room = self._whatever_is_free(_unused_share(share, promises))
        own = sum(holder == OWNER for holder, _ in promises)
        is_full = share.instances_max > 0 and own >= share.instances_max - share.guests_max
        return replace(room, total=room.total.without(share.size), full=room.full or is_full)

    def _whatever_is_free(self, withheld: Figures | None) -> Room:
        capacity = self._capacity
        return Room(total=capacity.total(), free=capacity.free_beside(withheld), closed=capacity.closed, full=capacity.full)

    def _free_for_guests(self, withheld: Figures | None) -> Room:
        """Returns the guests' room on a node without a share.

        It is closed while the chain still says that the node has a share, because guests can then ask it without a limit.
        """
        room = self._whatever_is_free(withheld)
        return _as_closed(room) if has_share(self.local.view, self.local.peer) else room

    def _quota_left(self, borrower: str, besides: ReplicaKey | None) -> Figures | None:
        if (quota := self.local.traits.quota_of(borrower)) is None:
            return None
        return quota.without(together(figures for holder, figures in self._promises(besides) if holder == borrower))

    def _promises(self, besides: ReplicaKey | None = None) -> _Promises:
        promised = self._capacity.promised()
        workloads = {namespace_of(key.object_id): key.object_id for key in promised}
        self._borrowers = {namespace: self._borrower(workload) for namespace, workload in workloads.items()}
        return [(self._borrowers[namespace_of(key.object_id)], figures) for key, figures in promised.items() if key != besides]

    def _borrower(self, workload: ObjectId) -> str:
        """Returns a workload's organisation. In doubt that is OWNER, so that the owner's load never shows in the guests' room."""
        borrower = self.local.traits.borrower(workload)
        return self._borrowers.get(namespace_of(workload), OWNER) if borrower is None else borrower


def _unused_share(share: LentShare, promises: _Promises) -> Figures:
    return share.size.without(together(figures for holder, figures in promises if holder != OWNER))


def _as_closed(room: Room) -> Room:
    return replace(room, free=NOTHING, closed=True)
