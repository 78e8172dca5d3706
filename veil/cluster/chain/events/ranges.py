"""Reads ranges of a registry's logs ahead: while one is checked and written, the endpoint makes the next.

The size of a range follows from the number of logs in the one before, so that a sync needs neither hundreds of requests nor one
answer of a hundred megabytes. How many blocks an endpoint accepts at once is learnt from its refusals, and stored with the
endpoint: some name the number, and with others it is found by trying. The informer checks whether the logs are complete and true.
"""

import asyncio
import logging
from collections import deque
from dataclasses import dataclass

import msgspec

from veil.base.types import Address
from veil.cluster.chain.endpoints import refusals
from veil.cluster.chain.endpoints.failover import HEAD_CALL
from veil.cluster.chain.endpoints.rpc import Call, Header, LogEntry, Rpc, RpcAnswer, RpcRefused
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.ports import EMPTY_HEAD, RegistryHead
from veil.model.store.collector import collector_paused

logger = logging.getLogger(__name__)

RANGE_FIRST_BLOCKS = 128
RANGE_MAX_BLOCKS = 50_000

RANGE_GROWTH_MAX = 8
"""How many times larger a range may be than the one before."""

LOGS_WANTED = 2_000
"""How many logs a range should have: some megabytes of JSON, read in a twentieth of a second."""

WORTH_A_TRY = 1.25
"""A larger range is worth the risk of a refusal only if it is at least this many times the size that was granted."""

MARK_DEPTHS = (4096, 1024, 240, 64, 16)
"""How far below the end of a range blocks are remembered: up to a quarter of an hour of a chain with four blocks a second."""


@dataclass(frozen=True, slots=True)
class LogRange:
    """Holds the logs up to block ``end``, and the registry's ``head`` after it: None where the endpoint has no state of it.

    ``marks`` are some blocks before ``end``, oldest first, which the follower remembers as possible fork points.
    """

    end: Header
    logs: list[RawLog]
    head: RegistryHead | None
    marks: list[Header]


@dataclass(frozen=True, slots=True)
class _Ahead:
    """Holds a request in flight for the logs after block ``after``, up to block ``last``."""

    after: int
    last: int
    answer: asyncio.Task[list[RpcAnswer]]


