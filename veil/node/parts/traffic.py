"""These parts lead connections to Instances by the names of their Services."""

from dataclasses import dataclass

from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.execution import Execution
from veil.node.parts.foundation import Foundation
from veil.node.peers.callbacks import Calling
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import Reachability
from veil.node.peers.services import ServiceDirectory
from veil.node.peers.uplinks import HomeUplinks


@dataclass(frozen=True, slots=True, kw_only=True)
class Traffic:
    """Holds the directory of Services, and the parts that find out which nodes can be dialled."""

    reachability: Reachability
    calling: Calling
    service_directory: ServiceDirectory
    uplinks: HomeUplinks


def make_traffic(base: Foundation, state: ClusterState, work: Execution) -> Traffic:
    """Makes the parts."""
    clock = base.clock
    carrier = work.hosting.services
    member = LocalMember(base.identity, base.chain.cluster, state.mesh, state.projection, clock)
    reachability = Reachability(
        state.mesh, state.projection, clock, port=lambda: carrier.port if carrier is not None else 0, local=state.is_local
    )
    return Traffic(
        reachability=reachability,
        uplinks=HomeUplinks(member, state.reports.holders, reachability, carrier, base.settings.services_listen),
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
