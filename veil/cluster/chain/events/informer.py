"""Yields every block's events once, in order and checked, and rolls back after a reorg.

Four rules make this correct. (1) Nothing is yielded until the hash chain over the logs equals a ``head()`` that the endpoint
returned, so a missing, repeated or changed log cannot pass. (2) Reorgs are found by comparing hashes of remembered blocks, never
by ``removed`` logs, which many endpoints do not send. (3) The informer waits out an endpoint's errors, or uses another endpoint.
A lasting contradiction makes it switch, and is an error (HeadMismatch) if there is no other. (4) What one endpoint said counts
for another only once that one has confirmed it. After a switch, a rollback goes to a remembered block whose hash and head() both
agree.

The newest block and a cold sync take the same path: ranges of logs (:mod:`veil.cluster.chain.events.ranges`). If an endpoint has
no state of a block, or shows a state that is ahead of it, the check waits for a later head
(:mod:`veil.cluster.chain.events.cursor`).

While nothing happens in the registry, a new block costs two calls: the block, and a ``head()`` that is still the same; then there
are no logs. ``safe`` and ``finalized`` are asked for only while an event waits for them.
"""

import asyncio
import logging
import random
from collections.abc import AsyncIterator, Sequence
from itertools import groupby
from pathlib import Path

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Address
from veil.cluster.chain.endpoints import finality
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Header, RpcAnswer
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.cursor import LogCursor, SeenBlock
from veil.cluster.chain.events.first_block import check_first_block
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.new_heads import hear_new_heads
from veil.cluster.chain.events.pace import PollPace
from veil.cluster.chain.events.ranges import head_call, head_of
from veil.cluster.chain.events.unproven import Unproven
from veil.cluster.chain.ports import EMPTY_HEAD, Block, BlockEvents, ChainEvent, Finality, Finalized, RegistryHead, Rollback
from veil.errors import ChainUnavailable, HeadMismatch
from veil.model.store.collector import collector_paused

logger = logging.getLogger(__name__)

AWAY_FIRST_S = 0.05
AWAY_MAX_S = 2.0
"""How long the pause between polls of an unreachable endpoint gets at most."""

AWAY_ATTEMPTS = 2
"""How often in a row an endpoint may fail to answer before another is used. That can happen in the middle of a reorg."""

MISMATCH_ATTEMPTS = 5
"""How often in a row logs and ``head()`` may disagree: an endpoint behind a balancer can lag. The pauses between double."""

MISMATCH_FIRST_S = 0.1
"""How long the first pause after a mismatch is."""

LOST_LOOKS = 4
"""How often in a row an endpoint may lack a block below its newest before that block counts as lost.

Several servers behind one name can lag.
"""

HURRIES = 20
"""How often the informer quickly polls again for a head() that proves the newest logs. None exists while a block is mined."""

HURRY_S = 0.005
"""How long the pause between the polls of HURRIES is."""

LEVEL_LOOKS = 3
"""After this many polls in a row without a block of a level, the chain counts as lacking that level.

One poll is not enough, because a chain's node that has just started has no such block.
"""

LEVEL_REST = 64
"""A level that the chain does not have is asked for once in this many polls."""

SLOW_LEVEL_REST = 4
"""On a slow chain, a level that an event waits for is asked for once in this many polls: it takes dozens of blocks there."""

MEASURED_BLOCKS = 16
"""Over how many blocks the informer measures at the start how often blocks come."""

Item = BlockEvents | Rollback | Finalized


