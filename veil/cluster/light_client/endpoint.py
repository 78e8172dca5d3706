"""Serves the seats' answers as an RPC endpoint on the small member's own machine, for its node and its commands."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any

import msgspec
from aiohttp import web
from yarl import URL

from veil.base.concurrency.task_set import TaskSet
from veil.cluster.chain.endpoints.rpc import BATCH_MAX
from veil.cluster.light_client.calls import Outcome, RpcCall
from veil.cluster.mesh.ports import REQUEST_MAX_BYTES
from veil.errors import ChainUnavailable

Caller = Callable[[Sequence[RpcCall]], Awaitable[list[Outcome]]]


class _Request(msgspec.Struct, frozen=True):
    method: str
    params: list[Any] = []
    id: int | str | None = None


class LocalEndpoint:
    """Answers JSON-RPC over HTTP by ``call``, and announces blocks over a WebSocket as geth does."""

    def __init__(self, url: str, chain_id: int, call: Caller) -> None:
        self._url = URL(url)
        self._chain_id = chain_id
        self._call = call
        self._runner: web.AppRunner | None = None
        self._subscribers: set[web.WebSocketResponse] = set()
        self._announcements = TaskSet()

    async def open(self) -> None:
        """Listens, unless it does already. Raises OSError."""
        if self._runner is not None:
            return
        app = web.Application(client_max_size=REQUEST_MAX_BYTES // 2)
        app.add_routes([web.post("/", self._serve), web.get("/", self._subscribe)])
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, self._url.host, self._url.port).start()
        self._runner = runner

    async def close(self) -> None:
        await self._announcements.close()
        if self._runner is not None:
            await self._runner.cleanup()

    def announce(self, block: int) -> None:
        """Tells the subscribers of a new block."""
        for socket in self._subscribers:
            self._announcements.start(_notify(socket, block))

    async def _serve(self, request: web.Request) -> web.Response:
        if request.content_type != "application/json" or "Origin" in request.headers:
            return web.Response(status=HTTPStatus.FORBIDDEN, text="this endpoint takes JSON, and does not answer web pages")
        try:
            body: list[_Request] | _Request = msgspec.json.decode(await request.read(), type=list[_Request] | _Request)
        except msgspec.DecodeError as error:
            return web.Response(status=HTTPStatus.BAD_REQUEST, text=f"this is no JSON-RPC request: {error}")
        requests = body if isinstance(body, list) else [body]
        if len(requests) > BATCH_MAX:
            return web.Response(status=HTTPStatus.REQUEST_ENTITY_TOO_LARGE, text=f"a batch has {BATCH_MAX} calls at most")
        try:
            outcomes = await self._outcomes(requests)
        except ChainUnavailable as error:
            return web.Response(status=HTTPStatus.SERVICE_UNAVAILABLE, text=error.message)
        responses = [{**outcome, "jsonrpc": "2.0", "id": call.id} for call, outcome in zip(requests, outcomes, strict=True)]
        return web.Response(
            body=msgspec.json.encode(responses if body is requests else responses[0]), content_type="application/json"
        )

    async def _outcomes(self, requests: Sequence[_Request]) -> list[Outcome]:
        """Returns the outcome of each request.

        It answers ``eth_chainId`` itself, because a caller asks for that to see whether a slow endpoint is alive.
        """
        outcomes = iter(
            await self._call([RpcCall(call.method, call.params) for call in requests if call.method != "eth_chainId"])
        )
        return [{"result": hex(self._chain_id)} if call.method == "eth_chainId" else next(outcomes) for call in requests]

    async def _subscribe(self, request: web.Request) -> web.StreamResponse:
        if "Origin" in request.headers:
            return web.Response(status=HTTPStatus.FORBIDDEN, text="this endpoint does not answer web pages")
        socket = web.WebSocketResponse()
        try:
            await socket.prepare(request)
            async for _ in socket:
                await socket.send_json({"jsonrpc": "2.0", "id": 0, "result": "0x1"})
                self._subscribers.add(socket)
        except ConnectionError:  # a short command can end before it is answered
            return web.Response()
        finally:
            self._subscribers.discard(socket)
        return socket


async def _notify(socket: web.WebSocketResponse, block: int) -> None:
    with suppress(ConnectionError):  # the subscriber has gone
        params = {"subscription": "0x1", "result": {"number": hex(block)}}
        await socket.send_json({"jsonrpc": "2.0", "method": "eth_subscription", "params": params})
