"""Runs a command inside a container, with its output in a bounded piece of memory.

The API cannot end a command that it has started, and only reports its pid. So the socket has to be this machine's, as it is
anyway.
"""

import asyncio
import contextlib
import os
import signal
from collections.abc import Sequence

from veil.errors import Conflict, ContainerFailed, DeadlineExceeded
from veil.host.runtime.docker.connection import DockerConnection, frames
from veil.host.runtime.ports import ExecResult

KILL_DEADLINE_S = 10.0
_POLL_S = 0.02


async def execute(
    connection: DockerConnection, name: str, id: str, command: Sequence[str], *, timeout_s: float, max_output_bytes: int
) -> ExecResult:
    """Runs a command to its end. Raises DeadlineExceeded, ContainerFailed."""
    body = {"AttachStdout": True, "AttachStderr": True, "Cmd": list(command)}
    try:
        created_exec = await connection.call("POST", f"/containers/{name}/exec", body=body)
    except Conflict as error:
        raise ContainerFailed(f"container {id} is not running", hint="start it first") from error
    try:
        async with asyncio.timeout(timeout_s):
            output = await _run(connection, created_exec["Id"], max_output_bytes)
            return ExecResult(exit_code=await exit_code(connection, created_exec["Id"]), output=output)
    except TimeoutError:
        await kill(connection, created_exec["Id"])
        raise DeadlineExceeded(f"container {id}: {command[0]} did not end within {timeout_s} s", hint="it was killed") from None


async def _run(connection: DockerConnection, exec_id: str, max_bytes: int) -> bytes:
    """Runs the exec and keeps the first ``max_bytes``, but reads to the end so that the writer does not block."""
    kept = bytearray()
    async with connection.open("POST", f"/exec/{exec_id}/start", body={"Detach": False, "Tty": False}) as response:
        async for _, piece in frames(response.content):
            kept += piece[: max_bytes - len(kept)]
    return bytes(kept)


async def exit_code(connection: DockerConnection, exec_id: str) -> int:
    """Returns a command's exit code once it has ended: its output can end a moment before the daemon has heard of that."""
    while (status := await connection.call("GET", f"/exec/{exec_id}/json"))["Running"]:  # noqa: ASYNC110
        await asyncio.sleep(_POLL_S)  # there is nothing to wait on
    return int(status["ExitCode"])


async def kill(connection: DockerConnection, exec_id: str) -> None:
    """Kills a command if it runs."""
    status = await connection.call("GET", f"/exec/{exec_id}/json")
    if status["Running"] and status.get("Pid"):
        with contextlib.suppress(ProcessLookupError):
            os.kill(status["Pid"], signal.SIGKILL)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(KILL_DEADLINE_S):
            await exit_code(connection, exec_id)
