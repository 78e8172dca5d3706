"""Tells the carrier the tunnel's port, its certificate, and where this machine's services listen."""

import asyncio

from veil.base import presence
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.mesh.addresses import places_in, tunnel_in
from veil.cluster.mesh.loopback import EVERYWHERE, listen_host
from veil.errors import ConfigInvalid, InvalidInput
from veil.host.services.certificate_files import read_pem
from veil.host.services.state import Tunnel
from veil.node.access.certificates import OwnCertificates
from veil.node.conditions.health import Condition, ConditionVerdict
from veil.node.founding import reception
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability

SYNC_S = 3.0

FOLDER = "tunnel"
"""This folder of the node's directory has a certificate for a tunnel whose operator gives none."""


class TunnelCapability(Capability):
    """Serves a tunnel if VEIL_LIBP2P_ANNOUNCE names one. Raises ConfigInvalid if the node cannot."""

    def __init__(self, node: CoreParts) -> None:
        self._settings = node.local.settings
        self._mesh = node.state.mesh
        self._carrier = node.replicas.hosting.services
        self._address = tunnel_in(node.local.announce)
        hosts = [self._address.host] if self._address else []
        self._own_certificates = OwnCertificates(self._settings.directory / FOLDER, lambda: hosts, node.local.clock)
        self._pem = ""
        self._certificate_problem = ""
        if self._address and self._settings.runtime != "containerd":
            raise ConfigInvalid("VEIL_LIBP2P_ANNOUNCE names a tunnel, which needs containerd", hint="remove that address")
        if self._address and self._address.tunnel_port == self._settings.site_ports[0]:
            raise ConfigInvalid("the tunnel's port is the one for HTTP in VEIL_SITE_PORTS", hint="give the tunnel port 443")

    def loops(self) -> list[Periodic]:
        return [Periodic("tunnel", self._sync, SYNC_S)]

    def conditions(self) -> list[Condition]:
        return [Condition("TunnelOpen", "Listening", "NotListening", self._check)] if self._address else []

    async def _sync(self) -> None:
        if self._address is not None and self._carrier is not None:
            pem = await asyncio.to_thread(self._certificate)
            name = self._address.host.lower() if self._pem else ""
            tunnel = Tunnel(port=self._address.tunnel_port, pem=pem, targets=self._targets(self._carrier.port), name=name)
            await asyncio.to_thread(self._carrier.open_tunnel, tunnel)
        elif self._carrier is not None and self._carrier.tunnel is not None:
            await asyncio.to_thread(self._carrier.open_tunnel, None)

    def _certificate(self) -> str:
        """Returns the operator's certificate; the last good one while that is faulty; the node's own without any."""
        self._certificate_problem = ""
        if self._settings.site_certificate:
            try:
                self._pem = read_pem(self._settings.site_certificate)
            except InvalidInput as error:
                self._certificate_problem = f"VEIL_SITE_CERTIFICATE: {error.message}"
        if self._pem:
            return self._pem
        files = self._own_certificates.ensure()
        return read_pem([files.certificate, files.key])

    def _targets(self, workloads_port: int) -> dict[str, tuple[str, int]]:
        own_host = listen_host(self._address.host if self._address else "")
        places = {
            MemberService.WORKLOADS: (self._settings.services_listen.rpartition(":")[0].strip("[]"), workloads_port),
            MemberService.JOINING: (own_host, reception.PORT),
        }
        for place in places_in(self._mesh.listen_addresses):
            if MemberService.MESH not in places or place.kind == "ip4":
                places[MemberService.MESH] = place.host, place.port
        if presence.exists((chain := ChainFiles(self._settings.directory)).address):
            places[MemberService.CHAIN] = own_host, chain.read_address().port
        return {
            str(service): ("127.0.0.1" if host in ("", EVERYWHERE, "::") else host, port)
            for service, (host, port) in places.items()
            if port
        }

    def _check(self) -> ConditionVerdict:
        assert self._address is not None
        assert self._carrier is not None
        status = self._carrier.proxy_status
        if self._carrier.problem or self._address.tunnel_port not in status.ports:
            message = self._carrier.problem or status.message or "haproxy is starting"
            return ConditionVerdict(False, status.reason or "NotListening", message)
        if self._certificate_problem:
            return ConditionVerdict(False, "CertificateInvalid", self._certificate_problem)
        trust = "" if self._settings.site_certificate else ". A proxy that opens TLS also needs VEIL_SITE_CERTIFICATE"
        return ConditionVerdict(True, "Listening", f"members reach this machine at {self._address}{trust}")
