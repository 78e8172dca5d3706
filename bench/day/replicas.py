"""Counts from outside which replicas are wanted, where they run, and how long each has waited."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from bench.day.timeline import Timeline
from veil.base.types import PeerId, ReplicaKey, Shard
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.ranking import shard_of


@dataclass(frozen=True, slots=True)
class Placement:
    """Describes one start of a replica. ``cause`` says why it needed a node."""

    cause: str
    at_s: float
    waited_s: float


class Replicas:
    """Stands in for the Instance objects and for the containers."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self.wanted: dict[Shard, dict[ReplicaKey, WantedReplica]] = defaultdict(dict)
        self.running: dict[ReplicaKey, PeerId] = {}
        self.waiting: dict[ReplicaKey, tuple[str, float]] = {}
        """Why and since when each wanted replica has no node."""
        self.ending: set[ReplicaKey] = set()
        """The replicas that run and are not wanted."""
        self.placements: list[Placement] = []
        self.twice: list[ReplicaKey] = []

    def want(self, replicas: Iterable[WantedReplica], cause: str) -> None:
        for one in replicas:
            self.wanted[shard_of(one.object_id)][one.key] = one
            self.ending.discard(one.key)
            if one.key not in self.running:
                self.waiting[one.key] = cause, self._timeline.now_s

    def retire(self, key: ReplicaKey) -> None:
        del self.wanted[shard_of(key.object_id)][key]
        self.waiting.pop(key, None)
        if key in self.running:
            self.ending.add(key)

    def is_wanted(self, key: ReplicaKey) -> bool:
        return key in self.wanted[shard_of(key.object_id)]

    def started(self, key: ReplicaKey, peer: PeerId) -> None:
        if key in self.running:
            self.twice.append(key)
        self.running[key], now_s = peer, self._timeline.now_s
        if not self.is_wanted(key):
            self.ending.add(key)
        elif key in self.waiting:
            cause, since_s = self.waiting.pop(key)
            self.placements.append(Placement(cause, now_s, now_s - since_s))

    def stopped(self, key: ReplicaKey, peer: PeerId, cause: str) -> None:
        if self.running.get(key) == peer:
            del self.running[key]
            self.ending.discard(key)
            if self.is_wanted(key):
                self.waiting[key] = cause, self._timeline.now_s
