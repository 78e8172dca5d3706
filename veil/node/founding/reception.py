"""Carries a joiner's request to its inviter, which pays for putting it on the chain and reports its progress.

A joiner reaches neither the mesh nor the members' chain. So the inviter's node has a port for this one request, and opens it only
while it keeps an invitation. The invitation pins the port's certificate.
"""

import asyncio
import errno
import socket
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from pathlib import Path
from typing import Annotated

import aiohttp
from aiohttp import web
from msgspec import Meta, structs
from yarl import URL

from veil.base.identity import Identity
from veil.base.outbound.proxies import proxy_for
from veil.base.output.printable import printable
from veil.base.types import Address, Clock
from veil.cluster.chain.organisations.council import Council
from veil.cluster.chain.organisations.requests import REQUEST_MAX_BYTES, JoinRequest
from veil.cluster.chain.records import InvitationStatus
from veil.cluster.inbound.web_port import WebPort
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.mesh.loopback import EVERYWHERE, listen_host
from veil.errors import Conflict, NodeUnavailable, NotFound, Refused, Unavailable, Untrusted, VeilError
from veil.host.services.encryption import server_context
from veil.model.wire.codec import Message, decode_one_of, encode
from veil.model.wire.peers.light_client import SOURCES_MAX, ChainSource
from veil.model.wire.scalars import Bytes32, UInt
from veil.node.founding.invitation import InvitationLine, Name, SmallLine, kept_lines

PORT = 4004
PATH = "/join"
CONNECT_S = 10.0
ANSWER_S = 90.0
ANSWER_MAX_BYTES = 1 << 16
ASK_AGAIN = "call the inviter. Only if this machine was never admitted: remove its directory, and join with a new invitation"


class JoinProgress(Message, frozen=True, tag="veil/join-progress.1"):
    """Says how far a request is, and where an admitted joiner begins to read the chain."""

    is_admitted: bool
    approvals: UInt
    needed: UInt
    organisations: tuple[Name, ...]
    inviter: Name
    peer: Bytes32
    genesis: bytes


class SmallJoinProgress(JoinProgress, frozen=True, tag="veil/join-progress.2"):
    """Adds the seats' addresses for a small member. Its line names the seats, so a false address only leads nowhere."""

    seats: Annotated[tuple[ChainSource, ...], Meta(max_length=SOURCES_MAX)] = ()


class Reception:
    """Accepts the join requests for the invitations that a node's ``directory`` stores."""

    def __init__(
        self,
        directory: Path,
        identity: Identity,
        council: Callable[[], Awaitable[Council | None]],
        clock: Clock,
        seats: Callable[[], tuple[ChainSource, ...]] = tuple,
    ) -> None:
        self._seats = seats
        self._small_tickets: set[Address] = set()
        self._directory = directory
        self._identity = identity
        self._council = council
        self._clock = clock
        self._relaying: dict[Address, asyncio.Lock] = {}
        """Holds a lock for the ticket of each stored invitation."""
        self._open: tuple[WebPort, web.AppRunner] | None = None

    async def sync(self) -> None:
        """Opens the port while the node stores an invitation, and closes it otherwise. Safe to repeat. Raises OSError."""
        lines = list(kept_lines(self._directory, self._clock.now_s()))
        tickets = [line.ticket.address for line in lines]
        self._small_tickets = {line.ticket.address for line in lines if isinstance(line, SmallLine)}
        self._relaying = {ticket: self._relaying.get(ticket) or asyncio.Lock() for ticket in tickets}
        if not tickets:
            await self.close()
        elif self._open is None:
            await self._listen(lines[0].host)

    async def close(self) -> None:
        if self._open is not None:
            (port, runner) = self._open
            self._open = None
            port.close()
            await runner.cleanup()

    async def _listen(self, address: str) -> None:
        app = web.Application(client_max_size=REQUEST_MAX_BYTES)
        port = WebPort(server_context(self._identity))
        app.router.add_post(PATH, self._serve)
        port.watch(app)
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=1.0)
        await runner.setup()
        self._open = port, runner
        try:
            await port.open(runner, listen_host(address, "" if socket.has_dualstack_ipv6() else EVERYWHERE), PORT)
        except OSError:
            await self.close()
            raise

    async def _serve(self, request: web.Request) -> web.Response:
        try:
            async with asyncio.timeout(ANSWER_S):
                return web.Response(body=encode(await self._progress(JoinRequest.from_bytes(await request.read()))))
        except (Unavailable, TimeoutError):  # the error's message could name the operator's endpoints
            return web.Response(status=HTTPStatus.SERVICE_UNAVAILABLE, text="the inviter's chain does not answer")
        except VeilError as error:
            return web.Response(status=HTTPStatus.FORBIDDEN, text=error.message)

    async def _progress(self, request: JoinRequest) -> JoinProgress:
        if request.ticket not in self._relaying:
            await self.sync()
        if (lock := self._relaying.get(request.ticket)) is None or (council := await self._council()) is None:
            raise NotFound("it has no such invitation")
        async with lock:
            if (await council.invitation(request.ticket)).status is InvitationStatus.OPEN:
                await council.relay(request)
        invitation = await council.invitation(request.ticket)
        if invitation.status in (InvitationStatus.REVOKED, InvitationStatus.EXPIRED):
            raise Refused(f"the invitation is {invitation.status.lower()}")
        if invitation.request != request:
            raise Conflict("another machine has used this invitation, so a thief may have read it")
        names = {row.id: row.name for row in await council.organisations() if row.has_vote}
        is_admitted = invitation.status is InvitationStatus.ADMITTED
        genesis = ChainFiles(self._directory).genesis
        progress = JoinProgress(
            is_admitted=is_admitted,
            approvals=len(invitation.approvals),
            needed=invitation.needed,
            organisations=tuple(names.values()),
            inviter=names.get(invitation.inviter, invitation.name),
            peer=self._identity.peer_id,
            genesis=genesis.read_bytes() if is_admitted and genesis.exists() else b"",
        )
        return (
            SmallJoinProgress(**structs.asdict(progress), seats=self._seats())
            if request.ticket in self._small_tickets
            else progress
        )


