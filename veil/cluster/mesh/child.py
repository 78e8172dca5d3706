"""Starts meshd, keeps it running, and carries messages to and from it.

The socket is a socket pair whose other end only the child inherits: there is no path that another process could open, and the
child sees the end of its parent however that comes. The child is in a session of its own, so that a terminal's Ctrl-C is the
parent's to handle. It is started again, with growing, jittered pauses, for as long as the parent wants a mesh.
"""

import asyncio
import contextlib
import logging
import os
import socket
import sys
from collections.abc import Callable, Iterable
from typing import SupportsIndex

from tenacity import AsyncRetrying, retry_if_exception, wait_exponential_jitter

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.output.log_format import level_of
from veil.base.processes import subprocesses
from veil.base.types import Secret
from veil.cluster.mesh import control
from veil.cluster.mesh.control import Leave, Ready, StartFailed
from veil.errors import MeshUnavailable, VeilError, WireInvalid
from veil.model.wire.codec import Message

logger = logging.getLogger(__name__)

READY_TIMEOUT_S = 120.0
"""Importing libp2p takes 2 s on an idle core, and over a minute on one that forty busy programs share. A meshd that cannot start
says so at once."""

SETTLED_S = 60.0
"""A child that ends after it has lived this long is started again without a pause."""

RESTART_MIN_S = 0.2
RESTART_MAX_S = 10.0
LEAVE_TIMEOUT_S = 5.0
LOG_LINE_MAX_BYTES = 64 * 1024

OnMessage = Callable[[Message, bytes], None]


class _EndedEarly(Exception):
    """The child did not live for SETTLED_S."""


class _Messages(asyncio.StreamReader):
    """Passes each message on as it arrives.

    A task that reads them would have to wait for another pass of the node's busy event loop.

    ``read`` returns at the end of the socket, or raises what a message caused.
    """

    def __init__(self, on_message: OnMessage) -> None:
        super().__init__()
        self._on_message = on_message
        self._unpacker = control.Unpacker()

    def feed_data(self, data: Iterable[SupportsIndex]) -> None:
        self._unpacker.feed(bytes(data))
        try:
            while self.exception() is None and (message := self._unpacker.next()) is not None:
                self._on_message(*message)
        except Exception as error:  # noqa: BLE001 (read raises it)
            self.set_exception(error)


