"""Opens connections to members. Each function raises ConnectionError or TimeoutError, whose text says who caused the failure.

A connection to a member's own port uses no proxy. One to its tunnel follows HTTPS_PROXY and NO_PROXY. The caller has the member
prove its key.
"""

import asyncio
import socket

from veil.base.outbound.reasons import why_unconnected
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import MemberService

ANSWER_S = 3.0
"""How long each address of a machine may take to accept. That lets one lost packet be sent again."""

RESOLVE_S = 20.0
"""Each dead resolver costs 5 s."""

HOST_ADDRESSES_MAX = 4


async def dial(address: MachineAddress, service: MemberService, port: int) -> socket.socket:
    """Connects to a member's service: at its own ``port``, or else through the tunnel."""
    try:
        return await dial_directly(address.host, port, resolve_s=ANSWER_S if address.tunnel_port else RESOLVE_S)
    except OSError:
        if not address.tunnel_port:
            raise
    return await dial_tunnel(address, service)


async def dial_directly(host: str, port: int, *, answer_s: float = ANSWER_S, resolve_s: float = RESOLVE_S) -> socket.socket:
    """Connects to the first address of ``host`` that accepts."""
    loop = asyncio.get_running_loop()
    try:
        async with asyncio.timeout(resolve_s):
            places = await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError, OverflowError) as error:
        raise ConnectionError(why_unconnected(host, port, socket.gaierror())) from error
    failure = OSError()
    for family, kind, protocol, _, place in places[:HOST_ADDRESSES_MAX]:
        connection = socket.socket(family, kind, protocol)
        try:
            connection.setblocking(False)
            async with asyncio.timeout(answer_s):
                await loop.sock_connect(connection, place)
            return connection
        except BaseException as error:
            connection.close()
            if not isinstance(error, OSError):
                raise
            failure = error
    kind_of_failure = TimeoutError if isinstance(failure, TimeoutError) else ConnectionError
    raise kind_of_failure(why_unconnected(host, port, failure)) from failure


async def dial_tunnel(address: MachineAddress, service: MemberService) -> socket.socket:
    """Connects through a member's tunnel. A task of this event loop carries the socket's bytes."""
    from veil.cluster.dialling.tunnel_client import open_stream  # aiohttp would add a third to a carrier that needs no tunnel

    return await open_stream(address, service)


def is_tunnelled(connection: socket.socket) -> bool:
    return connection.family is socket.AF_UNIX