class Ranges:
    """Reads ranges of logs from one endpoint.

    Raises what :class:`veil.cluster.chain.endpoints.rpc.Rpc` raises, and HeadMismatch for malformed logs.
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
        """Returns the range after block ``after``, which is below ``latest``. It has no marks up to block ``known``.

        Returns None if the caller has to ask again: the range was refused and has shrunk, or the chain has changed meanwhile.
        """
        if self._ahead and self._ahead[0].after != after:
            self.forget()
        try:
            log_range = await self._next(after, latest, known)
        except BaseException:
            self.forget()
            raise
        if log_range is None:
            self.forget()
        return log_range

    async def quiet(self, head: RegistryHead, end: Header, *, known: int) -> list[Header] | None:
        """Returns the marks of the range up to ``end`` if the registry is still at ``head`` there; else None.

        Such a range has no logs.
        """
        answer, *marks = await self._rpc.batch(self._head_and_mark_calls(end, known))
        return _headers(marks) if head_of(answer) == head else None

    async def _next(self, after: int, latest: Header, known: int) -> LogRange | None:
        newest = int(latest.number, 16)
        ahead = self._ahead[0] if self._ahead else None
        last = ahead.last if ahead else min(after + self._blocks, newest)
        # A size that the endpoint has not granted yet is tried alone.
        if last < newest and self._blocks <= self._rpc.log_blocks_granted:
            self._ask_ahead(last, min(last + self._blocks, newest))
        end = latest if last == newest else await self._rpc.call(Header, "eth_getBlockByNumber", hex(last), False)
        if ahead is None:
            return await self._fetch_now(after, end, known)
        log_range = await self._collect_ahead(ahead, end, known)
        self._ahead.popleft()
        return log_range

    def _ask_ahead(self, after: int, last: int) -> None:
        task = asyncio.create_task(self._rpc.batch([self._logs(after, last)]))
        task.add_done_callback(lambda done: done.cancelled() or done.exception())  # an unread failure is no error
        self._ahead.append(_Ahead(after, last, task))

    async def _fetch_now(self, after: int, end: Header, known: int) -> LogRange | None:
        last = int(end.number, 16)
        logs_call = self._logs(after, last, block_hash=end.hash if last == after + 1 else "")
        answer, *others = await self._rpc.batch([logs_call, *self._head_and_mark_calls(end, known)])
        range_logs = self._logs_of(answer, last - after)
        return None if range_logs is None else await self._range(end, range_logs, others)

    async def _collect_ahead(self, ahead: _Ahead, end: Header, known: int) -> LogRange | None:
        """Returns the range that was requested ahead; None if it was too large, or a reorg came in between.

        ``end`` is on the present chain, and the block of the last log must be on it too.
        """
        range_logs = self._logs_of((await ahead.answer)[0], ahead.last - ahead.after)
        if range_logs is None:
            return None
        newest = hex(range_logs[-1].block) if range_logs else end.number
        check, *others = await self._rpc.batch(
            [("eth_getBlockByNumber", [newest, False]), *self._head_and_mark_calls(end, known)]
        )
        header = check.optional(Header)
        if range_logs and (header is None or bytes.fromhex(header.hash[2:]) != range_logs[-1].block_hash):
            return None
        return await self._range(end, range_logs, others)

    async def _range(self, end: Header, range_logs: list[RawLog], others: list[RpcAnswer]) -> LogRange:
        head, *marks = others
        return LogRange(end, await self._with_times(range_logs), head_of(head), _headers(marks))

    async def _with_times(self, range_logs: list[RawLog]) -> list[RawLog]:
        """Adds the blocks' timestamps, which not every endpoint puts into the logs."""
        missing = sorted({log.block for log in range_logs if log.timestamp_s is None})
        if not missing:
            return range_logs
        answers = await self._rpc.batch([("eth_getBlockByNumber", [hex(number), False]) for number in missing])
        times = {number: int(answer.value(Header).timestamp, 16) for number, answer in zip(missing, answers, strict=True)}
        return [msgspec.structs.replace(log, timestamp_s=times.get(log.block, log.timestamp_s)) for log in range_logs]

    def _logs(self, after: int, last: int, *, block_hash: str = "") -> Call:
        where = {"blockHash": block_hash} if block_hash else {"fromBlock": hex(after + 1), "toBlock": hex(last)}
        return "eth_getLogs", [{"address": self._registry, **where}]

    def _head_and_mark_calls(self, end: Header, known: int) -> list[Call]:
        marks = [number for depth in MARK_DEPTHS if (number := int(end.number, 16) - depth) > known]
        return [head_call(self._registry, end.hash), *(("eth_getBlockByNumber", [hex(number), False]) for number in marks)]

    def _logs_of(self, answer: RpcAnswer, blocks: int) -> list[RawLog] | None:
        """Returns the registry's logs in a range of ``blocks`` blocks, or None if it was too large.

        Sets the next range's size.
        """
        try:
            range_logs = _logs_in(answer)
        except RpcRefused as error:
            if blocks == 1 or refusals.is_behind(error.said):
                raise
            self._refused(blocks, error.said)
            logger.info("%s; now %d blocks at a time", error.message, self._blocks)
            return None
        self._rpc.log_blocks_granted = max(self._rpc.log_blocks_granted, blocks)
        if len(range_logs) > LOGS_WANTED or blocks >= self._blocks:
            fitting = blocks * LOGS_WANTED // max(len(range_logs), 1)
            self._blocks = max(1, min(fitting, self._next_larger_size(blocks)))
        return range_logs

    def _refused(self, blocks: int, message: str) -> None:
        granted = refusals.blocks_granted(message, blocks)
        if granted is None and refusals.is_too_much_found(message):
            self._blocks = blocks // 2
            return
        granted_before = self._rpc.log_blocks_granted
        refused = blocks if granted is None else granted + 1
        self._rpc.log_blocks_refused = min(refused, self._rpc.log_blocks_refused or refused)
        self._blocks = granted or (granted_before if 0 < granted_before < blocks else blocks // 2)

    def _next_larger_size(self, blocks: int) -> int:
        """Returns the size to try after ``blocks`` were granted.

        Near a refused size it goes halfway there, while that is worth it.
        """
        wanted = min(blocks * RANGE_GROWTH_MAX, RANGE_MAX_BLOCKS)
        refused = self._rpc.log_blocks_refused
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
    """Returns the headers that the endpoint has. A missing one costs only a fork point, and is no reason to wait."""
    return [mark for answer in answers if (mark := answer.optional(Header))]


@collector_paused()
def _logs_in(answer: RpcAnswer) -> list[RawLog]:
    return [log for log in map(logs.parse, answer.value(list[LogEntry])) if logs.in_chain(log)]
