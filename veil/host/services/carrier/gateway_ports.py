"""Listens at the ports of a gateway that routes lead to, and finds out when Kubernetes has put a route into effect."""

import asyncio
import contextlib
import socket
from collections import Counter
from collections.abc import Awaitable, Callable, Collection
from functools import partial

from veil.base.types import PeerId
from veil.host.services.carrier.connections import Connections
from veil.host.services.carrier.datagrams import Datagrams
from veil.host.services.carrier.gateway_lookups import GatewayLookups
from veil.host.services.carrier.names import Names
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.carrier.resolver import NameResolver, bound
from veil.host.services.relay import LIMIT_BYTES
from veil.host.services.routes import GatewayRoute
from veil.host.services.sockets import dial

ANY_ADDRESS = "0.0.0.0"  # noqa: S104 - the pod's own, behind its NetworkPolicy
NOWHERE = ("", 0)

OTHERS_S = 1.0
"""How much later than here a route may work on other machines: kube-proxy loads its rules at most once a second."""

UNSEEN_S = 3.0
"""A route that the gateway cannot try counts as open after this time.

It has ports for UDP alone, or the cluster does not route a pod back to itself.
"""

AGAIN_S = 0.1


class GatewayPorts:
    """Keeps a listener at each port that a route leads to."""

    def __init__(self, me: PeerId, lookups: Callable[[], GatewayLookups], outgoing: Outgoing, connections: Connections) -> None:
        self._lookups = lookups
        self._outgoing = outgoing
        self._make_datagrams = partial(Datagrams, me, outgoing, connections, lookups, count=Counter[str]())
        self._streams: dict[int, asyncio.Server] = {}
        self._datagrams: dict[int, Datagrams] = {}
        self._resolvers: dict[tuple[str, int], contextlib.AsyncExitStack] = {}
        self._synced: GatewayLookups | None = None

    async def sync(self) -> None:
        """Opens and closes ports. Level-triggered. Raises OSError."""
        if (lookups := self._lookups()) is self._synced:
            return
        resolvers = {(route.called, route.ports[0].at) for route in lookups.routes.values() if route.is_dns}
        for key in self._resolvers.keys() - resolvers:
            await self._resolvers.pop(key).aclose()
        for at in [at for at in self._streams if ("TCP", at) not in lookups.ports]:
            self._streams.pop(at).close()
        for namespace, at in resolvers - self._resolvers.keys():
            stack = contextlib.AsyncExitStack()
            resolver = NameResolver(partial(self._names, namespace))
            await stack.enter_async_context(resolver.listening(ANY_ADDRESS, at))
            self._resolvers[namespace, at] = stack
        for protocol, at in lookups.ports:
            if protocol == "TCP" and at not in self._streams:
                listener = bound(ANY_ADDRESS, at, socket.SOCK_STREAM)
                self._streams[at] = await asyncio.start_server(partial(self._serve, at), sock=listener, limit=LIMIT_BYTES)
            elif protocol == "UDP" and at not in self._datagrams:
                make = partial(self._make_datagrams, _PortFlows(self._lookups, at))
                listener = bound(ANY_ADDRESS, at, socket.SOCK_DGRAM)
                _, self._datagrams[at] = await asyncio.get_running_loop().create_datagram_endpoint(make, sock=listener)
        self._synced = lookups

    def sweep(self) -> None:
        """Ends flows that are silent or lead nowhere, and then their port if no route leads to it."""
        for at, datagrams in [*self._datagrams.items()]:
            datagrams.sweep()
            if datagrams.is_idle and ("UDP", at) not in self._lookups().ports:
                self._datagrams.pop(at).close()

    def _names(self, namespace: str) -> Names:
        return self._lookups().names_of(namespace)

    async def _serve(self, at: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await self._outgoing.lead(*self._lookups().ports.get(("TCP", at), NOWHERE), reader, writer)


class _PortFlows:
    """Reports the same destination for all flows to one port of the gateway."""

    def __init__(self, lookups: Callable[[], GatewayLookups], at: int) -> None:
        self._lookups = lookups
        self._at = at

    def original_destination(self, client: tuple[str, int]) -> tuple[str, int]:
        return self._lookups().ports.get(("UDP", self._at), NOWHERE)

    def close(self) -> None:
        """Does nothing: it holds nothing open."""


async def accepts(host: str, port: int) -> bool:
    """True if a connection is accepted, also if it is reset at once."""
    try:
        (await dial(host, port)).close()
    except ConnectionResetError:
        return True
    except OSError, TimeoutError:
        return False
    return True


class RouteChecks:
    """Connects to each new route until it leads back here. A program that got the address earlier would be refused."""

    def __init__(self, accepts: Callable[[str, int], Awaitable[bool]] = accepts) -> None:
        self._accepts = accepts
        self._checks: dict[GatewayRoute, asyncio.Task[None]] = {}

    def sync(self, routes: Collection[GatewayRoute]) -> None:
        """Checks exactly these routes, each once. Level-triggered."""
        for route in self._checks.keys() - {*routes}:
            self._checks.pop(route).cancel()
        for route in {*routes} - self._checks.keys():
            self._checks[route] = asyncio.create_task(self._check(route))

    def is_open(self, route: GatewayRoute) -> bool:
        return route in self._checks and self._checks[route].done()

    async def _check(self, route: GatewayRoute) -> None:
        ports = [route_port.port for route_port in route.ports if route_port.protocol == "TCP"]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(UNSEEN_S):
                while not (ports and await self._accepts(route.address, ports[-1])):  # noqa: ASYNC110 - nothing announces it
                    await asyncio.sleep(AGAIN_S)
        await asyncio.sleep(OTHERS_S)
