"""Reads NetworkPolicies as a home node does, and returns what another node makes of its answer."""

from collections.abc import Callable, Iterable, Sequence

from veil.base.types import Obj, PeerId
from veil.model.manifest.network.network_policies import PolicyTable
from veil.model.wire.codec import decode
from veil.model.wire.network_policies import NamespacePolicies
from veil.model.wire.peers.services import PreparedAnswer


def read_policies(
    policies: Sequence[Obj], workloads: Iterable[Obj], peers: Callable[[str], tuple[PeerId, ...]]
) -> NamespacePolicies | None:
    """Returns None for no policies. Several may have one name."""
    if not policies:
        return None
    table = PolicyTable(policies[0]["metadata"].get("namespace", ""), peers)
    named = {f"{one['metadata']['name']} {at:05}": one for at, one in enumerate(policies)}
    encoded = table.update({one["metadata"]["name"]: one for one in workloads}, named, unread=0)
    return decode(PreparedAnswer((), (), encoded).policies, NamespacePolicies)