class Informer:
    """Follows one registry through one endpoint at a time. ``deploy_block`` is where its first event can be."""

    def __init__(
        self,
        endpoints: Endpoints,
        registry: Address,
        *,
        deploy_block: int = 0,
        pace: PollPace | None = None,
        levels: Sequence[Finality] = (Finality.SAFE, Finality.FINALIZED),
        unproven: Path | None = None,
    ) -> None:
        self._endpoints = endpoints
        self._registry = registry
        self._deploy_block = deploy_block
        self._start = max(deploy_block - 1, 0)
        self._pace = pace or PollPace()
        self._levels = [level for level in levels if level is not Finality.LATEST]
        self._unproven = unproven
        self._level_misses: dict[Finality, int] = dict.fromkeys(self._levels, 0)
        """Counts, for each level, the polls in a row in which the chain had no block of it."""

    @property
    def missing_levels(self) -> list[Finality]:
        """Returns the levels that the chain does not seem to have: placements that wait for them wait for ever."""
        return [level for level, looks in self._level_misses.items() if looks >= LEVEL_LOOKS]

    async def follow(self, *, from_block: int, from_head: RegistryHead, known: Sequence[Block] = ()) -> AsyncIterator[Item]:
        """Implements :meth:`veil.cluster.chain.ports.Chain.follow`.

        A cursor that cannot be proven canonical is rolled back to the start. Raises ConfigInvalid if the registry has events
        before ``deploy_block``.
        """
        kept = Unproven(self._unproven, self._registry)
        cursor = LogCursor(self._endpoints.current(), self._registry, max(from_block, self._start), from_head, known, kept)
        failures = 0
        listeners: list[asyncio.Task[None]] = []
        try:
            while True:
                cursor.ask(self._endpoints.trusted())
                try:
                    items = await self._step(cursor)
                    failures = 0
                except HeadMismatch as error:
                    if not self._endpoints.leave(cursor.rpc, f"contradicts itself ({error.message})", lied=True):
                        raise
                    continue
                except ChainUnavailable as error:
                    if failures >= AWAY_ATTEMPTS and self._endpoints.leave(cursor.rpc, f"cannot be read ({error.message})"):
                        failures = 0
                        continue
                    if failures == 0:
                        logger.warning("waiting for the chain: %s", error.message)
                    failures = min(failures + 1, 8)
                    await asyncio.sleep(random.uniform(0.5, 1) * min(AWAY_FIRST_S * 2**failures, AWAY_MAX_S))  # noqa: S311
                    continue
                if any(isinstance(item, BlockEvents) and item.events for item in items):
                    self._pace.expect("the registry changes")  # one write is usually followed by more
                for item in items:
                    yield item
                if cursor.fetched >= cursor.newest:
                    listeners = listeners or self._hear_new_heads()
                    await (asyncio.sleep(HURRY_S) if 0 < cursor.unproven <= HURRIES else self._pace.pause())
        finally:
            cursor.ranges.forget()
            await cancel_and_wait(*listeners)

    def _hear_new_heads(self) -> list[asyncio.Task[None]]:
        """Subscribes to new blocks if there is only one endpoint.

        With several, the one that announces may not be the one in use.
        """
        urls = self._endpoints.urls
        if len(urls) > 1 or not self._pace.wants_announcements:
            return []
        return [asyncio.create_task(hear_new_heads(urls[0], self._pace), name="hear of new blocks")]

    async def _step(self, cursor: LogCursor) -> list[Item]:
        """Polls the chain once, and returns a rollback, the next blocks, or nothing."""
        wanted = self._wanted_levels(cursor)
        latest_answer, *level_answers = await cursor.rpc.batch([finality.ask(level) for level in (Finality.LATEST, *wanted)])
        latest = latest_answer.value(Header)
        cursor.newest = int(latest.number, 16)
        if cursor.newest < self._deploy_block and await self._head_at(cursor, latest.hash) not in (None, EMPTY_HEAD):
            await self._check_first_block()
        if not self._pace.knows_the_chain and cursor.newest > MEASURED_BLOCKS:
            older = await cursor.rpc.find(Header, "eth_getBlockByNumber", hex(cursor.newest - MEASURED_BLOCKS), False)
            if older is not None:
                self._pace.saw(int(older.number, 16), int(older.timestamp, 16))
        self._pace.saw(cursor.newest, int(latest.timestamp, 16))
        if not await self._canonical(cursor, await self._hash_at_tip(cursor, latest), cursor.newest):
            return [await self._roll_back(cursor)]
        items: list[Item] = []
        if cursor.newest > cursor.tip:
            items += await self._advance(cursor, latest)
        return items + self._finality_updates(cursor, wanted, level_answers)

    async def _check_first_block(self) -> None:
        await check_first_block(self._endpoints.urls, self._registry, self._deploy_block)

    async def _hash_at_tip(self, cursor: LogCursor, latest: Header) -> str | None:
        """Returns the hash of the block that is now where the cursor stands; None where the endpoint has none."""
        if cursor.newest == cursor.tip:
            return latest.hash
        if cursor.newest == cursor.tip + 1:
            return latest.parent_hash
        header = await cursor.rpc.find(Header, "eth_getBlockByNumber", hex(cursor.tip), False)
        return header.hash if header else None

    async def _canonical(self, cursor: LogCursor, at_tip: str | None, latest: int) -> bool:
        """False if the endpoint shows that the cursor's block is off the chain. ``at_tip`` is its hash at that height."""
        if cursor.tip <= self._start and not cursor.seen:
            return True
        if at_tip is None:
            # The endpoint is behind this cursor: it lags, or it came back without its newest blocks. It is waited for
            # unless what it has contradicts what is remembered.
            older = [block for block in cursor.seen if block.number <= latest]
            if not older:
                return True
            header = await cursor.rpc.find(Header, "eth_getBlockByNumber", hex(older[-1].number), False)
            if header is not None:
                return _from_hex(header.hash) == older[-1].hash
            cursor.lost += 1
            if cursor.lost < LOST_LOOKS:
                raise ChainUnavailable(
                    f"{cursor.rpc.name} has no block {older[-1].number}, its newest is {latest}", hint="does the endpoint lag?"
                )
            return False
        cursor.lost = 0
        if cursor.tip_hash is not None and not cursor.has_unconfirmed_blocks:
            return _from_hex(at_tip) == cursor.tip_hash
        if cursor.tip_hash not in (None, _from_hex(at_tip)):
            return False
        head = await self._head_at(cursor, at_tip, expected=cursor.head)
        if head is None and cursor.tip_hash is not None:
            return True  # no state of that block: the next block's head() will decide
        if head != cursor.head:
            return False
        if cursor.tip_hash is None:
            cursor.remember(cursor.tip, _from_hex(at_tip), cursor.head)
        cursor.has_unconfirmed_blocks = False
        return True

    async def _roll_back(self, cursor: LogCursor, *, strict: bool = False) -> Rollback:
        """Goes back to the newest remembered block that is still canonical, or to the start.

        See :meth:`_confirmed_head` for ``strict``.
        """
        has_any = False
        older = [block for block in cursor.seen if block.number < cursor.tip or cursor.tip_hash is not None]
        for first in range(len(older), 0, -32):
            chunk = older[max(0, first - 32) : first]
            answers = await cursor.rpc.batch([("eth_getBlockByNumber", [hex(block.number), False]) for block in chunk])
            for block, answer in zip(reversed(chunk), reversed(answers), strict=True):
                header = answer.optional(Header)
                has_any = has_any or header is not None
                if header is None or _from_hex(header.hash) != block.hash:
                    continue
                head = await self._confirmed_head(cursor, block, strict=strict)
                if head is not None:
                    block.head = head
                    logger.info("back from block %d to %d", cursor.tip, block.number)
                    return cursor.back_to(block.number, head)
        if older and not has_any:
            raise ChainUnavailable(f"{cursor.rpc.name} has none of the remembered blocks", hint="use another RPC endpoint")
        logger.warning("no remembered block is canonical: reading the chain again from block %d", self._start)
        cursor.has_unconfirmed_blocks = False
        return cursor.back_to(self._start, EMPTY_HEAD)

    async def _confirmed_head(self, cursor: LogCursor, block: SeenBlock, *, strict: bool) -> RegistryHead | None:
        """Returns the head after a remembered block that is canonical; None when this endpoint contradicts what is remembered.

        With ``strict``, it also returns None if the endpoint cannot tell, because it has no state of that block.
        """
        if block.head is not None and not cursor.has_unconfirmed_blocks:
            return block.head
        head = await self._head_at(cursor, "0x" + block.hash.hex(), expected=block.head)
        if head is None and not strict:
            return block.head
        if block.head not in (None, head):
            return None
        cursor.has_unconfirmed_blocks = False
        return head

    async def _advance(self, cursor: LogCursor, latest: Header) -> list[Item]:
        """Fetches the next range, checks it against head(), and returns its blocks."""
        target = latest
        marks = list[Header]()
        quiet_marks = await self._marks_if_unchanged(cursor, latest)
        if quiet_marks is not None:
            return self._accept(cursor, [*quiet_marks, latest], 0)
        if cursor.newest > cursor.fetched:
            log_range = await cursor.ranges.read(cursor.fetched, latest, known=cursor.tip)
            if log_range is None:
                return []
            target = log_range.end
            head = log_range.head
            marks = log_range.marks
            cursor.add(log_range.logs)
            cursor.fetched = int(target.number, 16)
        else:
            head = await self._head_at(cursor, latest.hash)
        if cursor.agrees(head):
            return self._accept(cursor, [*marks, target], len(cursor.unchecked))
        if head is None or (cursor.is_before(head) and cursor.unproven < HURRIES):
            return await self._defer_proof(cursor, target, head)
        return await self._handle_mismatch(cursor, target, head)

    async def _marks_if_unchanged(self, cursor: LogCursor, latest: Header) -> list[Header] | None:
        """Returns the blocks to remember before ``latest`` if the registry has not changed; None if logs are needed.

        This is tried once for a stretch of blocks, and not while a write is expected.
        """
        if cursor.unchecked or not cursor.quiet or self._pace.expecting:
            return None
        marks = await cursor.ranges.quiet(cursor.head, latest, known=cursor.tip)
        cursor.quiet = marks is not None
        return marks

    async def _defer_proof(self, cursor: LogCursor, target: Header, head: RegistryHead | None) -> list[Item]:
        """Lets the logs wait for a later head(), because there is none for the block that they end with.

        A chain that keeps no old states has no head() of a block once it has mined the next. While it mines, it returns the new
        block's head instead. Such a head proves the logs up to it once they are read, so a reader advances even if the chain
        never rests.
        """
        proven = cursor.proven()
        if proven is None or (proven and _splits_a_block(cursor.unchecked, proven)):
            return await self._handle_mismatch(cursor, target, cursor.promised)
        items = self._accept(cursor, [], proven) if proven else []
        cursor.promised = head or cursor.promised
        if cursor.fetched < cursor.newest:
            cursor.keep()
        else:
            cursor.unproven += 1
            if cursor.unproven == HURRIES:
                logger.warning("the endpoint gives no head() at its newest block %d: waiting", cursor.newest)
        return items

    async def _handle_mismatch(self, cursor: LogCursor, target: Header, head: RegistryHead | None) -> list[Item]:
        """Handles logs that do not match ``head``: the range is read again.

        If the block is still there and the mismatch repeats, this rolls back to where this endpoint agrees with the earlier one,
        or raises HeadMismatch.
        """
        event_count = len(cursor.unchecked)
        cursor.begin_again()
        header = await cursor.rpc.find(Header, "eth_getBlockByNumber", target.number, False)
        if header is None or header.hash != target.hash:
            await asyncio.sleep(HURRY_S)
            return []
        cursor.mismatches += 1
        if cursor.mismatches == 1 and cursor.head == EMPTY_HEAD:
            await self._check_first_block()
        if cursor.has_unconfirmed_blocks and cursor.mismatches > 1:
            return [await self._roll_back(cursor, strict=True)]
        if cursor.mismatches >= MISMATCH_ATTEMPTS:
            raise HeadMismatch(
                f"up to block {int(target.number, 16)} the endpoint shows {event_count} events after rv {cursor.head.rv}, "
                f"its head() says rv {head.rv if head else 'nothing'}, and the hash chain over them differs",
                hint="events are missing or changed: use another RPC endpoint"
                if cursor.head.rv
                else "use another RPC endpoint; if each shows this, VEIL_CONTRACT_BLOCK is after the registry's first block",
            )
        await asyncio.sleep(MISMATCH_FIRST_S * 2 ** (cursor.mismatches - 1))
        return []

    def _accept(self, cursor: LogCursor, marks: list[Header], count: int) -> list[Item]:
        """Turns the first ``count`` logs, which are proven, into items, and moves the cursor.

        ``marks`` are blocks to yield even without events, with the range's end last. It is empty if the logs end before the range
        does.
        """
        proven = cursor.unchecked[:count]
        blocks = _blocks(marks, proven, cursor.heads)
        for accepted in blocks:
            cursor.remember(accepted.block.number, accepted.block.hash, accepted.head)
        cursor.settle(blocks[-1].block.number, count)
        if count:
            cursor.eventful = cursor.tip
        cursor.quiet = cursor.tip == cursor.newest
        return [*blocks, Finalized(Finality.LATEST, cursor.tip)]

    def _wanted_levels(self, cursor: LogCursor) -> list[Finality]:
        """Returns the levels that the newest event has not reached. A level that the chain does not have is seldom asked for."""
        cursor.looks += 1
        in_doubt = any(0 < looks < LEVEL_LOOKS for looks in self._level_misses.values())
        if self._pace.is_slow and cursor.looks % SLOW_LEVEL_REST != 1 and not in_doubt:
            return []
        waiting = [level for level in self._levels if cursor.levels.get(level, -1) < cursor.eventful]
        return [level for level in waiting if self._level_misses[level] < LEVEL_LOOKS or cursor.looks % LEVEL_REST == 0]

    def _finality_updates(self, cursor: LogCursor, asked: Sequence[Finality], answers: Sequence[RpcAnswer]) -> list[Item]:
        items: list[Item] = []
        for level, answer in zip(asked, answers, strict=True):
            reached = finality.block_of(answer, cursor.newest)
            if reached != 0:
                self._level_misses[level] = 0 if reached else self._level_misses[level] + 1
            if self._level_misses[level] == LEVEL_LOOKS:
                logger.warning("the chain has no %s block: everything that waits for such a block will wait forever", level)
            number = min(reached or 0, cursor.tip)
            if number > cursor.levels.get(level, 0):
                cursor.levels[level] = number
                items.append(Finalized(level, number))
        return items

    async def _head_at(self, cursor: LogCursor, block_hash: str, *, expected: RegistryHead | None = None) -> RegistryHead | None:
        """Returns head() after a block, None when the endpoint has no state of it.

        One that is ahead of what is ``expected`` is asked for twice: while a block is being mined it can be that block's.
        """
        head = head_of((await cursor.rpc.batch([head_call(self._registry, block_hash)]))[0])
        if expected is None or head is None or head.rv <= expected.rv:
            return head
        await asyncio.sleep(MISMATCH_FIRST_S)
        return await self._head_at(cursor, block_hash)


