"""Starts child processes. Each gets only :func:`veil.base.processes.child.environment`, unless its caller passes ``env``.

The other options are those of :mod:`subprocess`. A program that cannot be started raises OSError.
"""

import asyncio
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from veil.base.processes.child import environment

BlockingProcess = subprocess.Popen[bytes]  # noqa: TID251 - the one place


async def start(*command: str | bytes, env: Mapping[str, str] | None = None, **options: Any) -> asyncio.subprocess.Process:
    """Returns the running child, which the caller has to end."""
    return await asyncio.create_subprocess_exec(*command, env=_variables(env), **options)  # noqa: TID251 - the one place


async def finish(process: asyncio.subprocess.Process, given: bytes | None = None, *, deadline_s: float) -> tuple[bytes, bytes]:
    """Sends ``given`` to a child, and returns what its pipes for output and errors carried. Raises TimeoutError.

    The child has ended afterwards, also if the caller was cancelled.
    """
    try:
        async with asyncio.timeout(deadline_s):
            return await process.communicate(given)
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()


def start_blocking(command: Sequence[str], *, env: Mapping[str, str] | None = None, **options: Any) -> BlockingProcess:
    """Returns the running child, for a caller without an event loop."""
    return subprocess.Popen(command, env=_variables(env), **options)  # noqa: TID251 - the one place


def run(command: Sequence[str], *, env: Mapping[str, str] | None = None, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Blocks until the child has ended."""
    return subprocess.run(command, env=_variables(env), **options)  # noqa: TID251 - the one place


def _variables(env: Mapping[str, str] | None) -> Mapping[str, str]:
    return environment() if env is None else env
