"""Runs a child process that is asked once, answers, and ends."""

import asyncio
import sys
from collections.abc import Sequence

from veil.base.processes import subprocesses
from veil.base.processes.child import environment
from veil.errors import DeadlineExceeded, FheUnavailable
from veil.secrecy.fhe import frames


async def answer_of(module: str, request: Sequence[bytes], *, deadline_s: float) -> list[bytes]:
    """Sends ``request`` to ``python -m module``, and returns its answer, both as frames. The child never outlives this call.

    Raises DeadlineExceeded, and FheUnavailable with the last line that the child wrote to standard error.
    """
    process = await subprocesses.start(
        sys.executable,
        "-W",
        "ignore",
        "-m",
        module,
        env=environment("HOME", "TMPDIR"),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    try:
        output, errors = await subprocesses.finish(process, frames.framed(request), deadline_s=deadline_s)
    except TimeoutError as error:
        raise DeadlineExceeded(f"the key ceremony took over {deadline_s:.0f} s", hint="use a less busy machine") from error
    if process.returncode != 0:
        last = (errors.decode(errors="replace").strip().splitlines() or ["no output"])[-1]
        raise FheUnavailable(
            f"the key ceremony ended with code {process.returncode}: {last}", hint="make sure that 1 GiB of memory is free"
        )
    return frames.unpack(output[frames.LENGTH.size :])
