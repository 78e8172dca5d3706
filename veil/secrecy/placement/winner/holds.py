"""Prolongs this node's reservations for a group of replicas while their coordinator asks, for ``hold_s`` at most.

A held place is a reservation in the journal. Each request moves its end to at most ``reserve_s`` from now, so a place whose
coordinator is gone ends as soon as any reservation does, and listening for a lease is still enough to hear of every binding.

Only memory says that a place may be prolonged. After a restart it ends when the journal says, which is within the limit.
"""

from dataclasses import dataclass

from veil.base.types import ObjectId, PeerId, RoundId
from veil.model.store.journal import Binding
from veil.model.wire.placement.groups import GiveBack, KeepPlaces, PlacesHeld, RoundPlaces
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import leaf_of
from veil.secrecy.placement.winner.holdings import Holdings


@dataclass(frozen=True, slots=True)
class _Terms:
    """Says for whom the places of one round are held, and until when at the latest (monotonic)."""

    coordinator: PeerId
    limit_s: float


class Holds:
    """Answers KeepPlaces and GiveBack."""

    def __init__(self, local: Local, holdings: Holdings) -> None:
        self.local = local
        self._holdings = holdings
        self._terms: dict[RoundId, _Terms] = {}

    def begin(self, round: RoundId, coordinator: PeerId) -> None:
        """Notes that this node has accepted places of a group. The first acceptance in a round sets the limit."""
        now = self.local.now()
        self._terms = {round_id: terms for round_id, terms in self._terms.items() if now < terms.limit_s}
        self._terms.setdefault(round, _Terms(coordinator, now + self.local.settings.hold_s))

    def on_keep(self, sender: PeerId, keep: KeepPlaces) -> Effects:
        """Prolongs the places, in the journal before the answer leaves. Raises StorageUnavailable."""
        terms = self._terms.get(RoundId(keep.places.round))
        if not self._may_ask(sender, keep.places):
            return []
        if terms is not None and terms.coordinator == sender:
            left_s = min(self.local.settings.reserve_s, terms.limit_s - self.local.now())
            expires_s = min(keep.until_s, self.local.wall_s() + int(left_s))
            for binding in self._reservations(keep.places):
                self._holdings.prolong(binding.key, expires_s)
        return self._answer(sender, keep.places)

    def on_give_back(self, sender: PeerId, give_back: GiveBack) -> Effects:
        """Frees the places that are not bound. Raises StorageUnavailable."""
        if not self._may_ask(sender, give_back.places):
            return []
        for binding in self._reservations(give_back.places):
            self._holdings.release(binding.key)
        return self._answer(sender, give_back.places)

    def _may_ask(self, sender: PeerId, places: RoundPlaces) -> bool:
        """True for the round's coordinator, even if its term has ended; after a restart, for the shard's present ones."""
        terms = self._terms.get(RoundId(places.round))
        if terms is not None:
            return terms.coordinator == sender
        return self.local.ranking.is_coordinator_of(sender, ObjectId(places.object_id))

    def _reservations(self, places: RoundPlaces) -> list[Binding]:
        bindings = (self._holdings.reservation(places.key_of(replica)) for replica in places.replicas)
        return [binding for binding in bindings if binding is not None and leaf_of(binding.leaf).round == places.round]

    def _answer(self, coordinator: PeerId, places: RoundPlaces) -> Effects:
        held = self._reservations(places)
        expires_s = min((binding.expires_s for binding in held), default=0)
        return [
            self.local.send(
                coordinator, PlacesHeld(places=places, held=tuple(binding.replica for binding in held), expires_s=expires_s)
            )
        ]
