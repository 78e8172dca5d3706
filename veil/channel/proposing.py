"""Proposes this node's own changes. Simultaneous changes in one namespace become one update."""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from veil.chain.transactions.batching import Batcher
from veil.channel.catching_up import CatchingUp
from veil.channel.collecting import Collecting, LedgerBehind, Taken, TooFewReceipts
from veil.channel.drafting import ObjectChange, draft
from veil.channel.ledger import Key
from veil.channel.state import ChannelState
from veil.errors import Refused, VeilError
from veil.types import Generation, NamespaceId, ObjectId, namespace_of
from veil.wire.channel import ROWS_MAX, Attested, Row

log = logging.getLogger(__name__)

TRIES = 6
"""Each lost to another writer, whose update was helped through or read."""

PAUSE_S = 0.05
"""After a lost one, times a random number up to twice as large with each: two writers would meet again."""

Outcomes = tuple[Generation | VeilError, ...]


class Proposing:
    """``spread`` is given every update that came to count here. ``used`` reads the last generation that the registry gave an
    object."""

    def __init__(
        self,
        *,
        state: ChannelState,
        collecting: Collecting,
        catching_up: CatchingUp,
        spread: Callable[[Attested], None],
        used: Callable[[Key], Awaitable[int]],
    ) -> None:
        self._projection = state.projection
        self._members = state.members
        self._ledgers = state.ledgers
        self._signatures = state.signatures
        self._collecting = collecting
        self._catching_up = catching_up
        self._forks = state.forks
        self._spread = spread
        self._used = used
        self._batchers: dict[NamespaceId, Batcher[ObjectChange, Generation]] = {}

    async def close(self) -> None:
        """Whoever waits gets ChainUnavailable: what was proposed may still come to count."""
        for batcher in self._batchers.values():
            await batcher.close()

    async def __call__(self, change: ObjectChange) -> Generation:
        """The object's new generation, once a majority has signed. Raises TooFewReceipts, Conflict, Forbidden, LimitExceeded."""
        namespace = namespace_of(change.object_id)
        if namespace not in self._batchers:
            self._batchers[namespace] = Batcher(self._leave, most=ROWS_MAX, name="propose an update")
        return await self._batchers[namespace](change)

    async def finish(self, proposal: Attested, *, insist: bool = False) -> None:
        """Help an update through, whoever wrote it. Raises as :class:`veil.channel.collecting.Collecting`."""
        self._forks.see(proposal)
        certified, namespace = await self._collecting(proposal, insist=insist), proposal.update.namespace
        if self._is_known(certified):
            return  # somebody else helped it through, and told
        if self._ledgers.of(namespace).digest != certified.update.before:
            for seat in self._members.seats(namespace):
                await self._catching_up.read(seat.peer, namespace)
        if not self._is_known(certified):
            self._ledgers.take(certified)
            self._spread(certified)

    def _is_known(self, certified: Attested) -> bool:
        return certified.update.number <= self._ledgers.of(certified.update.namespace).number

    async def _leave(self, changes: Sequence[ObjectChange]) -> list[Generation | Exception]:
        """Each object once in an update: what is wanted of one twice goes into the next."""
        outcomes: dict[int, Generation | Exception] = {}
        while left := [index for index in range(len(changes)) if index not in outcomes]:
            first = {changes[index].key: index for index in reversed(left)}
            indices = sorted(first.values())
            found = await self._propose([changes[index] for index in indices])
            outcomes |= dict(zip(indices, found, strict=True))
        return [outcomes[index] for index in range(len(changes))]

    async def _propose(self, changes: Sequence[ObjectChange]) -> Outcomes:
        """What became of each. Raises what keeps all of them back."""
        namespace = namespace_of(changes[0].object_id)
        changes = await asyncio.gather(*(self._with_used(change) for change in changes))
        own: dict[tuple[Row, ...], Outcomes] = {}
        """By the rows of updates that were proposed here: others may have helped one through."""
        insist = False
        for attempt in range(TRIES):
            if attempt:
                await asyncio.sleep(PAUSE_S * random.uniform(0, 2**attempt))  # noqa: S311 - jitter
            for rows, outcomes in own.items():
                if self._ledgers.of(namespace).has(rows):
                    return outcomes
            if self._members.is_standby and any(self._may_have_counted(rows) for rows in own):
                raise TooFewReceipts("other writers have changed the same objects meanwhile")
            drafted = draft(
                self._ledgers.of(namespace),
                changes,
                self._projection,
                generation=self._members.series(namespace),
                standby=self._members.is_standby,
                block=self._members.block,
            )
            if drafted.update is None:
                return drafted.outcomes
            own[drafted.update.rows] = drafted.outcomes
            proposal = Attested(update=drafted.update, signature=await self._signatures.write(drafted.update))
            try:
                await self.finish(proposal, insist=insist)
                return drafted.outcomes
            except Taken as error:
                insist = not await self._helps(error.instead)
            except LedgerBehind as error:
                await self._catching_up.read(error.peer, namespace)
        raise TooFewReceipts("other writers use the same namespace all the time")

    def _may_have_counted(self, proposed: tuple[Row, ...]) -> bool:
        """True if another node may have helped these rows through before later updates replaced some."""
        rows = self._ledgers.of(namespace_of(proposed[0].object_id)).rows
        pairs = [(own, rows.get((own.kind, ObjectId(own.object_id)))) for own in proposed]
        return all(now is not None and (now == own or now.generation > own.generation) for own, now in pairs)

    async def _helps(self, other: Attested) -> bool:
        """Whether another writer's update came to count."""
        try:
            await self.finish(other)
        except (Refused, TooFewReceipts) as error:
            log.info("update %d, which some home nodes hold, cannot be completed: %s", other.update.number, error.message)
            return False
        return True

    async def _with_used(self, change: ObjectChange) -> ObjectChange:
        """An object that is to be made goes on from where one of its name ended."""
        return change if change.expected else replace(change, used=await self._used(change.key))
