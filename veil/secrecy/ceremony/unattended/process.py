"""Starts the dealer's process, and answers it until it ends."""

import asyncio
import sys
from collections.abc import Callable
from contextlib import suppress

import msgspec

from veil.base.processes import subprocesses
from veil.errors import VeilError
from veil.secrecy.ceremony.joint.ports import Blocks
from veil.secrecy.ceremony.unattended.lines import BlockAnswer, BlockQuestion, DealerOrder, DealerOutcome, DealerProgress, line_of
from veil.secrecy.fhe.evaluation.evalchild import child_environment

COMMAND = (sys.executable, "-m", "veil.secrecy.ceremony.unattended.dealer_child")

_LINES = msgspec.json.Decoder(DealerProgress | BlockQuestion | DealerOutcome)


async def deal_in_child(order: DealerOrder, blocks: Blocks, note: Callable[[str], None]) -> DealerOutcome:
    """Returns how the dealer ended. Its process is gone afterwards, also if the caller was cancelled."""
    pipe = asyncio.subprocess.PIPE
    try:
        process = await subprocesses.start(*COMMAND, stdin=pipe, stdout=pipe, env=child_environment())
    except OSError as error:
        return DealerOutcome("interrupted", f"the dealer's process cannot be started: {error.strerror}")
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        process.stdin.write(line_of(order))
        while (line := await process.stdout.readline()).endswith(b"\n"):
            match _LINES.decode(line):
                case DealerProgress(text):
                    note(text)
                case BlockQuestion(number):
                    process.stdin.write(line_of(await _answer(blocks, number)))
                case DealerOutcome() as outcome:
                    return outcome
        return DealerOutcome("interrupted", f"the dealer's process ended with code {await process.wait()}")
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        process.stdin.close()
        await process.wait()


async def _answer(blocks: Blocks, number: int | None) -> BlockAnswer:
    try:
        return BlockAnswer(head=await blocks.head()) if number is None else BlockAnswer(hash=await blocks.confirmed_hash(number))
    except VeilError as error:
        return BlockAnswer(problem=error.message)
