"""The API runs commands in containers, in the protocol that kubectl uses.

The connection is made before the command starts, so that the user sees the real error: as a Status, on the channel for errors.
"""

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable

import msgspec
from aiohttp import web
from multidict import MultiMapping

from veil.api.ports import ExecSource
from veil.api.status import status_of
from veil.api.streams.channels import ERROR, RESIZE, STDIN, StreamChannels, open_channels
from veil.api.targets import is_true
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Obj
from veil.errors import Forbidden, InvalidInput, VeilError
from veil.host.runtime.ports import ExecSession
from veil.model.wire.peers.execs import COMMAND_MAX_WORDS

log = logging.getLogger(__name__)

Query = MultiMapping[str]


async def respond(
    request: web.Request, begin: Callable[[Query], Awaitable[ExecSession]], closing: asyncio.Event, is_visible: Callable[[], bool]
) -> web.StreamResponse:
    """Relays the session that ``begin`` opens until it ends, the client leaves, or the server closes. Raises Rejected."""
    channels = await open_channels(request)
    try:
        session = await begin(request.query)
    except VeilError as error:
        await channels.send(ERROR, msgspec.json.encode(status_of(error)))
        await channels.close()
        return channels.response
    try:
        await _relay(channels, session, wants_input=is_true(request.query.get("stdin", "")), closing=closing)
        if closing.is_set() and not is_visible():
            raise Forbidden("you no longer have permission for this session")
    except VeilError as error:
        await channels.send(ERROR, msgspec.json.encode(status_of(error)))
    finally:
        try:
            await session.close()
        except VeilError as error:
            log.info("a command's session could not be closed: %s", error.message)
        await channels.close()
    return channels.response


async def run(source: ExecSource, instance: Obj, user: str, query: Query) -> ExecSession:
    """Starts the command that the query asks for. Raises InvalidInput, and what ``source`` does."""
    command = query.getall("command", [])
    if not command or len(command) > COMMAND_MAX_WORDS:
        raise InvalidInput(f"command: must have 1 to COMMAND_MAX_WORDS={COMMAND_MAX_WORDS} words", hint="name one after --")
    tty = is_true(query.get("tty", ""))
    return await source.open_exec(instance, container=query.get("container", ""), command=command, tty=tty, user=user)


async def _relay(channels: StreamChannels, session: ExecSession, *, wants_input: bool, closing: asyncio.Event) -> None:
    if not wants_input:
        await session.end_input()
    input_task = asyncio.ensure_future(_pass_input(channels, session))
    output_task = asyncio.ensure_future(_send_output(channels, session))
    ending = asyncio.ensure_future(closing.wait())
    work = {input_task, output_task, ending}
    try:
        await asyncio.wait(work, return_when=asyncio.FIRST_COMPLETED)
        if output_task.done():
            await channels.send(ERROR, _outcome(output_task.result()))
        elif input_task.done():
            input_task.result()
    finally:
        await cancel_and_wait(*work)


async def _pass_input(channels: StreamChannels, session: ExecSession) -> None:
    """Passes the client's input to the session until the client leaves. Raises VeilError."""
    async for channel, data in channels.hear():
        if channel == STDIN and data is None:
            await session.end_input()
        elif channel == STDIN and data:
            await session.write(data)
        elif channel == RESIZE and data:
            await _resize(session, data)


async def _resize(session: ExecSession, text: bytes) -> None:
    try:
        size = json.loads(text)
        columns = int(size["Width"])
        rows = int(size["Height"])
    except ValueError, KeyError, TypeError:
        return
    if 0 < columns <= 10_000 and 0 < rows <= 10_000:
        await session.resize(columns, rows)


async def _send_output(channels: StreamChannels, session: ExecSession) -> int:
    """Sends the session's output until it ends, and returns the exit code."""
    while (piece := await session.read()) is not None:
        await channels.send(*piece)
    return await session.wait()


def _outcome(code: int) -> bytes:
    if code == 0:
        return msgspec.json.encode({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"})
    return msgspec.json.encode(
        {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "reason": "NonZeroExitCode",
            "message": f"command terminated with non-zero exit code: exit status {code}",
            "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
        }
    )
