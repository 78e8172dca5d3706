"""The stand-in terminates the Pod's TLS connections to the API, and puts its own token in place of the Pod's dummy token.

Each request has a connection of its own, and only its head is rewritten. The rest passes unread, so watches and upgrades work,
and no dispute about a body's length can move the token into an object that the host reads back.
"""

import asyncio
import re
import socket
import ssl
from pathlib import Path
from urllib.parse import unquote

from veil.base.outbound.trust import trusting
from veil.base.processes import libc
from veil.features.virtual_node.network.link import DUMMY_TOKEN
from veil.host.uplink.frames import BODY_MAX_BYTES
from veil.host.uplink.sockets import until_one_ends

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")

REQUESTS_MAX = 64
"""How many requests and watches a Pod may have open."""

HEAD_S = 120.0
"""How long a connection may stay without a request: longer than Go's clients keep a spare one."""

_REQUEST = re.compile(r"(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) (/[!-~]*) HTTP/1\.[01]")
_HEADER = re.compile(r"([-\w]+):([\t -~\x80-\xff]*)", re.ASCII)
_GIVES_TOKENS = re.compile(r"/serviceaccounts/+[^/]+/+token|/pods/+veil-[0-9a-f]{32}/+(exec|attach|ephemeralcontainers)")
_REFUSAL = (
    b"HTTP/1.1 403 Forbidden\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n"
    b'{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403,'
    b'"message":"the request is malformed, or would give a token to a Pod on the virtual node"}'
)


def with_token(head: bytes, token: str) -> bytes | None:
    """Returns the head of a request as the API server gets it; None if it is refused."""
    first, *lines = head.decode("latin-1").removesuffix("\r\n\r\n").split("\r\n")
    headers = [(header[1].lower(), header[2].strip()) for line in lines if (header := _HEADER.fullmatch(line))]
    request = _REQUEST.fullmatch(first)
    if request is None or len(headers) != len(lines) or _GIVES_TOKENS.search(unquote(request[1].partition("?")[0])):
        return None
    header_lines = [f"{name}: {value}" for name, value in headers if name not in ("authorization", "connection")]
    if authorization := dict(headers).get("authorization"):
        header_lines.append(
            f"authorization: {f'Bearer {token}' if authorization.lower() == f'bearer {DUMMY_TOKEN}' else authorization}"
        )
    header_lines.append("connection: Upgrade" if "upgrade" in dict(headers) else "connection: close")
    return "\r\n".join([first, *header_lines, "", ""]).encode("latin-1")


def serving_context(pem: str) -> ssl.SSLContext:
    """Returns a server's context for a key and its certificate, which stay in memory."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with open(libc.memfd_create("key"), "wb", buffering=0) as file:
        file.write(pem.encode())
        context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")
    return context


class ApiProxy:
    """Serves as the API at ``server``. The kubelet renews the token in ``account``. Raises OSError without that folder."""

    def __init__(self, pem: str, server: tuple[str, int], account: Path = ACCOUNT) -> None:
        self._serving = serving_context(pem)
        self._client_context = trusting(cafile=account / "ca.crt")
        self._server = server
        self._account = account
        self._requests: set[asyncio.Task[None]] = set()

    def connect(self) -> socket.socket:
        """Returns a connection to the proxy. Raises OSError."""
        if len(self._requests) >= REQUESTS_MAX:
            raise ConnectionRefusedError(f"REQUESTS_MAX={REQUESTS_MAX} requests are open")
        near, far = socket.socketpair(type=socket.SOCK_STREAM)
        near.setblocking(False)
        task = asyncio.create_task(until_one_ends(self._serve(far)))
        self._requests.add(task)
        task.add_done_callback(self._requests.discard)
        return near

    async def _serve(self, connection: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        reader = asyncio.StreamReader()
        protocol = asyncio.StreamReaderProtocol(reader)
        transport, _ = await loop.connect_accepted_socket(lambda: protocol, connection, ssl=self._serving)
        writer = asyncio.StreamWriter(transport, protocol, reader, loop)
        try:
            async with asyncio.timeout(HEAD_S):
                head = with_token(await reader.readuntil(b"\r\n\r\n"), (self._account / "token").read_text().strip())
                if head is None:
                    writer.write(_REFUSAL)
                    return
                answers, server = await asyncio.open_connection(*self._server, ssl=self._client_context)  # noqa: TID251 - the pod's own API
            try:
                server.write(head)
                await until_one_ends(_copy(reader, server), _copy(answers, writer))
            finally:
                server.close()
        except asyncio.LimitOverrunError:
            writer.write(_REFUSAL)
        finally:
            writer.close()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(BODY_MAX_BYTES):
        writer.write(data)
        await writer.drain()
