"""A machine serves one workload to the outside, through a real haproxy."""

import hashlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

from aiohttp import web
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from msgspec import structs

from tests.doubles.ports import free_port
from tests.waiting import until
from veil.base.identity import Identity
from veil.base.types import ClusterId, Generation, ReplicaKey, Secret
from veil.host.services import proxy
from veil.host.services.carrier.connections import Connections
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.carrier.sites import Sites
from veil.host.services.meeting import Meetings
from veil.host.services.state import CarrierState, Certificate, Replica, ServedInstance, Service, ServiceBackend, Site, SiteRoute
from veil.model.wire.objects import object_id

WEB = object_id("shop", "web")
ME = Identity(Secret(b"m" * 32))


def a_certificate(host: str) -> str:
    """With its key, signed by itself."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, host)])
    now = datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=1))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return (builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM) + private).decode()


class Machine:
    """With one workload, which says what it is asked."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.http, self.https, self.port = free_port(), free_port(), free_port()
        behind = ServiceBackend(name="web", object_id=WEB, targets=(self.port,), ready=(Replica(ME.peer_id, 1, 0),))
        self.state = CarrierState(
            served=(
                ServedInstance(
                    address="127.0.0.1", namespace="shop", names=(), own=True, instance=ReplicaKey(WEB, Generation(1), 0).text
                ),
            ),
            services=(Service(namespace="shop", name="web", ports=(80,), workloads=(behind,)),),
            site_ports=(self.http, self.https),
        )
        self.outgoing = Outgoing(ME, self._lookups, Connections(lambda peer: None, Meetings(ME, lambda: ClusterId(bytes(32)))))
        self.sites = self.anew()

    def anew(self) -> Sites:
        """As a newer process begins."""
        return Sites(self.outgoing, self._lookups, self.directory)

    def _lookups(self) -> Lookups:
        return Lookups(self.state)

    async def serve(self, *sites: Site, certificates: tuple[Certificate, ...] = ()) -> proxy.ProxyStatus:
        self.state = structs.replace(self.state, sites=sites, certificates=certificates)
        await self.sites.sync()
        return proxy.read_status(self.directory)

    def site(self, host: str, **more: object) -> Site:
        ways = (SiteRoute("/", False, "shop/web", 80), SiteRoute("/gone", False, "shop/web", 0))
        return Site(host=host, namespace="shop", **{"ways": ways, **more})  # type: ignore[arg-type]


async def says(request: web.Request) -> web.StreamResponse:
    if request.path == "/socket":
        talk = web.WebSocketResponse()
        await talk.prepare(request)
        async for message in talk:
            await talk.send_str(f"heard {message.data}")
        return talk
    digest = hashlib.sha256()
    async for part in request.content.iter_any():
        digest.update(part)
    return web.json_response({"path": request.path_qs, "body": digest.hexdigest(), **request.headers})


@asynccontextmanager
async def a_machine(directory: Path) -> AsyncIterator[Machine]:
    made = Machine(directory)
    application = web.Application(client_max_size=0)
    application.router.add_route("*", "/{path:.*}", says)
    runner = web.AppRunner(application)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", made.port).start()
    yield made
    made.sites.stop()
    await until(lambda: not made.outgoing.count, every_s=0.01)
    await runner.cleanup()
