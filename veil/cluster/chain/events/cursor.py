"""Tracks one follower of the registry: which logs it has yielded, which blocks it remembers, and which logs await proof.

Logs are proven by a ``head()`` that equals the hash chain over them. That head may come later than the logs: there is none for a
block whose state is gone. It may also come earlier: while a block is being mined, some endpoints show its state before they show
the block. So the cursor keeps a head that is ahead of the logs, and that head proves them once they reach it.
"""

import bisect
from collections.abc import Sequence
from itertools import pairwise

from veil.base.types import Address
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.ranges import Ranges
from veil.cluster.chain.events.unproven import Unproven
from veil.cluster.chain.ports import Block, Finality, RegistryHead, Rollback
from veil.model.store.collector import collector_paused

BLOCKS_REMEMBERED = 4096
"""How many blocks are remembered at most, to find a fork point. After a deeper reorg, everything is read again.

An hour of a chain with four blocks a second leaves some 200, beside those with events.
"""

THINNED_EACH = 512
"""The remembered blocks are thinned out whenever their number reaches a multiple of this."""

FORK_SHARE = 1 / 16
"""How much deeper than necessary a follower may go back, as a share of the reorg's depth."""


class SeenBlock:
    """Holds one remembered block; ``head`` is unknown for those that the caller stored."""

    __slots__ = ("hash", "head", "number")

    def __init__(self, number: int, block_hash: bytes, head: RegistryHead | None) -> None:
        self.number = number
        self.hash = block_hash
        self.head = head


class LogCursor:
    """Marks a follower's place. It has yielded all up to block ``tip``; ``unchecked`` has the logs up to block ``fetched``."""

    def __init__(self, rpc: Rpc, registry: Address, tip: int, head: RegistryHead, known: Sequence[Block], kept: Unproven) -> None:
        self.rpc = rpc
        self.registry = registry
        self.has_unconfirmed_blocks = bool(known)
        """True until this endpoint has confirmed the remembered blocks of another endpoint or an earlier run."""
        self.tip = tip
        self.head = head
        self.seen = _thin_out(
            [SeenBlock(b.number, b.hash, head if b.number == tip else b.head) for b in known if b.number <= tip]
        )
        self.ranges = Ranges(rpc, registry)
        self.unchecked: list[RawLog] = []
        self.heads = [head]
        """Holds the head before ``unchecked``, and the head after each of its logs.

        It ends where a log is missing or out of order.
        """
        self.promised: RegistryHead | None = None
        """Holds the newest head() that was ahead of the logs."""
        self.fetched = tip
        self.newest = tip
        """``newest`` is the endpoint's newest block as of the last poll."""
        self._kept = kept
        recalled, self.fetched = kept.recall(tip, head)
        self.add(recalled)
        self.mismatches = 0
        self.lost = 0
        """How often in a row the endpoint had no block where it must have one."""
        self.unproven = 0
        """How often in a row there was no head() to prove what is unchecked."""
        self.levels: dict[Finality, int] = {}
        self.eventful = next((block.number for block in self.seen if block.head == head), tip)
        """No block after this one has yielded an event."""
        self.quiet = True
        """True if the registry may be unchanged since the cursor. False while there are events to catch up with."""
        self.looks = 0

    def ask(self, rpc: Rpc) -> None:
        """Continues with the endpoint ``rpc``."""
        if rpc is not self.rpc:
            self.begin_again()
            self.rpc = rpc
            self.has_unconfirmed_blocks = True
            self.ranges = Ranges(rpc, self.registry)
            self.mismatches = 0
            self.unproven = 0
            self.lost = 0

    @property
    def tip_hash(self) -> bytes | None:
        return self.seen[-1].hash if self.seen and self.seen[-1].number == self.tip else None

    def remember(self, number: int, block_hash: bytes, head: RegistryHead) -> None:
        self.seen.append(SeenBlock(number, block_hash, head))
        if len(self.seen) % THINNED_EACH == 0:
            self.seen = _thin_out(self.seen)

    @collector_paused()
    def add(self, found: Sequence[RawLog]) -> None:
        """Adds logs that follow ``unchecked``."""
        for log in found:
            if self.whole and log.rv == self.heads[-1].rv + 1:
                self.heads.append(logs.fold(self.heads[-1], log))
            self.unchecked.append(log)

    def keep(self) -> None:
        """Stores ``unchecked``, so that it is there after a restart."""
        self._kept.keep(self.tip, self.head, self.unchecked, self.fetched)

    @property
    def whole(self) -> bool:
        """True if ``unchecked`` has no gap."""
        return len(self.heads) > len(self.unchecked)

    def agrees(self, head: RegistryHead | None) -> bool:
        """True if ``unchecked`` leads to ``head`` without a gap."""
        return self.whole and self.heads[-1] == head

    def is_before(self, head: RegistryHead) -> bool:
        """True if ``head`` may be what ``unchecked`` leads to once more of it is read."""
        return self.whole and head.rv > self.heads[-1].rv

    def proven(self) -> int | None:
        """Returns how many of the ``unchecked`` logs the ``promised`` head proves; None if they contradict it."""
        if self.promised is None or self.promised.rv > self.heads[-1].rv:
            return 0
        count = self.promised.rv - self.head.rv
        return count if self.heads[count] == self.promised else None

    def settle(self, tip: int, count: int) -> None:
        """Notes that block ``tip`` and the first ``count`` logs were yielded."""
        self.head = self.heads[count]
        self.tip = tip
        self._kept.forget()
        self.unchecked = self.unchecked[count:]
        self.heads = self.heads[count:]
        if not self.unchecked:
            self.fetched = tip
        self.mismatches = 0
        self.unproven = 0
        self.has_unconfirmed_blocks = False
        if self.promised is not None and self.promised.rv <= self.head.rv:
            self.promised = None

    def begin_again(self) -> None:
        """Drops what was fetched after ``tip``, so that it is requested again."""
        self.ranges.forget()
        self._move(self.tip, self.head)

    def _move(self, tip: int, head: RegistryHead) -> None:
        self._kept.forget()
        self.tip = tip
        self.fetched = tip
        self.head = head
        self.unchecked = []
        self.heads = [head]
        self.promised = None

    def back_to(self, tip: int, head: RegistryHead) -> Rollback:
        self.seen = self.seen[: bisect.bisect_right([block.number for block in self.seen], tip)]
        self._move(tip, head)
        self.ranges.forget()
        self.mismatches = 0
        self.levels = {level: min(number, tip) for level, number in self.levels.items()}
        self.eventful = min(self.eventful, tip)
        return Rollback(tip)


def _thin_out(seen: list[SeenBlock]) -> list[SeenBlock]:
    """Keeps fewer blocks the older they are, but every block with events, so that a rollback undoes no valid event."""
    kept = seen[:1]
    for block, following in pairwise(seen[1:]):
        if block.head != kept[-1].head or following.number - kept[-1].number > (seen[-1].number - block.number) * FORK_SHARE:
            kept.append(block)
    return [*kept, *seen[1:][-1:]][-BLOCKS_REMEMBERED:]
