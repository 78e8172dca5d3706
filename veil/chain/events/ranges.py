"""Reads ranges of a registry's logs ahead: while one is checked and written, the endpoint makes the next.

The size of a range follows what was in the one before, so that nothing is hundreds of requests or one answer of a hundred
megabytes. How many blocks the endpoint takes at once is learnt from its refusals, and kept with it: some name the number, others
are tried. Whether the logs are all, and true, is checked by the informer.
"""

import asyncio
import logging
from collections import deque
from dataclasses import dataclass

import msgspec

from veil.chain.endpoints import refusals
from veil.chain.endpoints.failover import HEAD_CALL
from veil.chain.endpoints.rpc import Call, Header, LogEntry, Rpc, RpcAnswer, RpcRefused
from veil.chain.events import logs
from veil.chain.events.logs import RawLog
from veil.chain.ports import EMPTY_HEAD, RegistryHead
from veil.store.collector import collector_paused
from veil.types import Address

logger = logging.getLogger(__name__)

RANGE_FIRST_BLOCKS = 128
RANGE_MAX_BLOCKS = 50_000

RANGE_GROWTH_MAX = 8
"""How many times larger a range may be than the one before."""

LOGS_WANTED = 2_000
"""How many logs a range should have: some megabytes of JSON, read in a twentieth of a second."""

WORTH_A_TRY = 1.25
"""How many times more blocks than are granted already are worth a refusal."""

MARK_DEPTHS = (4096, 1024, 240, 64, 16)
"""How far below the end of a range blocks are remembered: up to a quarter of an hour of a chain with four blocks a second."""


@dataclass(frozen=True, slots=True)
class LogRange:
    """Holds the logs up to block ``end``, and the registry's ``head`` after it: None where the endpoint has no state of it.

    ``marks``: blocks before ``end``, oldest first.
    """

    end: Header
    logs: list[RawLog]
    head: RegistryHead | None
    marks: list[Header]


@dataclass(frozen=True, slots=True)
class _Ahead:
    """Holds logs after block ``after`` up to ``last`` that are on their way."""

    after: int
    last: int
    answer: "asyncio.Task[list[RpcAnswer]]"


