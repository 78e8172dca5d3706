"""Runs one of the two programs, and passes its output on to the log."""

import asyncio
import logging
import os
import re
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO

from veil.base.concurrency.retries import retrying
from veil.base.processes import child, subprocesses
from veil.cluster.members_chain.programs.install import program
from veil.cluster.members_chain.programs.user import ProgramsUser
from veil.errors import ChainUnavailable

log = logging.getLogger(__name__)

STOP_DEADLINE_S = 20.0
START_POLL_S = 0.1
LINE_MAX = 500

_VARIABLES = {"geth": {"GETH_CRYPTO_KZG_LAZY": "true"}, "cometbft": {"GOMAXPROCS": "1"}}
"""geth does without the tables for blobs, which this chain lacks. An older geth ignores the variable, and would refuse the flag.

CometBFT polls its peers, and with more threads each poll would wake several of them.
"""

_GAVE_UP = "CONSENSUS FAILURE"
"""CometBFT says this when it cannot write, and then stays alive without making blocks."""

_ORDINARY = re.compile(
    r"Error dialing peer|Stopping peer for error|already stopped|Error serving server|Stopped accept routine"
    "|already committed block|no SignBytes found"
)
"""CometBFT reports these as errors whenever a member is away or restarts."""


@asynccontextmanager
async def running(
    name: str, arguments: Sequence[str], folder: Path, user: ProgramsUser, *, given: bytes = b""
) -> AsyncIterator[asyncio.TaskGroup]:
    """Runs the program in ``folder`` while the ``with`` body runs.

    If the program ends, the body is interrupted by an exception group with ChainUnavailable. The program can read ``given`` once,
    from its standard input.
    """
    with _pipe_with(given) as pipe:
        user.give(pipe.fileno())
        process = await subprocesses.start(
            *user.command(program(name), *arguments),
            env=child.environment() | _VARIABLES.get(name, {}),
            cwd=folder,
            stdin=pipe,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            preexec_fn=partial(child.harden, shows_files=True),
        )
    try:
        async with asyncio.TaskGroup() as tasks:
            reading = tasks.create_task(_read(name, process))
            yield tasks
            reading.cancel()
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        with suppress(TimeoutError):
            await asyncio.create_task(subprocesses.finish(process, deadline_s=STOP_DEADLINE_S))


def _pipe_with(content: bytes) -> BinaryIO:
    """Returns the reading end of a pipe that holds ``content``, which has to fit the pipe's 4,096 bytes."""
    reading, writing = os.pipe()
    with os.fdopen(writing, "wb") as file:
        file.write(content)
    return os.fdopen(reading, "rb")


async def _read(name: str, process: asyncio.subprocess.Process) -> None:
    assert process.stdout is not None
    while not process.stdout.at_eof():
        with suppress(ValueError):  # the line is longer than the reader's buffer
            if line := (await process.stdout.readline()).decode(errors="replace").strip()[:LINE_MAX]:
                log.log(logging.DEBUG if _ORDINARY.search(line) else logging.WARNING, "%s: %s", name, line)
            if line.partition("] ")[2].startswith(_GAVE_UP):
                break
    raise ChainUnavailable(f"{name} has stopped")


async def until_it_answers(ask: Callable[[], Awaitable[object]]) -> None:
    """Repeats ``ask`` until the program answers.

    There is no deadline, because a program may replay blocks for long. :func:`running` notices if it ends.
    """
    async for attempt in retrying(ChainUnavailable, first_s=START_POLL_S, most_s=START_POLL_S):
        with attempt:
            await ask()
