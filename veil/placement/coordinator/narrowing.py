"""A coordinator chooses whom a round asks, for a workload that keeps its replicas apart (:mod:`veil.placement.rules.apart`)."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from veil.placement import reasons
from veil.placement.coordinator.backlog import BacklogEntry
from veil.placement.ports import ClusterView
from veil.placement.rules.apart import NO_RULES, Tally, excluded_nodes
from veil.placement.rules.company import keeps_company, strangers_of
from veil.placement.rules.eligibility import Anchored, eligible
from veil.placement.rules.groups import is_group
from veil.placement.rules.reach import out_of_reach
from veil.types import PeerId
from veil.wire.placement.rounds import CANDIDATES_MAX, Exclusion
from veil.wire.steering import is_at

NO_DOMAIN_LEFT = reasons.NO_PLACE_APART, "every organisation, region or node that it may use has its share of the replicas"
NO_ROOM_APART = reasons.NO_PLACE_APART, "no node accepts it where the workload's rules allow one more replica"
FEW_LEFT = reasons.FEW_CANDIDATES, "few nodes are left where it lacks a replica, and their operators have given no permission"


@dataclass(frozen=True, slots=True)
class AskedNodes:
    """Says whom a round asks, whom it leaves out, and which rules its offers keep."""

    asked: set[PeerId]
    exclusions: list[Exclusion]
    tally: Tally = NO_RULES
    obstacle: tuple[str, str] | None = None
    """The reason and the message if there can be no round."""


def narrowed(
    view: ClusterView,
    found: Anchored,
    group: Sequence[BacklogEntry],
    exclusions: list[Exclusion],
    *,
    holders: Mapping[int, PeerId],
    certain: Collection[PeerId],
    most: int,
    exact: bool,
) -> AskedNodes:
    """Returns whom the round about ``group`` asks, besides ``exclusions``; ``certain`` and ``most`` are as in keeps_company.

    Preferred rules are dropped where they would leave no node or no company. A replica that has data goes to its data.

    ``exact`` marks can miss a domain whose nodes are as good as the marked ones. If it is no company alone, follow-up decisions
    ask all nodes again, and the offers keep the rules. Exposed nodes have had their lot, and get none of these offers.
    """
    able = eligible(view, found.envelope)
    asked = able - {PeerId(one.peer) for one in exclusions} - out_of_reach(view, found.object_id, exclusions)
    if not found.envelope.apart or not asked or has_data(found, group[0]):
        return AskedNodes(asked, exclusions)
    rows = view.nodes()
    whole = Tally.of(found.envelope.apart, rows, able, _held(found, group, holders, able), strangers_of(view, found.object_id))
    obstacle = NO_DOMAIN_LEFT
    for tally in [whole.strict] if group[0].relaxed else [whole, whole.strict]:
        if asked <= tally.barred({}, {}):
            obstacle = NO_DOMAIN_LEFT
        elif tally.left_out and not keeps_company(view, found, asked - tally.left_out, certain, most=most):
            if exact and group[0].progress.taken and asked - tally.left_out - tally.exposed:
                return AskedNodes(asked, exclusions, replace(tally, spared=tally.exposed))
            obstacle = FEW_LEFT
        else:
            listed = [*exclusions, *tally.exclusions(asked)][:CANDIDATES_MAX]  # the offers keep the rules for any further domain
            return AskedNodes(asked - excluded_nodes(rows, able, listed), listed, tally)
    return AskedNodes(asked, exclusions, obstacle=obstacle)


def has_data(found: Anchored, entry: BacklogEntry) -> bool:
    """True if the workload has rules or is a group, and the replica has data. Those come first, in their own rounds."""
    return bool((found.envelope.apart or is_group(found.envelope)) and found.envelope.steering.place(entry.wanted.replica))


def _held(found: Anchored, group: Sequence[BacklogEntry], holders: Mapping[int, PeerId], able: set[PeerId]) -> Counter[PeerId]:
    """Counts the workload's other replicas by node. One that waits to return to its data counts where the data is."""
    others = {*range(found.envelope.replicas), *holders} - {entry.wanted.replica for entry in group}
    places = [place for replica in others - holders.keys() if (place := found.envelope.steering.place(replica))]
    awaited = [peer for place in places for peer in able if is_at(place, peer)]
    return Counter([*(holders[replica] for replica in others & holders.keys()), *awaited])
