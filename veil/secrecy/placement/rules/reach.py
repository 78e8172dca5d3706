"""Says how far a round reaches: to all eligible nodes, or only to those that no limit keeps from the workload.

One exclusion stands for all nodes beyond the reach, and every member works them out from the chain. Such a round asks no
stranger (:mod:`veil.secrecy.placement.rules.company`), so it can single none out.
"""

from collections.abc import Collection
from enum import Enum

from veil.base.types import ObjectId, PeerId
from veil.model.wire.placement.rounds import Exclusion
from veil.secrecy.placement import reasons
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.company import strangers_of


class RoundReach(Enum):
    """Names the nodes that a round asks. The value is the reason for which it leaves out the others."""

    OWN = reasons.NOT_OWN
    """The nodes of the namespace's owner."""
    PERMITTED = reasons.NOT_PERMITTED
    """The owner's nodes, and the nodes that have a share or have given permission."""
    ALL = ""


NARROW = {reach.value: reach for reach in (RoundReach.OWN, RoundReach.PERMITTED)}


def nodes_beyond(view: ClusterView, workload: ObjectId, reach: RoundReach) -> set[PeerId]:
    """Returns the nodes that a round of this reach leaves out."""
    if reach is RoundReach.OWN:
        accounts = view.asker(workload).accounts
        return {row.peer for row in view.nodes() if row.confirmed_operator not in accounts}
    return strangers_of(view, workload) if reach is RoundReach.PERMITTED else set()


def out_of_reach(view: ClusterView, workload: ObjectId, exclusions: Collection[Exclusion]) -> set[PeerId]:
    """Returns the nodes that some of ``exclusions`` stand for."""
    reaches = {NARROW[exclusion.reason] for exclusion in exclusions if exclusion.reason in NARROW}
    return {peer for reach in reaches for peer in nodes_beyond(view, workload, reach)}


def has_share(view: ClusterView, peer: PeerId) -> bool:
    """True if the node says on the chain that it lends a fixed share."""
    row = view.nodes().by_peer.get(peer)
    return row is not None and row.info is not None and row.info.offers.share
