"""Computes the next epoch's plan from what every node knows alike. It is pure.

A seating rule says who holds the shares. Everything else follows from the seats and from the active epoch.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from veil import __version__
from veil.base.types import Address, PeerId
from veil.errors import Refused
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import digest
from veil.model.wire.compatibility import ANY_VERSION, Release
from veil.model.wire.dealers import TWIN_RUNS, JointKeyEpoch, TwinKeyEpoch, allows_twins, dealers_of
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.key_renewal import FOUNDERS_MIN, SEATS_MAX, RenewalPlan
from veil.node.epochs.quorum import hands_over
from veil.secrecy.ceremony.joint.limits import DEALERS_MAX, RUNS_DEFAULT
from veil.secrecy.ceremony.keyplan import ENCODING, KeyPlan, revised
from veil.secrecy.fhe.encoding import Encoding
from veil.secrecy.placement.promises import OrganisationOf

DEALERS_WANTED = 3
"""How many organisations deal: this many, or as many as the threshold if that is more."""


class NoPlan(Refused):
    """The standing consent covers no next epoch."""


class PlanFacts(NamedTuple):
    """Holds the accepted active epoch with its encoding, the next one's number, and the registry's members."""

    active: KeyEpoch
    encoding: Encoding
    number: int
    members: Mapping[PeerId, NodeRow]
    organisation_of: OrganisationOf
    least_version: Release = ANY_VERSION


class CommitteeSeats(NamedTuple):
    """Says who holds shares, and how many of them decrypt."""

    committee: tuple[PeerId, ...]
    threshold: int


SeatingRule = Callable[[PlanFacts], CommitteeSeats]
"""Returns the next committee, within what the operator's standing consent covers. Raises NoPlan."""


def same_organisations(facts: PlanFacts) -> CommitteeSeats:
    """Keeps the threshold, and gives no organisation a further seat: every coalition that can decrypt could do so before.

    The seat of a node that has left goes to its organisation's oldest other node, or lapses. That node's operator has to have
    confirmed it, because an administrator can register a node for any account.
    """
    active = facts.active
    committee = []
    others = (
        row for row in facts.members.values() if row.peer not in active.committee and row.confirmed_operator and not row.is_small
    )
    spare = sorted(others, key=lambda row: (row.registered_rv, row.peer))
    for peer in map(PeerId, active.committee):
        if peer in facts.members:
            committee.append(peer)
        elif heir := next((row for row in spare if row.organisation == facts.organisation_of(peer)), None):
            spare.remove(heir)
            committee.append(heir.peer)
    if len(committee) < (needed := min(active.threshold + 1, len(active.committee))):
        raise NoPlan(
            f"the committee's organisations have nodes for {len(committee)} seats, and a threshold of {active.threshold} needs "
            f"{needed}: an organisation whose member has left adds a node, or the operators hold a ceremony"
        )
    return CommitteeSeats(tuple(committee), active.threshold)


def seats_in(projection: Projection) -> tuple[PeerId, ...]:
    """Returns the organisations' seats that are members, the oldest organisation's first."""
    return tuple(row.seat for row in projection.organisations() if not row.witness and row.seat in projection.members())


def oldest_organisations(seats: Sequence[PeerId]) -> CommitteeSeats:
    """Gives a share to each of the first ``seats``, of which more than half decrypt. Raises NoPlan."""
    if len(seats) < FOUNDERS_MIN:
        raise NoPlan("one organisation is left, and nodes make no key that it would hold alone: invite another")
    committee = tuple(seats[:SEATS_MAX])
    return CommitteeSeats(committee, len(committee) // 2 + 1)


def first_plan(wanted: KeyPlan, number: int, seats: CommitteeSeats) -> RenewalPlan:
    """Returns the plan for a cluster without keys, with the parameters, circuits and sizes of ``wanted``."""
    dealers = tuple(sorted(seats.committee[: max(DEALERS_WANTED, seats.threshold)]))
    return RenewalPlan(
        version=__version__,
        follows=b"",
        epoch=number,
        mode="threshold",
        parameters=wanted.parameters,
        threshold=seats.threshold,
        committee=seats.committee,
        dealers=dealers,
        runs=TWIN_RUNS if allows_twins(dealers, *seats) else RUNS_DEFAULT,
        profiles=wanted.profiles,
        candidates=wanted.candidates,
        sizes=wanted.sizes.to_json(),
    )


def next_plan(facts: PlanFacts, rule: SeatingRule = same_organisations) -> RenewalPlan:
    """Returns the plan, with the active epoch's parameters and sizes and this release's circuits. Raises NoPlan."""
    active = facts.active
    seats = rule(facts)
    if not hands_over(active, seats.committee, facts.organisation_of):
        raise NoPlan(
            f"too few members of epoch {active.epoch} are left to consent to the next: the operators hold a ceremony, and each "
            "runs `veil key accept`"
        )
    choosing = [circuit for circuit in active.circuits if circuit.shape == "choose"]
    dealers = _dealers(facts, seats)
    runs = max(RUNS_DEFAULT, active.runs if isinstance(active, JointKeyEpoch) else 0)
    _check_dealers(active, seats, dealers)
    return RenewalPlan(
        version=__version__,
        follows=digest(active),
        epoch=facts.number,
        mode="designated" if len(seats.committee) == 1 else "threshold",
        parameters=active.parameters,
        threshold=seats.threshold,
        committee=seats.committee,
        dealers=dealers,
        runs=TWIN_RUNS if allows_twins(dealers, *seats) else runs,
        profiles=tuple(dict.fromkeys(circuit.profile for circuit in choosing)),
        candidates=tuple(sorted({circuit.candidates for circuit in choosing})),
        sizes=revised(ENCODING.resized(facts.encoding.resources, facts.encoding.reference), facts.least_version).to_json(),
    )


def _check_dealers(active: KeyEpoch, seats: CommitteeSeats, dealers: tuple[PeerId, ...]) -> None:
    """Raises NoPlan for a weaker ceremony than the last: a member can move its node into another member's organisation."""
    keeps_twins = isinstance(active, TwinKeyEpoch) and allows_twins(seats.committee, *seats)
    if len(dealers) < (len(seats.committee) if keeps_twins else min(len(dealers_of(active)), seats.threshold)):
        raise NoPlan(
            f"the next epoch would have fewer dealers than epoch {active.epoch}, because the registry counts members as one "
            "organisation: find out which node has changed its account, or hold a ceremony"
        )


def _dealers(facts: PlanFacts, seats: CommitteeSeats) -> tuple[PeerId, ...]:
    """Returns members of different organisations, the last dealers first.

    Up to a threshold of DEALERS_MAX their organisations hold a threshold of the seats, so their seeds show them nothing more.
    """
    first: dict[Address, PeerId] = {}
    for peer in sorted(seats.committee, key=lambda peer: peer not in dealers_of(facts.active)):
        first.setdefault(facts.members[peer].organisation, peer)
    return tuple(sorted(list(first.values())[: min(DEALERS_MAX, max(DEALERS_WANTED, seats.threshold))]))
