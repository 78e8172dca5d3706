"""Carries all watches and logs of one browser tab over one WebSocket.

Browsers allow six connections to a host for all tabs together, and a watch holds one, so six watches would block every page.
Here each watch or log has its own connection to the node, which has no such limit.

The page sends ``{"name": "path"}`` to begin and ``{"name": ""}`` to end. It gets messages whose first line is the name and whose
other lines are JSON: a watch's events as the API sends them, or ``LOG`` with a piece of a log. ``BEGIN`` comes first, and again
whenever the whole state is sent again. ``AWAY`` says why nothing comes, and ``END`` says that a log has ended.
"""

import asyncio
import codecs
from typing import Any

import msgspec
from aiohttp import WSMsgType, web

from veil.api.console.relay import HEARTBEAT_S
from veil.api.console.upstream import FAILURES, Upstream
from veil.base.concurrency.loops import Backoff
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Obj

FOLLOWED_MAX = 256
"""How many watches and logs one tab may follow. A screen has four watches, or the logs of a workload's replicas."""

PROTOCOL = "veil.live"
ASKED_MAX_BYTES = 4096
QUERY = "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&timeoutSeconds=86400"
RETRY_FIRST_S = 0.5
RETRY_MAX_S = 15.0

AGAIN_S = 0.2
"""The pause between the end of one watch and the next, so that a node that ends them at once is not flooded."""


async def follow(request: web.Request, node: Upstream) -> web.StreamResponse:
    """Serves a tab's WebSocket until the tab is closed."""
    socket = web.WebSocketResponse(protocols=(PROTOCOL,), heartbeat=HEARTBEAT_S, max_msg_size=ASKED_MAX_BYTES)
    await socket.prepare(request)
    tasks: dict[str, asyncio.Task[None]] = {}
    try:
        async for message in socket:
            if message.type is not WSMsgType.TEXT:
                continue
            for name, path in _requested_paths(message.data).items():
                if (old_task := tasks.pop(name, None)) is not None:
                    old_task.cancel()
                if path and len(tasks) >= FOLLOWED_MAX:
                    await _say(socket, name, {"type": "AWAY", "message": f"FOLLOWED_MAX={FOLLOWED_MAX}: too much for one tab"})
                elif path:
                    work = _read_log if path.partition("?")[0].endswith("/log") else _watch
                    tasks[name] = asyncio.create_task(work(socket, node, name, path))
    finally:
        await cancel_and_wait(*tasks.values())
    return socket


def _requested_paths(text: str) -> dict[str, str]:
    """Returns the paths by name in a message of the page. It ignores a malformed message, and paths outside the API."""
    try:
        paths = msgspec.json.decode(text, type=dict[str, str])
    except msgspec.DecodeError:
        return {}
    return {name: path for name, path in paths.items() if not path or path.startswith(("/api/", "/apis/"))}


async def _watch(socket: web.WebSocketResponse, node: Upstream, name: str, path: str) -> None:
    """Relays a watch to the page, and starts it again if the node is unreachable or ends it."""
    backoff = Backoff(RETRY_FIRST_S, RETRY_MAX_S)
    target = path + ("&" if "?" in path else "?") + QUERY
    while not socket.closed:
        try:
            async with node.ask("GET", target) as answer:
                if answer.status == 200:
                    await _say(socket, name, {"type": "BEGIN"})
                    partial_line = b""
                    async for piece in answer.content.iter_any():
                        lines, _, partial_line = (partial_line + piece).rpartition(b"\n")
                        if lines:
                            await socket.send_str(f"{name}\n{lines.decode()}")
                            backoff.reset()
                    await asyncio.sleep(AGAIN_S)
                    continue
                problem = await _refused(answer)
        except FAILURES as error:
            problem = node.unreachable_error(error).message
        await _say(socket, name, {"type": "AWAY", "message": problem})
        await asyncio.sleep(backoff.failed())


async def _read_log(socket: web.WebSocketResponse, node: Upstream, name: str, path: str) -> None:
    """Relays a log to the page. It does not retry, because a new request would repeat the earlier lines."""
    await _say(socket, name, {"type": "BEGIN"})
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    problem = ""
    try:
        async with node.ask("GET", path) as answer:
            if answer.status == 200:
                async for piece in answer.content.iter_any():
                    await _say(socket, name, {"type": "LOG", "text": decoder.decode(piece)})
            else:
                problem = await _refused(answer)
    except FAILURES as error:
        problem = node.unreachable_error(error).message
    await _say(socket, name, {"type": "END", "message": problem})


async def _refused(answer: Any) -> str:
    """Returns the message of the node's refusal, or else a sentence with its status code."""
    try:
        return str(msgspec.json.decode(await answer.read(), type=dict[str, Any])["message"])
    except msgspec.DecodeError, UnicodeDecodeError, KeyError:
        return f"the node answers with {answer.status}"


async def _say(socket: web.WebSocketResponse, name: str, line: Obj) -> None:
    await socket.send_str(f"{name}\n{msgspec.json.encode(line).decode()}")
