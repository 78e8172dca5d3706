"""A level-triggered work queue, as in Kubernetes, drives the controllers, the agent and the node's loops.

The queue holds keys, never events. A key that is added several times while it waits is handled once. A key that is added while
its handler runs is handled once more afterwards, and never twice at once. Handlers look at the whole state of their key, so a
lost event only delays the work until the key is handled again.

The queue uses the event loop's clock (``call_later``), so a test can run it in virtual time.
"""

import asyncio
import contextvars
import logging
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Hashable
from functools import partial
from typing import Generic, NamedTuple, TypeVar

from veil.base.concurrency.loops import Backoff
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Random
from veil.errors import VeilError

log = logging.getLogger(__name__)

K = TypeVar("K", bound=Hashable)

RETRY_FIRST_S = 0.1
RETRY_MAX_S = 30.0

PARALLEL = 256
"""How many keys of one lane are handled at once. Handlers mostly wait, such as for a grace period or for the runtime."""


class RetryPauses(NamedTuple):
    """Says when a failed key is retried: after a pause that doubles from ``first_s`` to ``most_s``."""

    first_s: float = RETRY_FIRST_S
    most_s: float = RETRY_MAX_S
    firm: bool = False
    """True if the pause lasts even when the key is added again. Otherwise adding the key ends the pause."""


class WorkQueue(Generic[K]):
    """Calls ``handle(key)`` for every key added. The handler returns in how many seconds to call it again, or None.

    An exception is a failed attempt: it is logged, and the key comes back as ``retry`` says until an attempt succeeds. Whatever
    the exception, other keys are not disturbed.

    ``parallel`` limits how many keys of one ``lane`` are handled at once. Where a tenant decides how long a handler waits, each
    namespace needs its own lane.
    """

    def __init__(
        self,
        name: str,
        handle: Callable[[K], Awaitable[float | None]],
        *,
        retry: RetryPauses = RetryPauses(),  # noqa: B008 - immutable
        parallel: int = PARALLEL,
        lane: Callable[[K], Hashable] = lambda key: None,
        random: Random | None = None,
    ) -> None:
        self.name = name
        self._handle = handle
        self._retry = retry
        self._parallel = parallel
        self._random = random
        self._lane = lane
        self._waiting: dict[Hashable, deque[K]] = {}
        self._busy: Counter[Hashable] = Counter()
        self._dirty: set[K] = set()
        self._running: dict[K, asyncio.Task[None]] = {}
        self._cancelled: set[K] = set()
        self._timers: dict[K, asyncio.TimerHandle] = {}
        self._failing: dict[K, Backoff] = {}
        self._context = contextvars.Context()
        self._open = False

    def start(self) -> None:
        """Starts handling keys, also those added before.

        Handlers get this caller's context variables, not those of the callers of :meth:`add`.
        """
        self._context = contextvars.copy_context()
        self._open = True
        self._dispatch()

    async def close(self) -> None:
        """Stops handling: running handlers are cancelled and waited for; nothing is handled afterwards."""
        self._open = False
        for timer in self._timers.values():
            timer.cancel()
        self._timers.clear()
        running = list(self._running.values())
        await cancel_and_wait(*running)

    def add(self, key: K) -> None:
        """Has ``key`` handled now, or right after its running handler ends."""
        if key in self._dirty or (self._retry.firm and key in self._failing and key in self._timers):
            return
        self._stop_timer(key)
        self._dirty.add(key)
        if key not in self._running:
            self._waiting.setdefault(self._lane(key), deque()).append(key)
            self._dispatch()

    def add_after(self, key: K, delay_s: float) -> None:
        """Has ``key`` handled in ``delay_s`` unless it is handled before; a later call replaces an earlier one."""
        self._stop_timer(key)
        if key not in self._dirty:
            self._timers[key] = asyncio.get_running_loop().call_later(max(0.0, delay_s), self._on_timer, key)

    def cancel(self, key: K) -> None:
        """Forgets ``key`` and cancels its handler. If the key is added again, the next handler waits until that one has ended."""
        self._stop_timer(key)
        self._failing.pop(key, None)
        self._dirty.discard(key)
        if key in (waiting := self._waiting.get(self._lane(key), deque())):
            waiting.remove(key)
        if key in self._running and key not in self._cancelled:
            self._cancelled.add(key)
            self._running[key].cancel()

    @property
    def idle(self) -> bool:
        """True if nothing waits and nothing runs (timers may be set)."""
        return not any(self._waiting.values()) and not self._running

    def _stop_timer(self, key: K) -> None:
        if (timer := self._timers.pop(key, None)) is not None:
            timer.cancel()

    def _on_timer(self, key: K) -> None:
        self._stop_timer(key)
        self.add(key)

    def _dispatch(self) -> None:
        for lane, waiting in list(self._waiting.items()):
            while self._open and waiting and self._busy[lane] < self._parallel:
                self._busy[lane] += 1
                self._begin(waiting.popleft())
            if not waiting:
                del self._waiting[lane]

    def _begin(self, key: K) -> None:
        task = asyncio.create_task(self._work(key), name=f"{self.name} {key}", context=self._context.copy())
        task.add_done_callback(partial(self._ended, key))  # runs also for a task that is cancelled before its first step
        self._running[key] = task

    async def _work(self, key: K) -> None:
        self._dirty.discard(key)
        try:
            pause_s = await self._handle(key)
            self._failing.pop(key, None)
        except Exception as error:  # noqa: BLE001 - one key's fault must not stop the others; logged, and tried again
            pause_s = self._note_failure(key, error)
        if pause_s is not None and self._open and key not in self._cancelled:
            self.add_after(key, pause_s)

    def _ended(self, key: K, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()) is not None:
            log.error("%s: %s ended with %s", self.name, getattr(key, "text", key), type(error).__name__, exc_info=error)
        del self._running[key]
        self._busy[lane := self._lane(key)] -= 1
        if not self._busy[lane]:
            del self._busy[lane]
        self._cancelled.discard(key)
        if key in self._dirty:
            self._waiting.setdefault(self._lane(key), deque()).append(key)
        self._dispatch()

    def _note_failure(self, key: K, error: Exception) -> float:
        backoff = self._failing.setdefault(key, Backoff(self._retry.first_s, self._retry.most_s, random=self._random))
        pause_s = backoff.failed()
        log_format = "%s: %s failed %d times: %s"
        if isinstance(error, VeilError):
            log.warning(log_format, self.name, getattr(key, "text", key), backoff.failures, f"{error.reason}: {error.message}")
        else:
            log.error(log_format, self.name, getattr(key, "text", key), backoff.failures, type(error).__name__, exc_info=error)
        if self._retry.firm:
            self._dirty.discard(key)
        return pause_s
