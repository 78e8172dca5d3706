"""Keeps libp2p from loading the parts that Veil does not use, which would be a quarter of meshd's memory.

libp2p imports all its transports, a client for certificates, metrics and mDNS, whatever a host is made for. While it is imported
here, stand-ins take the place of those: classes can be derived from them and named in ``except``, but to make an instance of one
fails. Afterwards the names are free again. The list is for one version of libp2p, which :mod:`veil.cluster.mesh.meshd.host`
checks.
"""

import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, NoReturn

UNUSED = (
    # Nodes listen on TCP and dial TCP.
    *("libp2p.transport.quic", "aioquic", "libp2p.transport.websocket", "trio_websocket", "websockets"),
    # TLS, and its certificates for browsers by ACME. Nodes prove who they are by Noise.
    *("libp2p.security.tls", "cryptography.x509", "httpx", "requests"),
    # A client for name servers, which brings QUIC and asyncio. See resolve_nothing.
    "dns",
    # Stores for what is known of peers. The registry has all of that.
    "libp2p.peer.persistent",
    # libp2p's relays, which import its DHT and its exchange of blocks. Veil has its own relays and contents.
    *(f"libp2p.relay.circuit_v2.{name}" for name in ("dcutr", "discovery", "protocol", "resources", "transport")),
    # RSA keys, and the ciphers of secio. Peers that are registered have Ed25519 keys, and Noise is all that is offered.
    "Crypto",
    # Metrics for a server of its own, which Veil never starts.
    "prometheus_client",
)


def resolve_nothing() -> None:
    """Gives libp2p a resolver that resolves nothing.

    libp2p makes a resolver as soon as it is imported, which needs the package ``dns`` and a machine that names a server. Names
    are resolved by :mod:`veil.cluster.mesh.meshd.dialling`.
    """
    from multiaddr.exceptions import ResolutionError
    from multiaddr.resolvers.dns import DNSResolver

    class NoServers:
        async def resolve(self, *_: Any, **__: Any) -> NoReturn:
            raise ResolutionError("libp2p resolves no names in this process")

    def without_servers(self: Any) -> None:
        self._resolver = NoServers()

    setattr(DNSResolver, "__init__", without_servers)  # noqa: B010 (it is a method)


MDNS = "zeroconf"
"""This package is unused unless a node looks for its neighbours."""


class _Unused(ModuleType):
    """A module whose every attribute is a class that has no instances."""

    __path__: list[str] = []

    def __getattr__(self, name: str) -> type:
        if name.startswith("__"):
            raise AttributeError(name)

        def refuse(cls: type, *_: Any, **__: Any) -> NoReturn:
            raise NotImplementedError(f"{self.__name__}.{name} was left out of this process (veil.cluster.mesh.meshd.unused)")

        stand_in = type(name, (Exception,), {"__new__": refuse, "__module__": self.__name__})
        setattr(self, name, stand_in)
        return stand_in


class _Finder(MetaPathFinder, Loader):
    def __init__(self, packages: Collection[str]) -> None:
        self._packages = packages

    def stands_for(self, name: str) -> bool:
        return any(name == package or name.startswith(f"{package}.") for package in self._packages)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        return ModuleSpec(name, self, is_package=True) if self.stands_for(name) else None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _Unused(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        """Does nothing: a stand-in has no code."""


@contextmanager
def left_out(packages: Collection[str]) -> Iterator[None]:
    """Gives imports inside the block stand-ins for ``packages``, unless those are imported already."""
    finder = _Finder(packages)
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)
        for name in [name for name, module in sys.modules.items() if isinstance(module, _Unused) and finder.stands_for(name)]:
            del sys.modules[name]
