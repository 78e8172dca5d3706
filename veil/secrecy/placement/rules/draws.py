"""Draws by lot which nodes a round asks when it cannot ask all, and which node wins a tie.

*Whom it asks* is drawn by a hash of the term's seed and the workload's last template. That puts the nodes in one order, and each
draw is the next slice of it, so a search comes to an end. A coordinator goes on to the next draw after a decision that left
replicas; members know from their journals how many there were. Below the least version 0.8.0 each draw has an order of its own.

*Who is first* follows from the telemetry itself. Candidates commit to it before any other node sees it, so no node knows the
order while it can still be changed. Members put it before the result that they sign: a node that is shown a decision reads it
there.
"""

import hashlib
import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from veil.base.types import Digest, PeerId, Term
from veil.errors import CiphertextInvalid
from veil.model.store.terms import TERM_S
from veil.model.wire import compatibility
from veil.model.wire.nodes import KeyEpoch, Profile
from veil.model.wire.placement.rounds import DrawnOpen, Open
from veil.model.wire.steering import is_at
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.company import relatives_of, strangers_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload

DRAWS_AHEAD_MAX = 3
"""How many draws a coordinator may be ahead of the decisions that a member has seen: other members may have seen more."""

DECISIONS_COUNT_S = TERM_S
"""How long a decision lets its workload's coordinator go on to another draw."""

LOT_BYTES = 32


def are_due(view: ClusterView) -> bool:
    """True if rounds have to be opened with a :class:`veil.model.wire.placement.rounds.DrawnOpen`, by the cluster's policy."""
    return compatibility.DRAWS.is_in(view.policy().least_version)


def has_due_form(view: ClusterView, opened: Open) -> bool:
    """True if the opening is a DrawnOpen, or the policy still allows the older form, in which the coordinator picks the ID."""
    return isinstance(opened, DrawnOpen) or not are_due(view)


def places_max(epoch: KeyEpoch, profile: Profile) -> int:
    """Returns how many candidates a round can ask at most: the places of the profile's largest circuit.

    Members judge by this number whether a round asks enough strangers (:mod:`veil.secrecy.placement.rules.company`). The round's
    own circuit would not do, because exclusions can make it smaller.
    """
    return max(
        (circuit.candidates for circuit in epoch.circuits if (circuit.profile, circuit.shape) == (profile, "choose")), default=0
    )


def are_sliced(view: ClusterView) -> bool:
    """True if successive draws ask every node, by the cluster's policy."""
    return compatibility.SLICED_DRAWS.is_in(view.policy().least_version)


