"""Tells all coordinators when the cluster may have more room, so that waiting replicas need not poll for it.

A coordinator says so when a replica of its shards ends. A node says so when it can take replicas again, or has grown. The message
is the same in every case. Of a node with a share, only the guests' room counts (:mod:`veil.secrecy.placement.winner.owner_news`).
"""

from collections.abc import Callable
from dataclasses import astuple
from operator import gt

from veil.base.types import NOTHING, SHARDS, Figures, PeerId, Shard
from veil.model.wire.placement.waiting import TryAgain
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.rooms import Room


class RoomNews:
    """Sends news at most once in ``renew_s``. ``room`` is the guests'; ``can_answer`` is True if this node can send telemetry."""

    def __init__(self, local: Local, room: Callable[[], Room], can_answer: Callable[[], bool]) -> None:
        self.local = local
        self._room = room
        self._terms: object = None
        self._can_answer = can_answer
        self._size: Figures | None = None
        """This node's size when it last looked; None while it takes no replicas."""
        self._has_news = False
        self._check_s = float("-inf")
        self._send_s = float("-inf")

    def replica_ended(self) -> None:
        self._has_news = True

    def tick(self) -> Effects:
        now = self.local.now()
        renew_s = self.local.settings.renew_s
        if now >= self._check_s:
            self._check_s = now + renew_s
            self._check_own_room()
        if not self._has_news or now < self._send_s:
            return []
        self._has_news = False
        self._send_s = now + renew_s
        return [self.local.send(peer, TryAgain()) for peer in self._coordinators()]

    def _check_own_room(self) -> None:
        room = self._room()
        terms = self.local.traits.terms()
        is_closed = room.closed and self.local.traits.share() is None  # beside a closed share, the owner's work may wait for it
        is_open = self.local.epoch is not None and self._can_answer() and not is_closed and not self.local.cut_off()
        size = NOTHING if room.closed else room.total
        before = self._size
        self._size = size if is_open else None
        if terms != self._terms:
            self._terms = terms
            before = None
        if self._size is not None and (before is None or any(map(gt, astuple(self._size), astuple(before)))):
            self._has_news = True

    def _coordinators(self) -> list[PeerId]:
        return sorted({peer for shard in range(SHARDS) for peer in self.local.acting_for(Shard(shard))})
