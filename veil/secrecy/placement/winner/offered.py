"""Holds an offer back until the round's demand has arrived, so that the winner can compare it with the workload.

Where demands are pads, their contents are needed for it (:mod:`veil.secrecy.objects.padded`). Committee members have them
already.
"""

from collections.abc import Callable

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Digest, PeerId
from veil.errors import SignatureInvalid, WireInvalid
from veil.model.wire.placement.rounds import Offer
from veil.secrecy.placement.effects import Effects, FetchContent
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.messages import read_opening
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX

Take = Callable[[PeerId, Offer], Effects]


class WaitingOffers:
    """Holds offers back until their demand is here, then hands them to the candidate's ``take``.

    An offer whose demand no node has is handed over in the end, and is declined.
    """

    def __init__(self, local: Local, take: Take) -> None:
        self.local = local
        self._take = take
        self._waiting = BoundedDict[tuple[PeerId, Offer], tuple[FetchContent, float]](ROUNDS_HELD_MAX)
        """The waiting offers, each with its demand and until when that is waited for."""

    def on_offer(self, sender: PeerId, offer: Offer) -> Effects:
        demand = self._missing_demand(sender, offer)
        if demand is None:
            return self._take(sender, offer)
        self._waiting.setdefault((sender, offer), (demand, self.local.now() + self.local.settings.offer_s / 2))
        return [demand]

    def on_content(self, digest: Digest, content: bytes | None) -> Effects:
        if content is None or not any(demand.digest == digest for demand, _ in self._waiting.values()):
            return []
        self.local.demands[digest] = content
        return self._pass_on(lambda demand, _: demand.digest == digest)

    def tick(self) -> Effects:
        """Asks again for demands that have not come."""
        effects = self._pass_on(lambda _, until_s: self.local.now() > until_s)
        return effects + [demand for demand, _ in self._waiting.values()]

    def _pass_on(self, is_ready: Callable[[FetchContent, float], bool]) -> Effects:
        keys = [key for key, (demand, until_s) in self._waiting.items() if is_ready(demand, until_s)]
        for key in keys:
            del self._waiting[key]
        return [effect for sender, offer in keys for effect in self._take(sender, offer)]

    def _missing_demand(self, sender: PeerId, offer: Offer) -> FetchContent | None:
        """Returns the fetch of the offer's demand; None if that is here or not needed, or if the offer is invalid."""
        try:
            opened = read_opening(offer.open, self.local.cluster, by=sender)
        except SignatureInvalid, WireInvalid:
            return None
        parts = self.local.parts_of(opened.epoch)
        demand = Digest(opened.demand)
        if parts is None or not parts.encryptor.pads_demands or self.local.demands.get(demand) is not None:
            return None
        return FetchContent(demand, workload=opened.object_id)