@collector_paused()
def _blocks(marks: Sequence[Header], pending: Sequence[RawLog], heads: Sequence[RegistryHead]) -> list[BlockEvents]:
    """Returns the blocks of ``marks`` and those of ``pending``, in order, each with its events and the head after them."""
    by_number: dict[int, tuple[Block, tuple[ChainEvent, ...]]] = {}
    for mark in marks:
        number = int(mark.number, 16)
        by_number[number] = (Block(number, _from_hex(mark.hash), int(mark.timestamp, 16)), ())
    for (number, block_hash, timestamp_s), group in groupby(
        pending, key=lambda log: (log.block, log.block_hash, log.timestamp_s)
    ):
        by_number[number] = (Block(number, block_hash, timestamp_s or 0), tuple(map(logs.decode, group)))
    blocks: list[BlockEvents] = []
    events_so_far = 0
    for _, (block, events) in sorted(by_number.items()):
        events_so_far += len(events)
        blocks.append(BlockEvents(block, events, heads[events_so_far]))
    return blocks


def _splits_a_block(raw_logs: Sequence[RawLog], count: int) -> bool:
    """True if the first ``count`` logs end in the middle of a block. No head() can lie there."""
    return count < len(raw_logs) and raw_logs[count].block == raw_logs[count - 1].block


def _from_hex(text: str) -> bytes:
    return bytes.fromhex(text[2:])
