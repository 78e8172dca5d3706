"""Adds web sites to the node. A node serves them only for namespaces that its operator owns."""

from functools import partial

from veil.features.web_sites.node.certificates import PERIOD_S as CERTIFICATES_S
from veil.features.web_sites.node.certificates import SiteCertificates
from veil.features.web_sites.node.certified import pem_in
from veil.features.web_sites.node.directory import SiteDirectory, SiteHost
from veil.host.services.state import Site
from veil.node.conditions.health import Condition, ConditionVerdict
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.forward_references import Duty
from veil.node.ports.capability import Capability

SITES_S = 5.0
"""How soon an Ingress shows what the proxy reports. The loop has to poll, because such a report wakes nothing."""

REST_S = 0.2
"""One apply brings many Ingresses, Services and Secrets, and one pass serves them all."""

PLANNED_FROM = ("Ingress", "Service", "Secret")


class SitesCapability(Capability):
    """Serves the Ingresses that lead to this node, and gets their certificates."""

    def __init__(self, node: CoreParts) -> None:
        state = node.state
        settings = node.local.settings
        peer = node.local.identity.peer_id
        clock = node.local.clock
        self._state = state
        self._forward = node.forward
        self._carrier = node.replicas.hosting.services
        self._certificates = SiteCertificates(
            store=state.store,
            apply=node.writers.writer.apply,
            acts=self._certifies,
            sites=self._sites,
            clock=clock,
            directory=settings.acme_directory,
            authorities=str(settings.acme_authorities or ""),
        )
        host = SiteHost(
            peer=peer,
            name=settings.name,
            ports=settings.site_ports,
            addresses=partial(node.routing.reachability.published_hosts, peer),
            certificate=partial(pem_in, settings.site_certificate),
        )
        self._directory = SiteDirectory(
            host,
            store=state.store,
            carrier=self._carrier,
            entrances=state.viewpoint.entrances_of,
            certificates=self._certificates,
            clock=clock,
            note=state.reports.events.note,
        )

    def loops(self) -> list[Periodic]:
        return [
            Periodic("sites", self._sync_sites, SITES_S, rest_s=REST_S, needs_chain=True, woken_by_kinds=PLANNED_FROM),
            Periodic("certificates", self._certificates.sync, CERTIFICATES_S, needs_chain=True),
        ]

    def conditions(self) -> list[Condition]:
        return [Condition("SitesReady", "Listening", "NotListening", self._check_proxy)]

    async def _sync_sites(self) -> None:
        """Updates the web sites. If they have changed, it wakes the services' loop, which finds the Instances behind them."""
        before = self._sites()
        try:
            await self._directory.sync()
        finally:
            if self._sites() != before:
                self._forward.wake(Duty.SERVICES)

    def _sites(self) -> tuple[Site, ...]:
        return self._carrier.sites if self._carrier is not None else ()

    def _certifies(self, namespace: str) -> bool:
        """True if this node is the one that orders certificates, among those that serve the namespace's sites."""
        viewpoint = self._state.viewpoint
        return self._state.acting.among(viewpoint.entrances_of(namespace)) == viewpoint.peer

    def _check_proxy(self) -> ConditionVerdict:
        if self._carrier is None or not self._carrier.sites:
            return ConditionVerdict(True, "NoSites", "this node serves no Ingress")
        status = self._carrier.proxy_status
        return ConditionVerdict(not status.reason, status.reason or "Listening", status.message)
