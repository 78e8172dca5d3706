"""Proposes this node's own changes. Simultaneous changes in one namespace become one update."""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from veil.base.types import Generation, NamespaceId, namespace_of
from veil.cluster.chain.transactions.batching import Batcher
from veil.cluster.channel.catching_up import CatchingUp
from veil.cluster.channel.checking import Checking
from veil.cluster.channel.collecting import Collecting, LedgerBehind, Taken, TooFewReceipts
from veil.cluster.channel.drafting import ObjectChange, draft
from veil.cluster.channel.ledger import Key
from veil.cluster.channel.state import ChannelState
from veil.errors import Refused, Unavailable, Untrusted, VeilError
from veil.model.wire.channel import ROWS_MAX, Attested, Row

log = logging.getLogger(__name__)

TRIES = 6
"""How often a writer tries. After it loses to another writer, it completes or reads that writer's update."""

PAUSE_S = 0.05
"""The pause after a lost attempt is this times a random number whose range doubles each time, so that writers drift apart."""

Outcomes = tuple[Generation | VeilError, ...]


class Proposing:
    """Proposes updates, and completes those of other writers.

    ``spread`` gets every update that this node has got certified. ``used`` reads the last generation that the registry gave an
    object.
    """

    def __init__(
        self,
        *,
        state: ChannelState,
        checking: Checking,
        collecting: Collecting,
        catching_up: CatchingUp,
        spread: Callable[[Attested], None],
        used: Callable[[Key], Awaitable[int]],
    ) -> None:
        self._projection = state.projection
        self._members = state.members
        self._ledgers = state.ledgers
        self._signatures = state.signatures
        self._checking = checking
        self._collecting = collecting
        self._catching_up = catching_up
        self._forks = state.forks
        self._spread = spread
        self._used = used
        self._batchers: dict[NamespaceId, Batcher[ObjectChange, Generation]] = {}

    async def close(self) -> None:
        """Stops proposing. Waiting callers get ChainUnavailable, and what they proposed may still be certified."""
        for batcher in self._batchers.values():
            await batcher.close()

    async def __call__(self, change: ObjectChange) -> Generation:
        """Returns the object's new generation once a majority has signed.

        Raises TooFewReceipts, Conflict, Forbidden, LimitExceeded.
        """
        namespace = namespace_of(change.object_id)
        if namespace not in self._batchers:
            self._batchers[namespace] = Batcher(self._leave, most=ROWS_MAX, name="propose an update")
        return await self._batchers[namespace](change)

    async def finish(self, proposal: Attested) -> None:
        """Completes another writer's update, which a home node may have made up. Raises what its check and its receipts do."""
        self._forks.see(proposal)
        await self._checking.check_origin(proposal, proposal.update.rows)
        await self._certify(proposal)

    async def _certify(self, proposal: Attested, *, insist: bool = False) -> None:
        """Gets an update certified, and spreads it. Raises as :class:`veil.cluster.channel.collecting.Collecting` does."""
        certified = await self._collecting(proposal, insist=insist)
        namespace = proposal.update.namespace
        if self._is_known(certified):
            return  # another node has completed it, and spread it
        if self._ledgers.of(namespace).digest != certified.update.before:
            for seat in self._members.seats(namespace):
                await self._catching_up.read(seat.peer, namespace)
        if not self._is_known(certified):
            self._ledgers.take(certified)
            self._spread(certified)

    def _is_known(self, certified: Attested) -> bool:
        return certified.update.number <= self._ledgers.of(certified.update.namespace).number

    async def _leave(self, changes: Sequence[ObjectChange]) -> list[Generation | Exception]:
        """Proposes a batch of changes. An update has each object once, so a second change to it goes into the next update."""
        outcomes: dict[int, Generation | Exception] = {}
        while remaining := [index for index in range(len(changes)) if index not in outcomes]:
            first = {changes[index].key: index for index in reversed(remaining)}
            indices = sorted(first.values())
            batch_outcomes = await self._propose([changes[index] for index in indices])
            outcomes |= dict(zip(indices, batch_outcomes, strict=True))
        return [outcomes[index] for index in range(len(changes))]

    async def _propose(self, changes: Sequence[ObjectChange]) -> Outcomes:
        """Returns the outcome of each change. Raises an error that prevents all of them."""
        namespace = namespace_of(changes[0].object_id)
        changes = await asyncio.gather(*(self._with_used(change) for change in changes))
        own: dict[tuple[Row, ...], Outcomes] = {}
        """Holds the outcomes by the rows of each update that was proposed here: others may have completed one."""
        insist = False
        for attempt in range(TRIES):
            if attempt:
                await asyncio.sleep(PAUSE_S * random.uniform(0, 2**attempt))  # noqa: S311 - jitter
            for rows, outcomes in own.items():
                if self._ledgers.of(namespace).has(rows):
                    return outcomes
            drafted = draft(
                self._ledgers.of(namespace),
                changes,
                self._projection,
                generation=self._members.generation(namespace),
                block=self._members.block,
            )
            if drafted.update is None:
                return drafted.outcomes
            if not self._checking.are_in_reach(drafted.update.rows):
                raise TooFewReceipts("members would refuse an object that is so far ahead of the chain")
            own[drafted.update.rows] = drafted.outcomes
            proposal = Attested(update=drafted.update, signature=await self._signatures.write(drafted.update))
            try:
                await self._certify(proposal, insist=insist)
                return drafted.outcomes
            except Taken as error:
                insist = not await self._try_to_finish(error.instead)
            except LedgerBehind as error:
                await self._catching_up.read(error.peer, namespace)
        raise TooFewReceipts("other writers use the same namespace all the time")

    async def _try_to_finish(self, other: Attested) -> bool:
        """Completes another writer's update. True if it is then certified."""
        try:
            await self.finish(other)
        except (Refused, Unavailable, Untrusted) as error:
            log.info("update %d, which some home nodes hold, cannot be completed: %s", other.update.number, error.message)
            return False
        return True

    async def _with_used(self, change: ObjectChange) -> ObjectChange:
        """Adds the registry's last generation to a change that creates an object, so that it continues from a deleted one."""
        return change if change.expected else replace(change, used=await self._used(change.key))