@dataclass(frozen=True, slots=True, kw_only=True)
class CandidateDraws:
    """Holds the draws for some replicas of a workload among the nodes ``able``, for a circuit of so many ``places``."""

    view: ClusterView
    workload: AnchoredWorkload
    term: Term
    able: Collection[PeerId]
    places: int
    replicas: Sequence[int] = ()

    def candidates(self, number: int) -> tuple[PeerId, ...]:
        """Returns the candidates of draw ``number``: all that are able, or as many as the circuit takes.

        They include as many nodes of other organisations as the policy wants to be asked together.
        """
        if not are_sliced(self.view):
            order = self._order(number)
            company = self._strangers(order)[: self.view.policy().min_candidates]
            return _first(order, [*company, *order], self.places)
        slices = self.slices()
        return slices[number % len(slices)]

    def slices(self) -> list[tuple[PeerId, ...]]:
        """Returns the fewest draws that ask every node. Those with the replicas' data are in each.

        Each is a stretch of consecutive nodes in the drawn order, so a node that comes or goes moves few others to another slice.
        """
        order = self._order(0)
        if len(order) <= self.places:
            return [tuple(order)]
        relatives = relatives_of(self.view, self.workload.object_id)
        strangers = self._strangers(order)
        company = [peer for peer in strangers if peer not in relatives] or strangers
        spare = self.places - min(self.view.policy().min_candidates, self.places, len(company))
        data_nodes = self.with_data()[:spare]
        spare = spare - len(data_nodes)
        width = self.places - len(data_nodes)
        taken = {*company, *data_nodes}
        others = [peer for peer in order if peer not in taken] if spare else []
        count = max(1, math.ceil((len(company) + len(others)) / max(1, width)), math.ceil(len(others) / max(1, spare)))
        ranks = {peer: rank for rank, peer in enumerate(order)}
        slices = []
        begin = 0
        for number in range(count):
            share = others[number * len(others) // count : (number + 1) * len(others) // count]
            size = min(len(company), width - len(share))
            preferred = [
                *data_nodes,
                *share,
                *(company[(begin + step) % len(company)] for step in range(size)),
                *others[: self.places],
            ]
            slices.append(tuple(sorted(list(dict.fromkeys(preferred))[: self.places], key=ranks.__getitem__)))
            begin += size
        return slices

    def with_data(self) -> list[PeerId]:
        """Returns the nodes that have the replicas' data. An owner writes that itself, so it can name no stranger here."""
        places = [place for replica in self.replicas if (place := self.workload.envelope.steering.place(replica))]
        allowed = sorted(set(self.able) - strangers_of(self.view, self.workload.object_id)) if places else []
        return list(dict.fromkeys(peer for place in places for peer in allowed if is_at(place, peer)))

    def _order(self, number: int) -> list[PeerId]:
        seeds = b"".join(hashlib.sha256(seed).digest() for seed in (self.view.term_seed(self.term), self.workload.seed))
        prefix = b"veil/draw.1" + seeds + self.workload.object_id + number.to_bytes(8, "big")
        return sorted(self.able, key=lambda peer: hashlib.sha256(prefix + peer).digest())

    def _strangers(self, order: Sequence[PeerId]) -> list[PeerId]:
        """Returns the strangers in ``order``, those of other organisations first."""
        strangers = strangers_of(self.view, self.workload.object_id)
        relatives = relatives_of(self.view, self.workload.object_id)
        return sorted((peer for peer in order if peer in strangers), key=relatives.__contains__)


def _first(order: Sequence[PeerId], preferred: Sequence[PeerId], count: int) -> tuple[PeerId, ...]:
    """Returns the first ``count`` different nodes of ``preferred``, as they stand in ``order``."""
    asked = set(list(dict.fromkeys(preferred))[:count])
    return tuple(peer for peer in order if peer in asked)


def is_any_draw_allowed(view: ClusterView, workload: AnchoredWorkload) -> bool:
    """True if the workload is for every node: all are asked anyway, so its coordinator goes straight to those that lack it."""
    return workload.envelope.steering.every_node and are_sliced(view)


@dataclass(frozen=True, slots=True)
class Places:
    """Holds the candidates in their order in the circuit, and the ``lot``: the hash from which that order follows.

    Members put the lot before the result that they sign. It is empty unless the round has a DrawnOpen.
    """

    order: tuple[PeerId, ...]
    lot: bytes = b""


def places_of(opened: Open, telemetry: Mapping[PeerId, bytes]) -> Places:
    """Returns the candidates' places; ``telemetry`` has all vectors that the round's candidates committed to."""
    if not isinstance(opened, DrawnOpen):
        return Places(tuple(map(PeerId, opened.candidates)))
    revealed = b"".join(telemetry[PeerId(peer)] for peer in opened.candidates if peer in telemetry)
    lot = hashlib.sha256(b"veil/lot.1" + opened.round + revealed).digest()
    return Places(_by_lot(opened, lot), lot)


def read_result(opened: Open, result: bytes) -> tuple[Places, bytes]:
    """Returns the places, and the ciphertexts, in what members sign as the result. Raises CiphertextInvalid."""
    if not isinstance(opened, DrawnOpen):
        return Places(tuple(map(PeerId, opened.candidates))), result
    lot = result[:LOT_BYTES]
    ciphertexts = result[LOT_BYTES:]
    if len(lot) < LOT_BYTES:
        raise CiphertextInvalid("the result lacks the order of its candidates", hint="send the result unchanged")
    return Places(_by_lot(opened, lot), lot), ciphertexts


def _by_lot(opened: Open, lot: bytes) -> tuple[PeerId, ...]:
    return tuple(sorted(map(PeerId, opened.candidates), key=lambda peer: Digest(hashlib.sha256(lot + peer).digest())))