class Ranges:
    """Reads ranges of logs from one endpoint.

    Raises what :class:`veil.chain.endpoints.rpc.Rpc` raises, and HeadMismatch for logs that are none.
    """

    def __init__(self, rpc: Rpc, registry: Address) -> None:
        self._rpc = rpc
        self._registry = registry
        self._blocks = min(RANGE_FIRST_BLOCKS, max(rpc.log_blocks_granted, 1)) if rpc.log_blocks_refused else RANGE_FIRST_BLOCKS
        self._ahead: deque[_Ahead] = deque()
        """Holds the next range, and while that is read the one after it."""

    def forget(self) -> None:
        """Cancels the ranges that are on their way."""
        while self._ahead:
            self._ahead.pop().answer.cancel()

    async def read(self, after: int, latest: Header, *, known: int) -> LogRange | None:
        """Returns the range after block ``after``, which is below ``latest``. ``known``: no marks up to it.

        None when it has to be asked for again: it was refused and is smaller now, or the chain has changed under it.
        """
        if self._ahead and self._ahead[0].after != after:
            self.forget()
        try:
            found = await self._next(after, latest, known)
        except BaseException:
            self.forget()
            raise
        if found is None:
            self.forget()
        return found

    async def quiet(self, head: RegistryHead, end: Header, *, known: int) -> list[Header] | None:
        """Returns the marks of the range up to ``end`` when the registry is still at ``head`` there: then it has no logs.

        Else None.
        """
        answer, *marks = await self._rpc.batch(self._about(end, known))
        return _headers(marks) if head_of(answer) == head else None

    async def _next(self, after: int, latest: Header, known: int) -> LogRange | None:
        newest = int(latest.number, 16)
        ahead = self._ahead[0] if self._ahead else None
        last = ahead.last if ahead else min(after + self._blocks, newest)
        if last < newest and self._blocks <= self._rpc.log_blocks_granted:  # a size that is new to it is tried alone
            self._ask_ahead(last, min(last + self._blocks, newest))
        end = latest if last == newest else await self._rpc.call(Header, "eth_getBlockByNumber", hex(last), False)
        if ahead is None:
            return await self._asked_now(after, end, known)
        found = await self._arrived(ahead, end, known)
        self._ahead.popleft()
        return found

    def _ask_ahead(self, after: int, last: int) -> None:
        task = asyncio.create_task(self._rpc.batch([self._logs(after, last)]))
        task.add_done_callback(lambda done: done.cancelled() or done.exception())  # one that nobody takes is no error
        self._ahead.append(_Ahead(after, last, task))

    async def _asked_now(self, after: int, end: Header, known: int) -> LogRange | None:
        last = int(end.number, 16)
        where = self._logs(after, last, block_hash=end.hash if last == after + 1 else "")
        answer, *others = await self._rpc.batch([where, *self._about(end, known)])
        found = self._found(answer, last - after)
        return None if found is None else await self._range(end, found, others)

    async def _arrived(self, ahead: _Ahead, end: Header, known: int) -> LogRange | None:
        """Returns what was asked for ahead, unless a reorg came between: ``end`` is of now, and so must be the block of the last
        log.
        """
        found = self._found((await ahead.answer)[0], ahead.last - ahead.after)
        if found is None:
            return None
        newest = hex(found[-1].block) if found else end.number
        check, *others = await self._rpc.batch([("eth_getBlockByNumber", [newest, False]), *self._about(end, known)])
        seen = check.optional(Header)
        if found and (seen is None or bytes.fromhex(seen.hash[2:]) != found[-1].block_hash):
            return None
        return await self._range(end, found, others)

    async def _range(self, end: Header, found: list[RawLog], others: list[RpcAnswer]) -> LogRange:
        head, *marks = others
        return LogRange(end, await self._with_times(found), head_of(head), _headers(marks))

    async def _with_times(self, found: list[RawLog]) -> list[RawLog]:
        """Adds the blocks' timestamps, which not every endpoint puts into the logs."""
        missing = sorted({log.block for log in found if log.timestamp_s is None})
        if not missing:
            return found
        answers = await self._rpc.batch([("eth_getBlockByNumber", [hex(number), False]) for number in missing])
        times = {number: int(answer.value(Header).timestamp, 16) for number, answer in zip(missing, answers, strict=True)}
        return [msgspec.structs.replace(log, timestamp_s=times.get(log.block, log.timestamp_s)) for log in found]

    def _logs(self, after: int, last: int, *, block_hash: str = "") -> Call:
        where = {"blockHash": block_hash} if block_hash else {"fromBlock": hex(after + 1), "toBlock": hex(last)}
        return "eth_getLogs", [{"address": self._registry, **where}]

    def _about(self, end: Header, known: int) -> list[Call]:
        marks = [number for depth in MARK_DEPTHS if (number := int(end.number, 16) - depth) > known]
        return [head_call(self._registry, end.hash), *(("eth_getBlockByNumber", [hex(number), False]) for number in marks)]

    def _found(self, answer: RpcAnswer, blocks: int) -> list[RawLog] | None:
        """Returns the registry's logs of a range of so many ``blocks``, or None when that was too large."""
        try:
            found = _logs_in(answer)
        except RpcRefused as error:
            if blocks == 1 or refusals.is_behind(error.said):
                raise
            self._refused(blocks, error.said)
            logger.info("%s; now %d blocks at a time", error.message, self._blocks)
            return None
        self._rpc.log_blocks_granted = max(self._rpc.log_blocks_granted, blocks)
        if len(found) > LOGS_WANTED or blocks >= self._blocks:
            fitting = blocks * LOGS_WANTED // max(len(found), 1)
            self._blocks = max(1, min(fitting, self._larger(blocks)))
        return found

    def _refused(self, blocks: int, said: str) -> None:
        granted = refusals.blocks_granted(said, blocks)
        if granted is None and refusals.is_too_much_found(said):
            self._blocks = blocks // 2
            return
        known, refused = self._rpc.log_blocks_granted, blocks if granted is None else granted + 1
        self._rpc.log_blocks_refused = min(refused, self._rpc.log_blocks_refused or refused)
        self._blocks = granted or (known if 0 < known < blocks else blocks // 2)

    def _larger(self, blocks: int) -> int:
        """Returns the size after one of so many blocks, which was granted: half way to what was refused, until that is near."""
        wanted, refused = min(blocks * RANGE_GROWTH_MAX, RANGE_MAX_BLOCKS), self._rpc.log_blocks_refused
        if refused is None or wanted < refused:
            return wanted
        middle = (blocks + refused) // 2
        return middle if middle >= blocks * WORTH_A_TRY else min(blocks, refused - 1)


def head_call(registry: Address, block_hash: str) -> Call:
    """Returns the call of ``head()`` after a block; :func:`head_of` reads the answer."""
    return "eth_call", [{"to": registry, "data": HEAD_CALL}, {"blockHash": block_hash}]


def head_of(answer: RpcAnswer) -> RegistryHead | None:
    """Returns the head in ``answer``, or None if the endpoint has no state of that block."""
    try:
        value = bytes.fromhex(answer.value(str)[2:])
    except RpcRefused:
        return None
    if not value:
        return EMPTY_HEAD  # no contract there yet
    return RegistryHead(int.from_bytes(value[:32], "big"), value[32:56])


def _headers(answers: list[RpcAnswer]) -> list[Header]:
    """Returns the headers that the endpoint has. A missing one is a fork point less, and no reason to wait."""
    return [mark for answer in answers if (mark := answer.optional(Header))]


@collector_paused()
def _logs_in(answer: RpcAnswer) -> list[RawLog]:
    return [log for log in map(logs.parse, answer.value(list[LogEntry])) if logs.in_chain(log)]
