"""Draws what no node may choose: whom a round asks where there are more nodes than places, and who is first in a tie.

*Whom it asks* is drawn by a hash of the term's seed, the workload's last template and the number of the draw. A coordinator goes
on to the next draw after a decision that left replicas; members know from their journals how many there were.

*Who is first* follows from the telemetry itself. Candidates commit to it before anybody sees it, so nobody knows the order while
it can still be changed. Members put it before the result that they sign: a node that is shown a decision reads it there.
"""

import hashlib
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from veil.errors import CiphertextInvalid
from veil.placement.ports import ClusterView
from veil.placement.rules.company import relatives_of, strangers_of
from veil.placement.rules.eligibility import Anchored
from veil.store.terms import TERM_S
from veil.types import Digest, PeerId, Term
from veil.wire.nodes import CircuitInfo, KeyEpoch, Profile
from veil.wire.placement.rounds import DrawnOpen, Open
from veil.wire.policy import STRICT_SINCE

DRAWS_AHEAD_MAX = 3
"""How many draws a coordinator may be ahead of the decisions that a member has seen: other members may have seen more."""

DECISIONS_COUNT_S = TERM_S
"""How long a decision lets its workload's coordinator go on to another draw."""

LOT_BYTES = 32


def are_due(view: ClusterView) -> bool:
    """True if rounds have to be opened with a :class:`veil.wire.placement.rounds.DrawnOpen`, by the cluster's policy."""
    return view.policy().least_version >= STRICT_SINCE


def has_due_form(view: ClusterView, opened: Open) -> bool:
    """True unless the opening leaves its coordinator a choice where the policy wants none."""
    return isinstance(opened, DrawnOpen) or not are_due(view)


def places_max(epoch: KeyEpoch, profile: Profile) -> int:
    """Returns how many candidates a round can ask at most: the places of the profile's largest circuit.

    Company is judged by this number. The round's own circuit is as small as its exclusions make it.
    """
    return max((one.candidates for one in epoch.circuits if (one.profile, one.shape) == (profile, "choose")), default=0)


def drawn(
    view: ClusterView, found: Anchored, term: Term, number: int, able: Collection[PeerId], circuit: CircuitInfo
) -> tuple[PeerId, ...]:
    """Returns the candidates of draw ``number``: all of ``able``, or as many as the circuit takes.

    Nodes of other organisations come first until there are as many as the policy wants to be asked together.
    """
    seeds = b"".join(hashlib.sha256(seed).digest() for seed in (view.term_seed(term), found.seed))
    prefix = b"veil/draw.1" + seeds + found.object_id + number.to_bytes(8, "big")
    order = sorted(able, key=lambda peer: hashlib.sha256(prefix + peer).digest())
    strangers, relatives = strangers_of(view, found.object_id), relatives_of(view, found.object_id)
    company = sorted((peer for peer in order if peer in strangers), key=relatives.__contains__)[: view.policy().min_candidates]
    asked = {*[*company, *(peer for peer in order if peer not in company)][: circuit.candidates]}
    return tuple(peer for peer in order if peer in asked)


@dataclass(frozen=True, slots=True)
class Places:
    """Holds the candidates as they stand in the circuit, and what goes before its result to say so."""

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
    lot, ciphertexts = result[:LOT_BYTES], result[LOT_BYTES:]
    if len(lot) < LOT_BYTES:
        raise CiphertextInvalid("the result lacks the order of its candidates", hint="send the result unchanged")
    return Places(_by_lot(opened, lot), lot), ciphertexts


def _by_lot(opened: Open, lot: bytes) -> tuple[PeerId, ...]:
    return tuple(sorted(map(PeerId, opened.candidates), key=lambda peer: Digest(hashlib.sha256(lot + peer).digest())))
