"""Carries a joiner's request to its inviter, which pays for putting it on the chain and reports its progress.

A joiner reaches neither the mesh nor the members' chain. So the inviter's node has a port for this one request, and opens it only
while it keeps an invitation. The invitation pins the port's certificate.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from pathlib import Path
from typing import Annotated

from aiohttp import web
from msgspec import Meta, structs

from veil.base import presence
from veil.base.identity import Identity
from veil.base.output.printable import printable
from veil.base.types import Address, Clock
from veil.cluster.chain.organisations.council import Council
from veil.cluster.chain.organisations.requests import REQUEST_MAX_BYTES, JoinRequest
from veil.cluster.chain.records import InvitationStatus
from veil.cluster.dialling.dialler import dial
from veil.cluster.dialling.tunnel import USUAL_PORTS, MemberService
from veil.cluster.inbound.web_port import WebPort
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.mesh.loopback import EVERYWHERE, listen_host
from veil.errors import Conflict, NodeUnavailable, NotFound, Refused, Unavailable, Untrusted, VeilError
from veil.host.services.encryption import client_context, server_context
from veil.model.wire.codec import Message, decode_one_of, encode, sha256
from veil.model.wire.peers.light_client import SOURCES_MAX, ChainSource
from veil.model.wire.scalars import Bytes32, UInt
from veil.node.founding.invitation import InvitationLine, Name, SmallLine, kept_lines

PORT = USUAL_PORTS[MemberService.JOINING]
PATH = "/join"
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
            await self._listen(lines[0].address.host)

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
        except Unavailable, TimeoutError:  # the error's message could name the operator's endpoints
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
            genesis=genesis.read_bytes() if is_admitted and presence.exists(genesis) else b"",
        )
        return (
            SmallJoinProgress(**structs.asdict(progress), seats=self._seats())
            if request.ticket in self._small_tickets
            else progress
        )


async def ask_inviter(line: InvitationLine, request: JoinRequest) -> JoinProgress:
    """Sends the request, which can be repeated. Raises Refused, Untrusted, NodeUnavailable."""
    try:
        connection = await dial(line.address, MemberService.JOINING, PORT)
    except OSError as error:
        raise NodeUnavailable(str(error)) from error
    try:
        async with asyncio.timeout(ANSWER_S):
            status, body = await _post(connection, line, request.to_bytes())
    except (OSError, EOFError, ValueError, asyncio.LimitOverrunError) as error:
        raise NodeUnavailable(f"{line.address} accepts a connection, and gives no answer") from error
    if status == HTTPStatus.OK:
        return decode_one_of(body, JoinProgress, SmallJoinProgress)
    message = printable(body.decode(errors="replace"))
    if status == HTTPStatus.FORBIDDEN:
        raise Refused(f"the inviter refuses: {message}", hint=ASK_AGAIN)
    raise NodeUnavailable(message)


async def _post(connection: socket.socket, line: InvitationLine, body: bytes) -> tuple[int, bytes]:
    """Returns the status and the body of the inviter's answer. aiohttp's client accepts no socket that is connected already."""
    reader, writer = await asyncio.open_connection(sock=connection, ssl=client_context(), server_hostname="")  # noqa: TID251 - the dialler has connected it
    try:
        if sha256(writer.get_extra_info("ssl_object").getpeercert(binary_form=True) or b"") != line.certificate:
            raise Untrusted(f"another machine than the inviter's answers at {line.address}", hint="call the inviter")
        writer.write(f"POST {PATH} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        _, status, *_ = (await reader.readuntil(b"\r\n\r\n")).split()
        answer = b""
        while piece := await reader.read(ANSWER_MAX_BYTES - len(answer)):
            answer += piece
        return int(status), answer
    finally:
        writer.transport.abort()
