"""Adds web sites to the node. A node serves them only for namespaces that its operator owns."""

from functools import partial

from veil.features.web_sites.node.certificates import PERIOD_S as CERTIFICATES_S
from veil.features.web_sites.node.certificates import AcmeIssuer, SiteCertificates
from veil.features.web_sites.node.certified import pem_in
from veil.features.web_sites.node.directory import SiteDirectory, SiteHost
from veil.host.services.state import Site
from veil.node.conditions.health import Condition, ConditionVerdict
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import SecretsByName, SecretWrites, SiteEntrance

SITES_S = 5.0
"""How soon an Ingress shows what the proxy reports. The loop has to poll, because such a report wakes nothing."""

REST_S = 0.2
"""One apply brings many Ingresses, Services and Secrets, and one pass serves them all."""

PLANNED_FROM = ("Ingress", "Service", "Secret")


class SitesCapability(Capability):
    """Serves the Ingresses that lead to this node, and gets their certificates."""

    def __init__(self, node: FeaturePorts) -> None:
        settings = node.settings
        clock = node.clock
        self._node = node
        self._site_entrance = node.granted(SiteEntrance)
        self._carrier = self._site_entrance.carrier
        find_secret = node.granted(SecretsByName).find
        self._certificates = SiteCertificates(
            store=node.store,
            find_secret=find_secret,
            write_secret=node.granted(SecretWrites).write,
            acts=self._certifies,
            sites=self._sites,
            clock=clock,
            issuer=AcmeIssuer(settings.acme_directory, str(settings.acme_authorities or "")),
        )
        host = SiteHost(
            peer=node.peer,
            name=settings.name,
            ports=settings.site_ports,
            addresses=self._site_entrance.addresses,
            certificate=partial(pem_in, settings.site_certificate),
        )
        self._directory = SiteDirectory(
            host,
            store=node.store,
            find_secret=find_secret,
            carrier=self._carrier,
            entrances=node.viewpoint.entrances_of,
            certificates=self._certificates,
            clock=clock,
            note=node.events.note,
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
                self._site_entrance.on_change()

    def _sites(self) -> tuple[Site, ...]:
        return self._carrier.sites if self._carrier is not None else ()

    def _certifies(self, namespace: str) -> bool:
        """True if this node is the one that orders certificates, among those that serve the namespace's sites."""
        return self._node.acting.among(self._node.viewpoint.entrances_of(namespace)) == self._node.peer

    def _check_proxy(self) -> ConditionVerdict:
        if self._carrier is None or not self._carrier.sites:
            return ConditionVerdict(True, "NoSites", "this node serves no Ingress")
        status = self._carrier.proxy_status
        return ConditionVerdict(not status.reason, status.reason or "Listening", status.message)


CAPABILITY = SitesCapability
