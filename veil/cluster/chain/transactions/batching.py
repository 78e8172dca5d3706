"""Combines the requests that many callers make at the same moment into one."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Generic, TypeVar

from veil.base.concurrency.task_set import cancel_and_wait
from veil.errors import ChainUnavailable, DeadlineExceeded

Question = TypeVar("Question")
Reply = TypeVar("Reply")

MAY_BE_MINED = (
    "the outcome is unknown, because it may still be mined: when `veil doctor` shows that blocks come, look at what you wanted "
    "to change (`veil get`, `veil status`) before you repeat it"
)


class ClientClosed(DeadlineExceeded, ChainUnavailable):
    """The client was closed while a caller waited. That caller's transaction may have been sent."""


class Batcher(Generic[Question, Reply]):
    """Collects questions while earlier ones are under way, and sends them as one.

    ``ask`` gets at most ``most`` questions, and returns a reply or an error for each, in their order. If it raises, every caller
    in that batch gets the error. A caller that stops waiting cancels no other.
    """

    def __init__(
        self, ask: Callable[[Sequence[Question]], Awaitable[Sequence[Reply | Exception]]], *, most: int, name: str
    ) -> None:
        self._ask = ask
        self._most = most
        self._name = name
        self._waiting: list[tuple[Question, asyncio.Future[Reply]]] = []
        self._asking: asyncio.Task[None] | None = None
        self._closed = False

    async def close(self) -> None:
        """Ends what is under way: callers that wait, or ask from now on, get ChainUnavailable."""
        self._closed = True
        await cancel_and_wait(self._asking)

    async def __call__(self, question: Question) -> Reply:
        if self._closed:
            raise closed()
        reply: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()
        self._waiting.append((question, reply))
        if self._asking is None or self._asking.done():
            self._asking = asyncio.create_task(self._work(), name=self._name)
        return await reply

    async def _work(self) -> None:
        try:
            while self._waiting:
                batch = self._waiting[: self._most]
                self._waiting = self._waiting[self._most :]
                await self._ask_for([entry for entry in batch if not entry[1].done()])
        except asyncio.CancelledError:
            _give(self._waiting, [closed()] * len(self._waiting))
            raise

    async def _ask_for(self, batch: list[tuple[Question, asyncio.Future[Reply]]]) -> None:
        replies: Sequence[Reply | Exception] = [closed()] * len(batch)
        try:
            replies = await self._ask([question for question, _ in batch]) if batch else []
        except Exception as error:  # noqa: BLE001 - it is raised where it is waited for
            replies = [error] * len(batch)
        finally:
            _give(batch, replies)


def _give(batch: Sequence[tuple[Question, asyncio.Future[Reply]]], replies: Sequence[Reply | Exception]) -> None:
    for (_, future), reply in zip(batch, replies, strict=True):
        if future.done():
            continue
        if isinstance(reply, Exception):
            future.set_exception(reply)
        else:
            future.set_result(reply)


def closed() -> ChainUnavailable:
    """Returns the error that waiting callers get when a client of the chain is closed."""
    return ClientClosed("this client of the chain was closed", hint=MAY_BE_MINED)
