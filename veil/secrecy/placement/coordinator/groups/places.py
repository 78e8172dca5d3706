"""Tracks the places that winners hold for one group: asks to keep them, gives them back, and notices those that end."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.placement.groups import GiveBack, KeepPlaces, PlacesHeld, RoundPlaces
from veil.secrecy.placement.coordinator.appends import EXPIRY_MARGIN_S, WaitingLeaf
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.home import NO_EPOCH

KEEP_SHARE = 1 / 6
"""After this share of ``reserve_s`` a winner is asked to keep its places. Five requests in a row may be lost."""

FRESH_SHARE = 1 / 3
"""A group is bound only on places that were confirmed within this share of ``reserve_s``: the rest is for the append."""


@dataclass(slots=True)
class _Place:
    """Holds one accepted leaf. Its times are monotonic, but for ``expires_s`` (Unix seconds)."""

    waiting: WaitingLeaf
    expires_s: int
    confirmed_s: float
    ask_s: float
    """When its winner is next asked to keep it, or to give it back."""

    @property
    def acceptance(self) -> tuple[PeerId, bytes]:
        """Returns its winner and its round."""
        return PeerId(self.waiting.accepted.leaf.peer), self.waiting.accepted.leaf.round


class HeldPlaces:
    """Holds the places of one search."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._held: dict[ReplicaKey, _Place] = {}
        self._returned: list[_Place] = []
        """The places that were given back, until their winners confirm that or they end by themselves."""

    @property
    def holders(self) -> dict[ReplicaKey, PeerId]:
        """Returns the node that holds a place for each replica."""
        return {key: place.acceptance[0] for key, place in self._held.items()}

    @property
    def is_empty(self) -> bool:
        """True if no winner holds a place, as far as this node knows."""
        return not self._held and not self._returned

    def add(self, waiting: WaitingLeaf) -> None:
        now = self.local.now()
        self._held[waiting.key] = _Place(waiting, waiting.accepted.expires_s, now, now + self._keep_every_s)

    def give_back(self, keys: Iterable[ReplicaKey]) -> None:
        """Gives back the places of these replicas with the next :meth:`tick`."""
        self._returned += [replace(self._held.pop(key), ask_s=self.local.now()) for key in keys if key in self._held]

    def are_fresh(self, keys: Iterable[ReplicaKey]) -> bool:
        """True if each of the replicas has a place that lasts for an append."""
        since_s = self.local.now() - FRESH_SHARE * self.local.settings.reserve_s
        return all(key in self._held and self._held[key].confirmed_s >= since_s for key in keys)

    def take(self) -> list[WaitingLeaf]:
        """Hands over all places as leaves that share one append and one end."""
        places = [self._held[key] for key in sorted(self._held)]
        self._held = {}
        expires_s = min(place.expires_s for place in places)
        return [
            replace(place.waiting, accepted=replace(place.waiting.accepted, expires_s=expires_s), together=True)
            for place in places
        ]

    def on_held(self, sender: PeerId, answer: PlacesHeld) -> None:
        """Handles a winner's answer about its places. One that extends no reservation confirms nothing, because it may be old."""
        keys = {answer.places.key_of(replica) for replica in answer.places.replicas}

        def is_meant(place: _Place) -> bool:
            return place.waiting.key in keys and place.acceptance == (sender, answer.places.round)

        self._returned = [place for place in self._returned if not is_meant(place) or place.waiting.key.replica in answer.held]
        for key, place in [(key, place) for key, place in self._held.items() if is_meant(place)]:
            if key.replica not in answer.held:
                del self._held[key]
            elif answer.expires_s > place.expires_s:
                place.expires_s = answer.expires_s
                place.confirmed_s = self.local.now()

    def tick(self) -> Effects:
        """Forgets the places that have ended, and sends the requests that are due."""
        wall_s = self.local.wall_s()
        settings = self.local.settings
        self.give_back([key for key, place in self._held.items() if self._is_lost(place)])
        self._returned = [place for place in self._returned if wall_s < place.expires_s]
        until_s = wall_s + int(settings.reserve_s)
        returned = self._take_due(self._returned, settings.bound_retry_s)
        kept = self._take_due(self._held.values(), self._keep_every_s)
        return [
            *(self.local.send(winner, GiveBack(places=places)) for winner, places in returned),
            *(self.local.send(winner, KeepPlaces(places=places, until_s=until_s)) for winner, places in kept),
        ]

    @property
    def _keep_every_s(self) -> float:
        return KEEP_SHARE * self.local.settings.reserve_s

    def _is_lost(self, place: _Place) -> bool:
        """True if the place is about to end, or members could not give its winner the template's key any more."""
        is_ending = self.local.wall_s() + EXPIRY_MARGIN_S >= place.expires_s
        epoch = place.waiting.accepted.leaf.epoch
        return is_ending or (epoch != NO_EPOCH and self.local.parts_of(epoch) is None)

    def _take_due(self, places: Iterable[_Place], again_s: float) -> list[tuple[PeerId, RoundPlaces]]:
        """Returns the places whose winners are to be asked now, one item for each winner and round."""
        now = self.local.now()
        due = dict[tuple[PeerId, bytes], list[ReplicaKey]]()
        for place in places:
            if now >= place.ask_s:
                place.ask_s = now + again_s
                due.setdefault(place.acceptance, []).append(place.waiting.key)
        return [(winner, _round_places(round, keys)) for (winner, round), keys in due.items()]


def _round_places(round: bytes, keys: list[ReplicaKey]) -> RoundPlaces:
    replicas = tuple(sorted({key.replica for key in keys}))
    return RoundPlaces(object_id=keys[0].object_id, generation=keys[0].generation, round=round, replicas=replicas)
