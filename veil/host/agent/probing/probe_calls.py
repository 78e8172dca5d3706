"""Probes a container once: by a command in it, or by HTTP, gRPC or a mere connection to a port of it.

All but commands go through a socket that the runtime makes in the container's own network, so a container without a network is
probed like any other and nothing else of the node can be reached. They go to the Instance's own address, where it has one, and to
127.0.0.1 if nothing listens there. As with the kubelet, a certificate is not verified, and a redirect is followed on the same
host and is a success when it leads elsewhere.
"""

import asyncio
import socket
from collections.abc import Callable
from typing import Protocol
from urllib.parse import urljoin, urlsplit

import aiohttp

from veil.errors import DeadlineExceeded
from veil.host.agent.plan.probes import Action, ExecAction, GrpcAction, HttpAction, TcpAction
from veil.host.agent.probing.grpc_health import serves
from veil.host.runtime.ports import Runtime

OUTPUT_MAX_BYTES = 10 << 10
BODY_MAX_BYTES = 10 << 10
REDIRECTS_MAX = 10
USER_AGENT = "veil-probe/1"
LOOPBACK = "127.0.0.1"


class ProbeCaller(Protocol):
    """Asks a container once. Raises VeilError when it could not be asked: then there is no answer, neither good nor bad."""

    async def ask(self, id: str, action: Action, timeout_s: float) -> bool: ...


class ProbeCalls:
    """Probes containers through the runtime. ``address_of`` returns the address that a container's programs know as their own."""

    def __init__(self, runtime: Runtime, address_of: Callable[[str], str] = lambda id: LOOPBACK) -> None:
        self._runtime = runtime
        self._address_of = address_of

    async def ask(self, id: str, action: Action, timeout_s: float) -> bool:
        """True if the probe succeeded in time. Raises VeilError if the runtime could not carry the probe out."""
        if isinstance(action, ExecAction):
            return await self._exec(id, action, timeout_s)
        host = "" if isinstance(action, GrpcAction) else action.host
        for address in [host] if host else dict.fromkeys((self._address_of(id), LOOPBACK)):
            sock = await self._runtime.open_socket(id)  # how long that takes says nothing of the program
            try:
                async with asyncio.timeout(timeout_s):
                    return await self._ask_at(address, id, action, sock)
            except (OSError, TimeoutError, aiohttp.ClientError, ValueError) as error:
                if not isinstance(getattr(error, "os_error", error), ConnectionRefusedError):
                    return False
            finally:
                sock.close()
        return False

    async def _ask_at(self, address: str, id: str, action: HttpAction | TcpAction | GrpcAction, sock: socket.socket) -> bool:
        """Probes one address. It lets errors of the connection and the protocol through to its caller."""
        if isinstance(action, HttpAction):
            return await self._http(address, id, action, sock)
        await asyncio.get_running_loop().sock_connect(sock, (address, action.port))
        return not isinstance(action, GrpcAction) or await serves(sock, action.port, action.service)

    async def _exec(self, id: str, action: ExecAction, timeout_s: float) -> bool:
        try:
            result = await self._runtime.exec(id, action.command, timeout_s=timeout_s, max_output_bytes=OUTPUT_MAX_BYTES)
        except DeadlineExceeded:
            return False
        return result.exit_code == 0

    async def _http(self, address: str, id: str, action: HttpAction, first: socket.socket) -> bool:
        host = f"{address}:{action.port}"
        url = f"{action.scheme.lower()}://{host}/{action.path.removeprefix('/')}"  # `//name/x` is a path, too
        headers = {"User-Agent": USER_AGENT, "Accept": "*/*", **dict(action.headers)}
        spare = [first]
        connector = aiohttp.TCPConnector(ssl=False, force_close=True, socket_factory=lambda _: spare.pop())  # noqa: TID251 - a container's own network
        async with aiohttp.ClientSession(connector=connector) as session:  # noqa: TID251 - a container's own network
            for _ in range(REDIRECTS_MAX + 1):
                if not spare:
                    spare.append(await self._runtime.open_socket(id))
                async with session.get(url, headers=headers, allow_redirects=False) as response:
                    target = urljoin(url, response.headers.get("Location", ""))
                    if not 300 <= response.status < 400 or urlsplit(target).netloc != host or target == url:
                        return 200 <= response.status < 400
                    url = target
        return False
