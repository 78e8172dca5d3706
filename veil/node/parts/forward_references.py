"""Resolves circular dependencies: a part reaches a later one through :class:`ForwardReferences`, and in no other way."""

import asyncio
from collections.abc import Callable
from enum import StrEnum
from functools import partial

from veil.api.server import ApiServer
from veil.base.types import ObjectId, ReplicaKey
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.channel import ChannelSwitch
from veil.node.conditions.absence import NodeAbsence
from veil.node.epochs.keeper import EpochKeeper
from veil.node.loop import LevelLoop
from veil.node.peers.viewing import Viewing
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.service import PlacementService

BOOKMARKS = "bookmarks"
"""Waking this loop of :mod:`veil.node.rollback` moves the node's bookmarks."""


class Duty(StrEnum):
    """Names a loop of :mod:`veil.node.duties` that a change can wake. The value is the loop's name in the log."""

    OBJECTS = "assemble objects"
    APPENDS = "show placements"
    MEMBERSHIP = "membership"
    ACTING = "acting home nodes"
    KEY_EPOCH = "key epoch"
    AGENT = "instances to run"
    PLACEMENT = "instances to place"
    FOREIGN = "instances of other coordinators"
    STATUS = "workload status"
    DEMANDS = "demand for the key epoch"
    COPIES = "copies of contents"
    IMAGES = "allowed images"
    CONTAINERS = "containers"
    ENDINGS = "finished work"
    EVERYWHERE = "replicas on every node"
    DATA = "places of volume data"
    SERVICES = "services"


class ForwardReferences:
    """Hands calls on to later parts. Each attribute is set as soon as its part is made, before anything runs."""

    epochs: EpochKeeper
    placement: PlacementService
    viewing: Viewing
    channel: ChannelSwitch
    absence: NodeAbsence
    api: ApiServer
    loops: dict[str, LevelLoop]

    def wake(self, *names: str) -> None:
        """Makes these loops run again."""
        for name in names:
            self.loops[name].poke()

    def key_epoch(self) -> KeyEpoch | None:
        """Returns the key epoch that the node works with."""
        parts = self.epochs.parts
        return parts.key_epoch if parts else None

    def epoch_changed(self, parts: EpochParts | None) -> None:
        """Tells placement which key epoch to open rounds with."""
        self.placement.set_epoch(parts, self.epochs.last_parts)

    def coordinates(self, workload: ObjectId) -> bool:
        """True if this node coordinates the workload's shard."""
        return self.placement.coordinates(workload)

    def views(self, workload: ObjectId) -> bool:
        """True if this node shows the workload's replicas because its operator may view them."""
        return self.viewing.shows(workload)

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Tells placement what an Instance here does."""
        self.placement.status_changed(key, status)

    def instance_gone(self, key: ReplicaKey) -> None:
        """Tells placement that nothing of an Instance is left."""
        self.placement.release(key)

    def services_waker(self) -> Callable[[], object]:
        """Returns what wakes the services' loop, also from the thread that waits until their file is written."""
        return partial(asyncio.get_running_loop().call_soon_threadsafe, self.wake, Duty.SERVICES)

    def reset_watches(self) -> None:
        """Makes the controllers list again, because this node is in charge of other objects now."""
        self.api.reset_watches()