class Child:
    """Runs one meshd at a time, and restarts it when it ends."""

    def __init__(
        self,
        *,
        setup: Callable[[], control.Setup],
        seed: Secret,
        on_message: OnMessage,
        on_start: Callable[[], None],
        on_end: Callable[[], None],
    ) -> None:
        self.addresses: list[str] = []
        """The multiaddrs that the present meshd listens on."""
        self._setup = setup
        self._seed = seed
        self._on_message = on_message
        self._on_start = on_start
        self._on_end = on_end
        self._process: asyncio.subprocess.Process | None = None
        self._writer: asyncio.StreamWriter | None = None
        self._ready: asyncio.Future[None] | None = None
        self._supervisor: asyncio.Task[None] | None = None
        self._stopping = False

    @property
    def pid(self) -> int | None:
        """The process id of meshd; None while none runs."""
        return self._process.pid if self._process is not None and self._process.returncode is None else None

    async def start(self) -> None:
        """Returns once meshd listens. Raises MeshUnavailable with its reason if the first one cannot."""
        self._stopping = False
        self._ready = asyncio.get_running_loop().create_future()
        self._supervisor = asyncio.create_task(self._supervise(), name="veil-meshd supervisor")
        self._supervisor.add_done_callback(self._supervisor_ended)
        try:
            async with asyncio.timeout(READY_TIMEOUT_S):
                await self._ready
        except TimeoutError as error:
            await self.stop()
            raise MeshUnavailable(
                f"meshd is not ready after {READY_TIMEOUT_S} s", hint="see meshd's lines in the node's log"
            ) from error
        except VeilError:
            await self.stop()
            raise

    async def stop(self) -> None:
        """Lets meshd tell its peers that it leaves, then ends it."""
        self._stopping = True
        self.send(Leave())
        if self._process is not None and self.pid is not None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LEAVE_TIMEOUT_S):
                    await self._process.wait()
        if self._supervisor is not None:
            await cancel_and_wait(self._supervisor)
            self._supervisor = None

    def send(self, head: control.ToMeshd, payload: bytes = b"") -> bool:
        """Sends a message to meshd. Returns False while none runs: the message is then lost.

        ``on_start`` is called for each new meshd, and what it sends is read first.
        """
        if self._writer is None or self._writer.is_closing():
            return False
        self._writer.write(control.pack(head, payload))
        return True

    async def drain(self) -> None:
        """Waits until meshd has taken most of what was sent."""
        if self._writer is not None:
            with contextlib.suppress(ConnectionError):
                await self._writer.drain()

    async def _supervise(self) -> None:
        while not self._stopping:
            async for attempt in AsyncRetrying(
                retry=retry_if_exception(self._is_retryable),
                wait=wait_exponential_jitter(multiplier=RESTART_MIN_S, max=RESTART_MAX_S, jitter=RESTART_MIN_S),
            ):
                with attempt:
                    await self._live_once()

    def _is_retryable(self, error: BaseException) -> bool:
        """True if another start may help. If the first start fails, the caller that waits for it gets the error at once."""
        if isinstance(error, _EndedEarly):
            return True
        if not isinstance(error, Exception) or self._ready is None or not self._ready.done():
            return False
        logger.error("meshd stopped running and is being restarted", exc_info=error)
        return True

    async def _live_once(self) -> None:
        """Runs one meshd from its start to its end. Raises _EndedEarly."""
        if self._stopping:
            return
        loop = asyncio.get_running_loop()
        began_s = loop.time()
        ours, theirs = socket.socketpair()
        try:
            with theirs:
                self._process = await subprocesses.start(
                    *(sys.executable, "-m", "veil.cluster.mesh.meshd", "--fd", str(theirs.fileno())),
                    stdin=asyncio.subprocess.DEVNULL,
                    stdout=asyncio.subprocess.DEVNULL,
                    stderr=asyncio.subprocess.PIPE,
                    env=os.environ,
                    pass_fds=[theirs.fileno()],
                    start_new_session=True,
                    limit=LOG_LINE_MAX_BYTES,
                )
            reader = _Messages(self._take)
            transport, protocol = await loop.create_connection(lambda: asyncio.StreamReaderProtocol(reader), sock=ours)
            self._writer = asyncio.StreamWriter(transport, protocol, None, loop)
        except BaseException:
            ours.close()
            raise
        logs = asyncio.create_task(self._copy_log(self._process))
        try:
            self.send(self._setup(), self._seed.reveal())
            self._on_start()
            with contextlib.suppress(ConnectionError):
                await reader.read()
            if not self._stopping:
                logger.warning("meshd (pid %d) ended and will be started again", self._process.pid)
        except WireInvalid as error:
            logger.error("meshd (pid %d) sent an invalid message: %s", self._process.pid, error.message)
        finally:
            await self._end_process(logs)
        if loop.time() - began_s < SETTLED_S:
            raise _EndedEarly

    def _take(self, head: Message, payload: bytes) -> None:
        if isinstance(head, Ready):
            self.addresses = list(head.addresses)
            self._settle(None)
        elif isinstance(head, StartFailed):
            self._settle(MeshUnavailable(head.message, hint=head.hint))
        else:
            self._on_message(head, payload)

    def _supervisor_ended(self, task: asyncio.Task[None]) -> None:
        """Reports a supervisor that failed in a way that no restart mends (no interpreter, no file descriptors).

        It does nothing if :meth:`stop` has cancelled the supervisor.
        """
        error = None if task.cancelled() else task.exception()
        if error is not None:
            logger.error("meshd cannot be kept running: %s", error, exc_info=error)
            self._settle(MeshUnavailable(f"meshd cannot be started: {error}"))

    def _settle(self, error: VeilError | None) -> None:
        if self._ready is not None and not self._ready.done():
            if error is None:
                self._ready.set_result(None)
            else:
                self._ready.set_exception(error)

    async def _end_process(self, logs: asyncio.Task[None]) -> None:
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        self._on_end()
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()
            await self._process.wait()
        await asyncio.gather(logs, return_exceptions=True)

    @staticmethod
    async def _copy_log(process: asyncio.subprocess.Process) -> None:
        if process.stderr is None:
            return
        level = logging.INFO
        while True:
            try:
                line = await process.stderr.readline()
            except ValueError:
                continue  # longer than LOG_LINE_MAX_BYTES: asyncio drops it
            if not line:
                return
            text = line.decode(errors="replace").rstrip()
            # A traceback's last line gets the level of its first. Its frames are logged as INFO, or they would use up the burst.
            level = level_of(text, level)
            logger.log(logging.INFO if text.startswith(" ") else level, "meshd: %s", text)
