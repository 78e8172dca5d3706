"""These parts lead connections to Instances by the names of their Services."""

from dataclasses import dataclass

from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.placement_and_hosting import PlacementAndHosting
from veil.node.peers.callbacks import Calling
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import Reachability
from veil.node.peers.services import ServiceDirectory
from veil.node.peers.uplinks import HomeUplinks


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceRouting:
    """Holds the directory of Services, and the parts that find out which nodes can be dialled."""

    reachability: Reachability
    calling: Calling
    service_directory: ServiceDirectory
    uplinks: HomeUplinks


def make_service_routing(local: LocalResources, state: ClusterState, replicas: PlacementAndHosting) -> ServiceRouting:
    """Makes the parts."""
    clock = local.clock
    carrier = replicas.hosting.services
    member = LocalMember(local.identity, local.chain.cluster, state.mesh, state.projection, clock)
    reachability = Reachability(
        state.mesh, state.projection, clock, port=lambda: carrier.port if carrier is not None else 0, local=state.is_local
    )
    return ServiceRouting(
        reachability=reachability,
        uplinks=HomeUplinks(member, state.reports.holders, reachability, carrier, local.settings.services_listen),
        calling=Calling(member, reachability=reachability, carrier=carrier),
        service_directory=ServiceDirectory(
            member,
            access=state.view.access,
            store=state.store,
            holders=state.reports.holders,
            carrier=carrier,
            reachability=reachability,
        ),
    )
