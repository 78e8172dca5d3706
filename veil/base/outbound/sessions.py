"""Speaks HTTP to servers that another party has named. Every connection goes to an address that :class:`Hosts` admits."""

import socket
import ssl
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

import aiohttp
from yarl import URL

from veil.base.outbound.answers import ServerAnswer, as_request_failures
from veil.base.outbound.hosts import ANYWHERE, Hosts
from veil.base.outbound.proxies import route_to
from veil.base.outbound.servers import Server
from veil.base.outbound.trust import trust_for
from veil.errors import Forbidden


class _Resolver(aiohttp.ThreadedResolver):
    """Resolves a name to only those addresses that ``hosts`` admits."""

    def __init__(self, hosts: Hosts) -> None:
        super().__init__()
        self._hosts = hosts

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[aiohttp.abc.ResolveResult]:
        answers = await super().resolve(host, port, family)
        return self._hosts.allowed(Server(host), ((answer["host"], answer) for answer in answers))


class Requests:
    """Sends requests to ``hosts``, through the environment's proxy if there is one, and follows no redirects.

    Use it with ``async with``. The operator chose the proxy, which resolves names itself: it decides what is reached through it.
    """

    def __init__(
        self, hosts: Hosts, *, connect_s: float, silence_s: float | None, kept_s: float = 15.0, packed: bool = False
    ) -> None:
        """``silence_s`` is how long a server may send nothing; None if the caller has a deadline.

        ``kept_s`` is how long an idle connection is kept. With ``packed``, servers may compress their answers, and bounds count
        the unpacked bytes.
        """
        self._hosts = hosts
        self._timeout = aiohttp.ClientTimeout(total=None, sock_connect=connect_s, sock_read=silence_s)
        self._kept_s = kept_s
        self._packed = packed
        self.__sessions: dict[bool, aiohttp.ClientSession] = {}  # noqa: TID251 - this package judges the addresses

    async def __aenter__(self) -> Requests:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        for session in self.__sessions.values():
            await session.close()

    @asynccontextmanager
    async def request(
        self,
        method: str,
        url: str,
        *,
        headers: Mapping[str, str] | None = None,
        params: Mapping[str, str] | None = None,
        data: bytes | Mapping[str, str] | None = None,
        trust: ssl.SSLContext | None = None,
    ) -> AsyncIterator[ServerAnswer]:
        """Asks ``url`` exactly as it is written. Raises Forbidden for a server that is not admitted, and RequestFailed."""
        try:
            exact_url = URL(url, encoded=True)
            route = route_to(url)
            server = Server(exact_url.raw_host or "")
        except ValueError as error:
            raise Forbidden("a server's address is not a URL", hint="check its host and its port") from error
        self._hosts.check_address(server)
        with as_request_failures():
            async with self.__session(by_proxy=route.proxy is not None).request(
                method,
                exact_url,
                headers={**(headers or {}), **route.headers},
                params=params,
                data=data,
                ssl=trust or trust_for(url, route.proxy),
                allow_redirects=False,
                proxy=route.proxy,
                proxy_headers=route.proxy_headers,
            ) as response:
                yield ServerAnswer(response)

    def __session(self, *, by_proxy: bool) -> aiohttp.ClientSession:  # noqa: TID251 - this package judges the addresses
        if by_proxy not in self.__sessions:
            resolver = _Resolver(ANYWHERE if by_proxy else self._hosts)
            self.__sessions[by_proxy] = aiohttp.ClientSession(  # noqa: TID251 - this package judges the addresses
                connector=aiohttp.TCPConnector(keepalive_timeout=self._kept_s, limit=0, resolver=resolver),  # noqa: TID251 - this package judges the addresses
                cookie_jar=aiohttp.DummyCookieJar(),
                timeout=self._timeout,
                auto_decompress=self._packed,
                headers={} if self._packed else {"Accept-Encoding": "identity"},
            )
        return self.__sessions[by_proxy]
