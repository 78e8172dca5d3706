"""Starts, asks and ends one ``veil-evald`` child process, from the parent's side. It does not retry."""

import asyncio
import contextlib
import hashlib
import logging
import os
import sys
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Literal

import msgspec

from veil.base.output.log_format import level_of
from veil.base.processes import subprocesses
from veil.base.processes.child import EXIT_MEMORY, environment
from veil.base.types import Digest
from veil.errors import CiphertextInvalid, DeadlineExceeded, FheUnavailable
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.evaluation.evald import EvaldAnswer, EvaldRequest, EvaldSettings
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.ports import EngineChoice, Evaluation

log = logging.getLogger(__name__)

WRITE_BYTES = 1 << 20
"""The parent writes this much at once, because what the pipe does not accept yet has to be copied into a buffer."""

Parts = Sequence[bytes | Sequence[bytes]]

STDERR_LINES = 20
"""The parent keeps this many of the lines that the child prints, for the error message if it dies."""


class EvalChild:
    """Stands for a running child that has evaluated the epoch's known input. Make it with :meth:`spawn`."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process
        self._stderr: deque[str] = deque(maxlen=STDERR_LINES)
        self._reader = asyncio.create_task(self._read_stderr(), name="evald-stderr")
        self.known_answer = b""
        self.engine = ""
        """Says which engine evaluates in the child, as a clause for messages."""
        self.unconfined: list[str] = []
        """Lists the rights that the child keeps because this machine does not allow it to drop them."""
        self.rss_bytes = 0

    @classmethod
    async def spawn(
        cls,
        material: EpochMaterial,
        *,
        deadline_s: float,
        memory_limit_bytes: int,
        threads: int | None = None,
        keys_directory: Path | None = None,
        engine: EngineChoice = "kernel",
    ) -> EvalChild:
        """Starts a child with the epoch's material and waits for its known answer. Raises FheUnavailable, DeadlineExceeded."""
        settings = EvaldSettings(
            memory_limit_bytes=memory_limit_bytes,
            threads=threads or 0,
            keys_directory=os.fsencode(keys_directory or ""),
            engine=engine,
        )
        process = await subprocesses.start(
            sys.executable,
            "-m",
            "veil.secrecy.fhe.evaluation.evald",
            msgspec.json.encode(settings),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=child_environment(),
            start_new_session=True,  # where Linux shares processors by session, an evaluation takes none of the node's share
        )
        child = cls(process)
        try:
            head, (child.known_answer,) = await child._ask([material.to_parts()], deadline_s)
        except BaseException:
            await child.kill()
            raise
        child.unconfined = head.unconfined
        if head.unconfined:
            log.warning("the evaluator is not fully confined on this machine: %s", "; ".join(head.unconfined))
        return child

    @property
    def known_answer_digest(self) -> Digest:
        """Returns the digest of the known answer, as an epoch names it."""
        return Digest(hashlib.sha256(self.known_answer).digest())

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def alive(self) -> bool:
        return self._process.returncode is None

    async def evaluate(
        self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None], deadline_s: float, *, for_audit: bool = False
    ) -> Evaluation:
        """Evaluates once.

        Raises CiphertextInvalid for malformed inputs, and the child lives on. After FheUnavailable or DeadlineExceeded it is
        dead.
        """
        question = EvaldRequest(circuit=circuit, present=[vector is not None for vector in telemetry], for_audit=for_audit)
        vectors = [vector for vector in telemetry if vector is not None]
        try:
            head, blobs = await self._ask([msgspec.json.encode(question), demand, *vectors], deadline_s)
        except BaseException:
            await self.kill()
            raise
        if head.error:
            raise CiphertextInvalid(head.error, hint=head.hint)
        (result,) = blobs
        return Evaluation(result=result, digest=Digest(hashlib.sha256(result).digest()), wall_s=head.wall_s)

    async def change_keys(self, change: Literal["wake", "rest"], deadline_s: float) -> None:
        """Makes the child read its keys, or give their memory back. After FheUnavailable or DeadlineExceeded it is dead."""
        try:
            head, _ = await self._ask([msgspec.json.encode(EvaldRequest(keys=change))], deadline_s)
        except BaseException:
            await self.kill()
            raise
        log.debug("evald %d: %s took %.2f s, %d MiB now", self.pid, change, head.wall_s, head.rss_bytes >> 20)

    async def kill(self) -> None:
        """Ends the child now and collects it."""
        if self._process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()
        await self._process.wait()
        await self._reader
        if self._process.stdin is not None:
            self._process.stdin.close()
            with contextlib.suppress(ConnectionError):
                await self._process.stdin.wait_closed()

    async def _ask(self, parts: Parts, deadline_s: float) -> tuple[EvaldAnswer, list[bytes]]:
        try:
            async with asyncio.timeout(deadline_s):
                return await self._exchange(parts)
        except TimeoutError as error:
            raise DeadlineExceeded(
                f"the evaluator gave no answer in {deadline_s:.0f} s", hint="the machine is overloaded: give it fewer tasks"
            ) from error
        except (ConnectionError, asyncio.IncompleteReadError) as error:
            raise FheUnavailable(await self._death(), hint="see the node's log") from error

    async def _exchange(self, parts: Parts) -> tuple[EvaldAnswer, list[bytes]]:
        requests = self._process.stdin
        responses = self._process.stdout
        assert requests is not None
        assert responses is not None
        for piece in frames.pieces(parts):
            for start in range(0, len(piece), WRITE_BYTES):
                requests.write(memoryview(piece)[start : start + WRITE_BYTES])
                await requests.drain()
        (length,) = frames.LENGTH.unpack(await responses.readexactly(frames.LENGTH.size))
        head, *blobs = frames.unpack(await responses.readexactly(length))
        answer = msgspec.json.decode(head, type=EvaldAnswer)
        self.rss_bytes = max(self.rss_bytes, answer.rss_bytes)
        self.engine = answer.engine or self.engine
        return answer, blobs

    async def _death(self) -> str:
        code = await self._process.wait()
        await self._reader
        if code == EXIT_MEMORY:
            return "the evaluator passed its memory limit and ended"
        last = self._stderr[-1] if self._stderr else "no output"
        return f"the evaluator ended with code {code}: {last}"

    async def _read_stderr(self) -> None:
        assert self._process.stderr is not None
        async for line in self._process.stderr:
            text = line.decode(errors="replace").rstrip()
            self._stderr.append(text)
            log.log(level_of(text, logging.DEBUG), "evald %d: %s", self._process.pid, text)


def child_environment() -> dict[str, str]:
    """Returns the environment of a child that evaluates. numpy starts no threads there, because they would not be confined."""
    return environment("HOME", "TMPDIR") | {"PYTHONWARNINGS": "ignore", "OPENBLAS_NUM_THREADS": "1"}
