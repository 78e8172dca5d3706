"""Runs one command of restic in its jail, reads what it prints, and stops it at a limit.

Space is measured up to five times a second, so restic can exceed a limit for a moment. A list may take 2 minutes. restic may have
a cache of 2 GiB, and 256 MiB of memory for temporary files.
"""

import asyncio
import contextlib
import json
import signal
import socket
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import psutil

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.confinement import jail
from veil.base.processes import subprocesses
from veil.features.backups.restic.diagnosis import RETRYING, is_hopeless
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.relay import RepositoryRelay

WATCH_PERIOD_S = 0.2
"""How often the limits are checked."""
GRACE_S = 3.0
"""How long restic has to remove its lock before it is killed."""
RETRIES_MAX = 20
"""How many requests may fail while restic gets no further."""
FIRST_REQUEST_RETRIES_MAX = 3
"""About how often restic's first request may fail. restic doubles its pause each time, and a person may be waiting."""
PROGRESS_BYTES = 1 << 16
"""How much restic has to read, from the disk or the server, to count as getting further."""
LINE_MAX_BYTES = 8 << 20
"""The list of snapshots is one line, of some 400 bytes for each."""
COMPLAINTS_MAX = 1000
"""How many lines of standard error are kept, the first ones and the last."""
COMPLAINT_MAX_CHARS = 16384
"""How long each of these lines may be. That is enough for a few paths."""


@dataclass(slots=True)
class ResticOutcome:
    """How a run ended. ``complaints`` is standard error; if it is ``cut``, lines are missing."""

    code: int = 0
    complaints: list[str] = field(default_factory=list)
    cut: bool = False


class ResticProcess:
    """Runs restic once. ``line`` gets each line of standard output, and ``watch`` runs in a thread every WATCH_PERIOD_S.

    Both stop the run by raising BackupFailed.
    """

    def __init__(
        self, relay: RepositoryRelay | None, *, line: Callable[[bytes], object], watch: Callable[[], None], stall_s: float
    ) -> None:
        self._relay = relay
        self._line = line
        self._watch = watch
        self._stall_s = stall_s
        self._outcome = ResticOutcome()
        self._retries = 0
        self._given_up = False

    async def run(self, plan: dict[str, Any]) -> ResticOutcome:
        """Runs ``plan`` in the jail (:mod:`veil.base.confinement.jail`).

        It returns, or raises, only after restic and all that it started have ended.
        """
        ours, theirs = socket.socketpair()
        async with contextlib.AsyncExitStack() as stack:
            stack.enter_context(ours)
            with theirs:
                child = await subprocesses.start(
                    *(sys.executable, "-I", "-S", jail.__file__, str(theirs.fileno())),
                    stdin=asyncio.subprocess.DEVNULL,
                    stdout=asyncio.subprocess.PIPE,
                    stderr=asyncio.subprocess.PIPE,
                    pass_fds=(theirs.fileno(),),
                    start_new_session=True,
                    limit=LINE_MAX_BYTES,
                )
            try:
                listeners = await asyncio.to_thread(_hand_over, ours, plan)
                if self._relay and listeners:
                    await stack.enter_async_context(self._relay.serving(socket.socket(fileno=listeners[0])))
                await self._follow(child)
            finally:
                await _end(child)
        self._outcome.code = await child.wait() or int(self._given_up)
        if self._outcome.code and self._relay and self._relay.failure:
            raise self._relay.failure
        return self._outcome

    async def _follow(self, child: asyncio.subprocess.Process) -> None:
        """Returns when restic has ended or is given up."""
        reading = asyncio.gather(
            _read_lines(child.stdout, self._line), _read_lines(child.stderr, self._note_complaint), child.wait()
        )
        watching = asyncio.ensure_future(self._keep_watch(child.pid))
        both: list[asyncio.Future[Any]] = [reading, watching]
        try:
            done, _ = await asyncio.wait(both, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        finally:
            await cancel_and_wait(*both)

    def _note_complaint(self, printed: bytes) -> None:
        """Keeps a line of standard error, and counts it towards RETRIES_MAX if it reports a retry."""
        line = printed.decode(errors="replace").rstrip()[:COMPLAINT_MAX_CHARS]
        lines = self._outcome.complaints
        if len(lines) >= COMPLAINTS_MAX:
            self._outcome.cut = True
            lines.pop()
        lines.append(line)
        if is_hopeless(line):
            self._retries += RETRIES_MAX
        elif RETRYING in line:
            self._retries += 1
        if RETRYING in line and line.startswith("Stat(<config/"):  # restic's first request
            self._retries += RETRIES_MAX // FIRST_REQUEST_RETRIES_MAX

    async def _keep_watch(self, pid: int) -> None:
        clock = asyncio.get_running_loop().time
        read_bytes = 0
        since_s = clock()
        while True:
            await asyncio.sleep(WATCH_PERIOD_S)
            await asyncio.to_thread(self._watch)
            failure = self._relay.failure if self._relay else None
            if failure and (not failure.retryable or self._retries > 1):
                raise failure
            if self._retries >= RETRIES_MAX:
                self._given_up = True
                return
            if (now_bytes := await asyncio.to_thread(_read_bytes, pid)) >= read_bytes + PROGRESS_BYTES:
                read_bytes = now_bytes
                since_s = clock()
                if self._retries < RETRIES_MAX:  # the limit may have been reached during the await
                    self._retries = 0
            elif clock() - since_s > self._stall_s:
                raise BackupFailed(BackupReason.UNREACHABLE, f"the repository has not answered for {self._stall_s:.0f} s")


def _hand_over(to_jail: socket.socket, plan: dict[str, Any]) -> list[int]:
    """Sends the plan to the jail. Returns its listening socket, if the plan asks for one and the jail got so far. Blocks."""
    try:
        to_jail.sendall(json.dumps(plan).encode() + b"\n")
        return socket.recv_fds(to_jail, 1, 1)[1]
    except OSError:  # the jail's exit code and standard error say why
        return []


async def _read_lines(stream: asyncio.StreamReader | None, take: Callable[[bytes], object]) -> None:
    assert stream is not None
    while True:
        try:
            line = await stream.readline()
        except ValueError as error:
            raise BackupFailed(BackupReason.DAMAGED, f"restic printed a line of over {LINE_MAX_BYTES >> 20} MiB") from error
        if not line:
            return
        take(line)


def _read_bytes(pid: int) -> int:
    try:
        return sum(child.io_counters().read_chars for child in psutil.Process(pid).children())
    except psutil.Error:
        return 0


async def _end(child: asyncio.subprocess.Process) -> None:
    """Asks restic to end, then kills it, then its jail. A process that waits for a silent NFS server may outlast all three."""
    for stop_signal in (signal.SIGINT, signal.SIGTERM, signal.SIGKILL):
        if child.returncode is not None:
            return
        with contextlib.suppress(ProcessLookupError):
            child.send_signal(stop_signal)
        try:
            await asyncio.wait_for(child.wait(), GRACE_S)
        except TimeoutError:
            continue
        except asyncio.CancelledError:
            with contextlib.suppress(ProcessLookupError):
                child.kill()
            raise
