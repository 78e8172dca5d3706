"""The API serves the logs of Instances and Pods over HTTP.

The answer begins with the first piece of log, so that an error before it is a proper Status, or after FIRST_PIECE_WAIT_S,
so that a client that follows a silent container knows it is connected.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Mapping
from datetime import datetime

from aiohttp import web

from veil.api.ports import LogSource
from veil.api.targets import is_number, is_true
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Clock, LogOptions, Obj
from veil.errors import InvalidInput, VeilError

FIRST_PIECE_WAIT_S = 0.5
LOOK_S = 5.0
"""How long a silent log is followed after the right to read it has ended."""

ENDED = b"\nerror: you no longer have permission to read this log\n"
TAIL_MAX_LINES = 1_000_000

log = logging.getLogger(__name__)


def open_logs(
    source: LogSource, instance: Obj, query: Mapping[str, str], clock: Clock, *, for_site: bool
) -> AsyncIterator[bytes]:
    """Returns the pieces that a request's query asks for. Raises InvalidInput."""
    options = LogOptions(
        container=query.get("container", ""),
        follow=is_true(query.get("follow", "")),
        tail_lines=_count(query, "tailLines"),
        since_s=_since(query, clock),
        timestamps=is_true(query.get("timestamps", "")),
        previous=is_true(query.get("previous", "")),
        for_site=for_site,
    )
    return source.logs(instance, options)


async def respond(
    request: web.Request, pieces: AsyncIterator[bytes], closing: asyncio.Event, is_visible: Callable[[], bool] = lambda: True
) -> web.StreamResponse:
    """Sends the pieces until they or the client end, the server closes, or the log is not ``is_visible`` any more.

    Raises what the source raises before the first.
    """
    response = web.StreamResponse(headers={"Content-Type": "text/plain; charset=utf-8"})
    response.enable_chunked_encoding()
    left_bytes = _count(request.query, "limitBytes")
    end = asyncio.ensure_future(closing.wait())
    piece = asyncio.ensure_future(_next(pieces))
    try:
        await asyncio.wait({piece, end}, timeout=FIRST_PIECE_WAIT_S, return_when="FIRST_COMPLETED")
        if piece.done() and piece.exception() is not None:
            piece.result()
        await response.prepare(request)
        while True:
            await asyncio.wait({piece, end}, timeout=LOOK_S, return_when="FIRST_COMPLETED")
            if not is_visible():
                await response.write(ENDED)
                return response
            if not piece.done() and not end.done():
                continue
            data = piece.result() if piece.done() else None
            if data is None:
                return response
            data = data if left_bytes is None else data[:left_bytes]
            await response.write(data)
            left_bytes = None if left_bytes is None else left_bytes - len(data)
            if left_bytes == 0:
                return response
            piece = asyncio.ensure_future(_next(pieces))
    except ConnectionError:
        return response
    except VeilError as error:
        if not response.prepared:
            raise
        log.info("a log ended early: %s: %s", error.reason, error.message)
        await response.write(f"\nerror: {error.message}\n".encode())
        return response
    finally:
        await cancel_and_wait(end, piece)
        await pieces.aclose()  # type: ignore[attr-defined]


async def _next(pieces: AsyncIterator[bytes]) -> bytes | None:
    return await anext(pieces, None)


def _count(query: Mapping[str, str], name: str) -> int | None:
    text = query.get(name)
    if text is None or text in ("", "-1"):
        return None
    if not is_number(text):
        raise InvalidInput(f"{name}: Invalid value: {text!r}: must be a whole number")
    return min(int(text), TAIL_MAX_LINES) if name == "tailLines" else int(text)


def _since(query: Mapping[str, str], clock: Clock) -> float | None:
    if text := query.get("sinceTime"):
        try:
            return max(0.0, clock.now_s() - datetime.fromisoformat(text).timestamp())
        except ValueError as error:
            raise InvalidInput(f"sinceTime: Invalid value: {text!r}: {error}") from error
    seconds = _count(query, "sinceSeconds")
    return None if seconds is None else float(seconds)