async def ask_inviter(line: InvitationLine, request: JoinRequest) -> JoinProgress:
    """Sends the request, which can be repeated. Raises Refused, Untrusted, NodeUnavailable."""
    url = URL.build(scheme="https", host=line.host, port=PORT, path=PATH)
    body = b""
    timeout = aiohttp.ClientTimeout(ANSWER_S, sock_connect=CONNECT_S)
    fingerprint = aiohttp.Fingerprint(line.certificate)
    try:
        async with (
            aiohttp.ClientSession(timeout=timeout) as session,  # noqa: TID251 - the operator gave the invitation
            session.post(url, data=request.to_bytes(), ssl=fingerprint, allow_redirects=False) as answer,
        ):
            while piece := await answer.content.read(ANSWER_MAX_BYTES - len(body)):
                body += piece
    except aiohttp.ServerFingerprintMismatch as error:
        raise Untrusted(f"another machine than the inviter's answers at {line.host}", hint="call the inviter") from error
    except (aiohttp.ClientError, OSError) as error:
        raise NodeUnavailable(_why_unreachable(url, error)) from error
    if answer.status == HTTPStatus.OK:
        return decode_one_of(body, JoinProgress, SmallJoinProgress)
    message = printable(body.decode(errors="replace"))
    if answer.status == HTTPStatus.FORBIDDEN:
        raise Refused(f"the inviter refuses: {message}", hint=ASK_AGAIN)
    raise NodeUnavailable(message)


def _why_unreachable(url: URL, error: Exception) -> str:
    """Says what happened to the connection, and which side can have caused that."""
    inviter = f"port {url.port} of {url.host}"
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        reason = f"this machine's DNS gives no address for {url.host}"
    elif isinstance(error, aiohttp.ConnectionTimeoutError):
        reason = f"{inviter} is silent: that machine is off or its node hangs, or a firewall on either side drops packets"
    elif isinstance(error, OSError) and error.errno == errno.ENETUNREACH:
        reason = f"there is no route from this machine to {url.host}"
    elif isinstance(error, OSError) and error.errno in (errno.ECONNREFUSED, errno.EHOSTUNREACH):
        reason = f"{inviter} cannot be reached: its node does not run, or a firewall on either side rejects the connection"
    else:
        reason = f"{inviter} gives no answer"
    if proxy_for(str(url)):
        return f"{reason}. HTTPS_PROXY is set, but connections between members use no proxy"
    return reason
