"""Carries all watches and logs of one browser tab over one WebSocket.

Browsers give a host six connections for all tabs together, and a watch holds one: with six of them no page gets an answer any
more. Here each has a connection of its own to the node, which gives as many as are wanted.

The page sends ``{"name": "path"}`` to begin and ``{"name": ""}`` to end. It gets messages whose first line is the name and whose
other lines are JSON: of a watch as the API has them, of a log ``LOG`` with some text. ``BEGIN`` comes before what there is, each
time that it is sent anew, ``AWAY`` says why nothing comes, and ``END`` that a log has ended.
"""

import asyncio
import codecs
from typing import Any

import msgspec
from aiohttp import WSMsgType, web

from veil.concurrency.loops import Backoff
from veil.concurrency.task_set import cancel_and_wait
from veil.console.relay import HEARTBEAT_S
from veil.console.upstream import FAILURES, Upstream
from veil.types import Obj

FOLLOWED_MAX = 256
"""By one tab: a screen has four watches, or the logs of a workload's replicas."""

PROTOCOL = "veil.live"
ASKED_MAX_BYTES = 4096
QUERY = "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&timeoutSeconds=86400"
RETRY_FIRST_S, RETRY_MAX_S = 0.5, 15.0

AGAIN_S = 0.2
"""Between the end of one watch and the next, so that a node that ends them at once is not flooded."""


async def follow(request: web.Request, node: Upstream) -> web.StreamResponse:
    """Until the tab is closed."""
    socket = web.WebSocketResponse(protocols=(PROTOCOL,), heartbeat=HEARTBEAT_S, max_msg_size=ASKED_MAX_BYTES)
    await socket.prepare(request)
    followed: dict[str, asyncio.Task[None]] = {}
    try:
        async for message in socket:
            if message.type is not WSMsgType.TEXT:
                continue
            for name, path in _asked(message.data).items():
                if (before := followed.pop(name, None)) is not None:
                    before.cancel()
                if path and len(followed) >= FOLLOWED_MAX:
                    await _say(socket, name, {"type": "AWAY", "message": f"FOLLOWED_MAX={FOLLOWED_MAX}: too much for one tab"})
                elif path:
                    work = _read_log if path.partition("?")[0].endswith("/log") else _watch
                    followed[name] = asyncio.create_task(work(socket, node, name, path))
    finally:
        await cancel_and_wait(*followed.values())
    return socket


def _asked(text: str) -> dict[str, str]:
    """What is no question of this form, or about something else than the API, is passed over."""
    try:
        asked = msgspec.json.decode(text, type=dict[str, str])
    except msgspec.DecodeError:
        return {}
    return {name: path for name, path in asked.items() if not path or path.startswith(("/api/", "/apis/"))}


async def _watch(socket: web.WebSocketResponse, node: Upstream, name: str, path: str) -> None:
    """A node that is away, or ends a watch, is asked again."""
    backoff = Backoff(RETRY_FIRST_S, RETRY_MAX_S)
    target = path + ("&" if "?" in path else "?") + QUERY
    while not socket.closed:
        try:
            async with node.ask("GET", target) as answer:
                if answer.status == 200:
                    await _say(socket, name, {"type": "BEGIN"})
                    rest = b""
                    async for piece in answer.content.iter_any():
                        lines, _, rest = (rest + piece).rpartition(b"\n")
                        if lines:
                            await socket.send_str(f"{name}\n{lines.decode()}")
                            backoff.worked()
                    await asyncio.sleep(AGAIN_S)
                    continue
                problem = await _refused(answer)
        except FAILURES as error:
            problem = node.away(error).message
        await _say(socket, name, {"type": "AWAY", "message": problem})
        await asyncio.sleep(backoff.failed())


async def _read_log(socket: web.WebSocketResponse, node: Upstream, name: str, path: str) -> None:
    """Once: a log that is asked for again begins with lines that were there before."""
    await _say(socket, name, {"type": "BEGIN"})
    decoder, problem = codecs.getincrementaldecoder("utf-8")("replace"), ""
    try:
        async with node.ask("GET", path) as answer:
            if answer.status == 200:
                async for piece in answer.content.iter_any():
                    await _say(socket, name, {"type": "LOG", "text": decoder.decode(piece)})
            else:
                problem = await _refused(answer)
    except FAILURES as error:
        problem = node.away(error).message
    await _say(socket, name, {"type": "END", "message": problem})


async def _refused(answer: Any) -> str:
    """In the node's words."""
    try:
        return str(msgspec.json.decode(await answer.read(), type=dict[str, Any])["message"])
    except (msgspec.DecodeError, UnicodeDecodeError, KeyError):
        return f"the node answers with {answer.status}"


async def _say(socket: web.WebSocketResponse, name: str, line: Obj) -> None:
    await socket.send_str(f"{name}\n{msgspec.json.encode(line).decode()}")
