"""Passes the requests and commands of the console's pages to the node's API, unchanged."""

import asyncio
from collections.abc import Awaitable, Callable

from aiohttp import ClientWebSocketResponse, WSMsgType, web

from veil.api.console.guards import refusal
from veil.api.console.upstream import FAILURES, Upstream
from veil.base.concurrency.task_set import cancel_and_wait

METHODS = ("GET", "POST", "PUT", "PATCH", "DELETE")
ASKED = ("Accept", "Content-Type")
ANSWERED = ("Content-Type", "Warning")
"""Only these headers pass: ASKED to the node, and ANSWERED back. The node has no use for the browser's cookie and key."""

EXEC_PROTOCOL = "v5.channel.k8s.io"
MESSAGE_MAX_BYTES = 1 << 20
HEARTBEAT_S = 20.0


def target_of(request: web.Request) -> str:
    """Returns only the request's path and query, even if it also names a host."""
    query = request.rel_url.raw_query_string
    return request.rel_url.raw_path + (f"?{query}" if query else "")


async def pass_on(request: web.Request, node: Upstream) -> web.StreamResponse:
    """Passes a request to the node, and streams the answer back as it arrives, so that a page can follow a log."""
    if request.method not in METHODS:
        return refusal(405, "the API has no such method")
    if request.headers.get("Upgrade", "").lower() == "websocket":
        return await _connect(request, node)
    headers = {name: request.headers[name] for name in ASKED if name in request.headers}
    body = await request.read() or None
    response: web.StreamResponse | None = None
    try:
        async with node.ask(
            request.method, target_of(request), source=request.remote or "", headers=headers, body=body
        ) as answer:
            response = web.StreamResponse(status=answer.status)
            for name in ANSWERED:
                for value in answer.headers.getall(name, []):
                    response.headers.add(name, value)
            await response.prepare(request)
            async for piece in answer.content.iter_any():
                await response.write(piece)
            return response
    except FAILURES as error:
        if response is None:
            return refusal(503, node.unreachable_error(error, is_write=request.method != "GET").message)
        if request.transport is not None:
            request.transport.abort()  # a proper end would make half an answer look whole
        return response


async def _connect(request: web.Request, node: Upstream) -> web.StreamResponse:
    """Relays the WebSocket of a command in a container, in both directions, until one side ends."""
    try:
        async with node.open_socket(target_of(request), (EXEC_PROTOCOL,), source=request.remote or "") as container:
            page = web.WebSocketResponse(protocols=(EXEC_PROTOCOL,), max_msg_size=MESSAGE_MAX_BYTES, heartbeat=HEARTBEAT_S)
            await page.prepare(request)
            pumps = [
                asyncio.ensure_future(_pump(page, container.send_bytes)),
                asyncio.ensure_future(_pump(container, page.send_bytes)),
            ]
            try:
                await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
            finally:
                await cancel_and_wait(*pumps)
                await page.close()
            return page
    except FAILURES as error:
        return refusal(503, node.unreachable_error(error).message)


async def _pump(source: web.WebSocketResponse | ClientWebSocketResponse, send: Callable[[bytes], Awaitable[None]]) -> None:
    async for message in source:
        if message.type is WSMsgType.BINARY:
            await send(message.data)
