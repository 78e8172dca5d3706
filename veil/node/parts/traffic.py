"""These parts lead connections to Instances: from other Instances by a Service's name, from outside by a site's."""

from dataclasses import dataclass
from functools import partial

from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.execution import Execution
from veil.node.parts.foundation import Foundation
from veil.node.parts.upkeep import Upkeep
from veil.node.peers.callbacks import Calling
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import Reachability
from veil.node.peers.services import ServiceDirectory
from veil.node.sites.certificates import SiteCertificates
from veil.node.sites.certified import pem_in
from veil.node.sites.directory import SiteDirectory, SiteHost


@dataclass(frozen=True, slots=True, kw_only=True)
class Traffic:
    """Holds the directories of Services and of sites, and the parts that find out which nodes can be dialled."""

    reachability: Reachability
    calling: Calling
    service_directory: ServiceDirectory
    certificates: SiteCertificates
    site_directory: SiteDirectory


def make_traffic(base: Foundation, state: ClusterState, work: Execution, upkeep: Upkeep) -> Traffic:
    """Makes the parts. A node serves sites only for namespaces that its operator owns."""
    settings, peer, clock, carrier = base.settings, base.identity.peer_id, base.clock, work.hosting.services
    member = LocalMember(base.identity, base.chain.cluster, state.mesh, state.projection, clock)
    reachability = Reachability(
        state.mesh, state.projection, clock, port=lambda: carrier.port if carrier is not None else 0, local=state.is_local
    )
    certificates = SiteCertificates(
        store=state.store,
        apply=upkeep.writer.apply,
        acts=partial(_certifies, state),
        sites=lambda: carrier.sites if carrier is not None else (),
        clock=clock,
        directory=settings.acme_directory,
        authorities=str(settings.acme_authorities or ""),
    )
    host = SiteHost(
        peer=peer,
        name=settings.name,
        ports=settings.site_ports,
        addresses=partial(reachability.published, peer),
        certificate=partial(pem_in, settings.site_certificate),
    )
    return Traffic(
        reachability=reachability,
        calling=Calling(member, reachability=reachability, carrier=carrier),
        service_directory=ServiceDirectory(
            member, access=state.view.access, store=state.store, reports=state.reports, carrier=carrier, reachability=reachability
        ),
        certificates=certificates,
        site_directory=SiteDirectory(
            host,
            store=state.store,
            carrier=carrier,
            entrances=state.viewpoint.entrances_of,
            certificates=certificates,
            clock=clock,
            note=state.reports.events.note,
        ),
    )


def _certifies(state: ClusterState, namespace: str) -> bool:
    """True if this node acts among those that serve the namespace's sites."""
    return state.acting.among(state.viewpoint.entrances_of(namespace)) == state.viewpoint.peer
