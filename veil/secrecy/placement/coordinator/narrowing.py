"""A coordinator chooses whom a round asks, for a workload that keeps its replicas apart (:mod:`.placement.rules.apart`)."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from veil.base.types import PeerId
from veil.model.wire.placement.rounds import CANDIDATES_MAX, Exclusion
from veil.model.wire.steering import is_at
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.apart import NO_RULES, Tally, excluded_nodes
from veil.secrecy.placement.rules.company import keeps_company, strangers_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes
from veil.secrecy.placement.rules.groups import is_group
from veil.secrecy.placement.rules.reach import out_of_reach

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


def choose_nodes(
    view: ClusterView,
    workload: AnchoredWorkload,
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

    ``exact`` marks can miss a domain whose nodes are as good as the marked ones. If that domain has too few nodes to be asked
    alone, follow-up decisions ask all nodes again, and the offers keep the rules. Exposed nodes (:attr:`Tally.exposed`) had their
    chance in the first decision, and get none of these offers.
    """
    eligible_peers = eligible_nodes(view, workload.envelope)
    asked = (
        eligible_peers - {PeerId(exclusion.peer) for exclusion in exclusions} - out_of_reach(view, workload.object_id, exclusions)
    )
    if not workload.envelope.apart or not asked or has_data(workload, group[0]):
        return AskedNodes(asked, exclusions)
    rows = view.nodes()
    full_tally = tally_of(view, workload, group, holders)
    obstacle = NO_DOMAIN_LEFT
    for tally in [full_tally.strict] if group[0].relaxed else [full_tally, full_tally.strict]:
        if asked <= tally.barred_nodes({}, {}):
            obstacle = NO_DOMAIN_LEFT
        elif tally.left_out and not keeps_company(view, workload, asked - tally.left_out, certain, most=most):
            if exact and group[0].progress.taken and asked - tally.left_out - tally.exposed:
                return AskedNodes(asked, exclusions, replace(tally, spared=tally.exposed))
            obstacle = FEW_LEFT
        else:
            all_exclusions = [*exclusions, *tally.exclusions(asked)][
                :CANDIDATES_MAX
            ]  # the offers keep the rules for any further domain
            return AskedNodes(asked - excluded_nodes(rows, eligible_peers, all_exclusions), all_exclusions, tally)
    return AskedNodes(asked, exclusions, obstacle=obstacle)


def tally_of(
    view: ClusterView, workload: AnchoredWorkload, group: Sequence[BacklogEntry], holders: Mapping[int, PeerId]
) -> Tally:
    """Returns the workload's rules, each with where the replicas outside ``group`` are."""
    eligible_peers = eligible_nodes(view, workload.envelope)
    held = _replicas_by_node(workload, group, holders, eligible_peers)
    return Tally.of(workload.envelope.apart, view.nodes(), eligible_peers, held, strangers_of(view, workload.object_id))


def has_data(workload: AnchoredWorkload, entry: BacklogEntry) -> bool:
    """True if the replica has data on a node, and its workload keeps replicas apart or is a group.

    Such replicas are placed first, in rounds of their own.
    """
    return bool(
        (workload.envelope.apart or is_group(workload.envelope)) and workload.envelope.steering.place(entry.wanted.replica)
    )


def _replicas_by_node(
    workload: AnchoredWorkload, group: Sequence[BacklogEntry], holders: Mapping[int, PeerId], eligible_peers: set[PeerId]
) -> Counter[PeerId]:
    """Counts the workload's other replicas by node. One that waits to return to its data counts where the data is."""
    others = {*range(workload.envelope.replicas), *holders} - {entry.wanted.replica for entry in group}
    places = [place for replica in others - holders.keys() if (place := workload.envelope.steering.place(replica))]
    data_nodes = [peer for place in places for peer in eligible_peers if is_at(place, peer)]
    return Counter([*(holders[replica] for replica in others & holders.keys()), *data_nodes])
