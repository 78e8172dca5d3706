"""Copies containers' output from the daemon, which keeps it, into the files that the port promises.

The daemon stamps every line and keeps it while no client listens. So a copy goes on where the last one ended: the stamp of the
last line copied is in a file of its own. A node that is killed between the two writes copies the lines of that moment again;
it never loses one.
"""

import asyncio
import contextlib
import logging
import os
from pathlib import Path

import aiohttp

from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.retries import retrying
from veil.base.concurrency.task_set import cancel_and_wait
from veil.errors import NotFound, RuntimeUnavailable
from veil.host.runtime.docker.connection import STDERR, DockerConnection, frames
from veil.host.runtime.docker.timestamps import nanoseconds, query_time

log = logging.getLogger(__name__)

RETRY_S = 0.5
SETTLE_S = 5.0
"""How long the end of a container waits for its last output to be copied."""

_STAMP_BYTES = 20


class OutputCopies:
    """Runs one copy for each container, with their cursors in ``directory``."""

    def __init__(self, connection: DockerConnection, directory: Path) -> None:
        self._connection = connection
        self._directory = directory
        self._copies: dict[str, asyncio.Task[None]] = {}

    def follow(self, id: str, name: str, stdout: Path, stderr: Path) -> None:
        """Copies the output of the container ``name`` until it ends. One copy runs for each id."""
        if (running := self._copies.get(id)) is None or running.done():
            task = asyncio.get_running_loop().create_task(
                restart_on_error(f"output of {id}", lambda: self._copy(id, name, stdout, stderr)), name=f"output of {id}"
            )
            self._copies[id] = task

    async def settled(self, id: str) -> None:
        """Waits, for at most SETTLE_S, until the output of an ended container is in its files."""
        if (task := self._copies.get(id)) is not None:
            await asyncio.wait([task], timeout=SETTLE_S)

    async def forget(self, id: str) -> None:
        """Ends the copy of a container that is gone, and removes its cursor."""
        if (task := self._copies.pop(id, None)) is not None:
            await cancel_and_wait(task)
        self._cursor(id).unlink(missing_ok=True)

    async def close(self) -> None:
        await cancel_and_wait(*self._copies.values())
        self._copies.clear()

    def _cursor(self, id: str) -> Path:
        return self._directory / id

    async def _copy(self, id: str, name: str, stdout: Path, stderr: Path) -> None:
        retry = retrying(
            RuntimeUnavailable,
            asyncio.IncompleteReadError,
            aiohttp.ClientError,
            OSError,
            first_s=RETRY_S,
            most_s=RETRY_S,
            on_retry=lambda error: log.info("copying the output of %s is interrupted: %s", id, error),
        )
        with contextlib.suppress(NotFound):
            await retry(self._copy_once, id, name, stdout, stderr)

    async def _copy_once(self, id: str, name: str, stdout: Path, stderr: Path) -> None:
        with contextlib.ExitStack() as files:
            out, err = (files.enter_context(path.open("ab", buffering=0)) for path in (stdout, stderr))
            cursor = os.open(self._cursor(id), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            files.callback(os.close, cursor)
            last_ns = int(os.pread(cursor, _STAMP_BYTES, 0) or b"0")
            resumed_ns = last_ns
            query = {"follow": "1", "stdout": "1", "stderr": "1", "timestamps": "1", "since": query_time(last_ns)}
            async with self._connection.open("GET", f"/containers/{name}/logs", query=query) as response:
                async for stream, line in frames(response.content):
                    stamp, _, text = line.partition(b" ")
                    if (ns := nanoseconds(stamp.decode())) <= resumed_ns:
                        continue  # not `last_ns`: lines that came together have the same stamp
                    (err if stream == STDERR else out).write(text)
                    last_ns = max(last_ns, ns)
                    os.pwrite(cursor, f"{last_ns:0{_STAMP_BYTES}d}".encode(), 0)
