"""Says which nodes are small members. Such a node runs replicas, and does no work for the cluster.

It coordinates no shard, keeps no copies for others, and does not become a home node by itself. So its absence stops nothing. A
node is small if its organisation has no seat, or if it says so and does not hold one. All readers of the chain agree on it.
"""

from collections.abc import Callable, Iterable

from veil.base.types import Address, PeerId
from veil.model.store.rows import NodeRow, OrganisationRow
from veil.model.wire import compatibility
from veil.model.wire.policy import least_version_in


def small_among(
    nodes: Iterable[NodeRow], records: Iterable[OrganisationRow], policy: bytes, organisation_of: Callable[[NodeRow], Address]
) -> set[PeerId]:
    """Returns the small members. There are none while the cluster allows older nodes, which would rank them as coordinators."""
    if not compatibility.SMALL_MEMBERS.is_in(least_version_in(policy)):
        return set()
    by_id = {record.id: record for record in records}
    return {node.peer for node in nodes if (record := by_id.get(organisation_of(node))) and _is_small(node, record)}


def _is_small(node: NodeRow, record: OrganisationRow) -> bool:
    return record.is_small or (node.info is not None and node.info.offers.small and node.peer != record.seat)
