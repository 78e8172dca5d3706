"""Sends a DNS query to one of the machine's resolvers: by UDP, and again by TCP if the answer was truncated.

dnspython's own client loads its transports for QUIC and HTTP wherever their libraries are installed, as they are beside libp2p.
That would be a quarter of this process's memory. Source: RFC 1035, section 4.2.
"""

import asyncio
import contextlib
import socket

import dns.message
from dns.message import Message

PORT = 53
_MESSAGE_MAX_BYTES = 65535


async def ask_resolver(question: Message, server: str, *, timeout_s: float, port: int = PORT) -> Message:
    """Returns the answer of the resolver with the address ``server``. UDP and TCP may each take ``timeout_s``.

    Raises OSError, also after that time; DNSException for a malformed answer, ValueError for the answer to another question.
    """
    try:
        async with asyncio.timeout(timeout_s):
            answer = await _by_udp(question, server, port)
    except dns.message.Truncated:
        async with asyncio.timeout(timeout_s):
            answer = await _by_tcp(question, server, port)
    if not question.is_response(answer):
        raise ValueError(f"{server} answered another question")
    return answer


async def _by_udp(question: Message, server: str, port: int) -> Message:
    """Asks by UDP. The socket is new, so its port is random, and connected, so only the server's datagrams arrive."""
    loop = asyncio.get_running_loop()
    family, kind, _, _, address = socket.getaddrinfo(server, port, type=socket.SOCK_DGRAM, flags=socket.AI_NUMERICHOST)[0]  # noqa: TID251 - the machine's resolver
    with socket.socket(family, kind | socket.SOCK_NONBLOCK) as sock:
        sock.connect(address)
        await loop.sock_sendall(sock, question.to_wire())
        return dns.message.from_wire(await loop.sock_recv(sock, _MESSAGE_MAX_BYTES), raise_on_truncation=True)


async def _by_tcp(question: Message, server: str, port: int) -> Message:
    reader, writer = await asyncio.open_connection(server, port)  # noqa: TID251 - the machine's resolver
    with contextlib.closing(writer):
        writer.write(question.to_wire(prepend_length=True))
        try:
            return dns.message.from_wire(await reader.readexactly(int.from_bytes(await reader.readexactly(2))))
        except asyncio.IncompleteReadError as error:
            raise ConnectionResetError(f"{server} ended the connection without an answer") from error
