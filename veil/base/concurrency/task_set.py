"""Keeps background tasks until they end.

asyncio holds only weak references to tasks, and reports a failure only when it collects the task. So an object that starts tasks
keeps them in a :class:`TaskSet`, and closes that at its end. Tasks that fail together belong in ``asyncio.TaskGroup``.
"""

import asyncio
import logging
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, TypeVar

log = logging.getLogger(__name__)

T = TypeVar("T")


async def cancel_and_wait(*tasks: asyncio.Future[Any] | None) -> None:
    """Cancels the tasks, and waits until all have ended. Ignores their errors, and each None."""
    started = [task for task in tasks if task is not None]
    for task in started:
        task.cancel()
    await asyncio.gather(*started, return_exceptions=True)


class TaskSet:
    """Holds the running tasks of one owner. A failed task ends no other: its error goes to ``on_error``, or else to the log."""

    def __init__(self, on_error: Callable[[BaseException], object] | None = None) -> None:
        self._tasks: dict[asyncio.Task[Any], None] = {}  # in the order of their start, so that simulations repeat
        self._on_error = on_error

    def __len__(self) -> int:
        return len(self._tasks)

    def __iter__(self) -> Iterator[asyncio.Task[Any]]:
        return iter(list(self._tasks))

    def start(self, work: Coroutine[Any, Any, T], *, name: str | None = None) -> asyncio.Task[T]:
        task = asyncio.create_task(work, name=name)
        self._tasks[task] = None
        task.add_done_callback(self._remove)
        return task

    def cancel(self) -> None:
        """Cancels the running tasks, without waiting for them."""
        for task in self:
            task.cancel()

    async def wait(self) -> None:
        """Waits until the tasks that run now have ended. They go on if the caller is cancelled."""
        if self._tasks:
            await asyncio.wait(list(self._tasks))

    async def close(self) -> None:
        """Cancels the running tasks, and waits until they have ended. The set can be used again."""
        await cancel_and_wait(*self)

    def _remove(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]
        if task.cancelled() or (error := task.exception()) is None:
            return
        if self._on_error is None:
            log.error("the task %r failed", task.get_name(), exc_info=error)
        else:
            self._on_error(error)
