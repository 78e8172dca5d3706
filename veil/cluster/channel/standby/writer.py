"""The writer orders a namespace's changes during a standstill, and closes the ledger once the chain has all of them.

A change is final once the writer has signed it: nothing takes it back, and the writer records it even if no other machine got it.
So every refusal comes before that signature is stored.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace
from weakref import WeakValueDictionary

from veil.base.types import Generation, NamespaceId, namespace_of
from veil.cluster.chain.ports import ObjectChain
from veil.cluster.chain.standstill import Standstill
from veil.cluster.channel.drafting import ObjectChange, draft, is_recorded, stale
from veil.cluster.channel.generations import FILLED_MAX, is_in_reach
from veil.cluster.channel.remarks import MAY_COUNT
from veil.cluster.channel.standby.endings import check_ending
from veil.cluster.channel.standby.joining import Joining
from veil.cluster.channel.standby.own_homes import OwnHomes
from veil.cluster.channel.standby.positions import ASK_AGAIN_S, Positions
from veil.cluster.channel.standby.signing import UpdateSigning
from veil.cluster.channel.state import ChannelState
from veil.errors import ChainStands, Conflict, DeadlineExceeded, MeshUnavailable, VeilError
from veil.model.store.envelopes import leaves_data_behind
from veil.model.wire.channel import LEDGER_ROWS_MAX, Attested
from veil.model.wire.codec import digest

log = logging.getLogger(__name__)

NOTICED_WITHIN_S = 15.0
"""How much later than this node another one may notice a standstill."""

COPY_TRIES = 3


def waits(reason: str, standstill: Standstill | None) -> ChainStands:
    """Returns the error for a change that was not made, and has to wait for blocks."""
    if standstill is None:
        return ChainStands(f"{reason}, and a standstill of the chain has just ended", hint="it was not sent: repeat it")
    return ChainStands(f"{reason}, and {standstill}", hint=standstill.refusal().hint)


class NamespaceWriter:
    """Writes to the ledgers of which this node is the writer."""

    def __init__(
        self,
        *,
        chain: ObjectChain,
        standstill: Callable[[], Standstill | None],
        state: ChannelState,
        homes: OwnHomes,
        positions: Positions,
        joining: Joining,
        signing: UpdateSigning,
    ) -> None:
        self._chain = chain
        self._standstill = standstill
        self._projection = state.projection
        self._members = state.members
        self._ledgers = state.ledgers
        self._homes = homes
        self._positions = positions
        self._joining = joining
        self._signing = signing
        self._locks = WeakValueDictionary[NamespaceId, asyncio.Lock]()
        self._opened_at: dict[NamespaceId, int] = {}
        """For each ledger that all own homes have shown open, how many events this node had read then."""

    async def write(self, change: ObjectChange, finalizers: int, *, last: int | None = None) -> Generation:
        """Returns the object's new generation once another organisation has a copy.

        With ``last`` the change is a conflict if the object has had a later generation, even one that is deleted.
        Raises DeadlineExceeded if the change is made and has no copy yet. After any other error nothing was changed.
        """
        namespace = namespace_of(change.object_id)
        self._require_writer(namespace)
        await self._require_no_block(change, finalizers)
        await self._await_support(namespace)
        async with self._locks.setdefault(namespace, asyncio.Lock()):
            events = self._members.events
            if self._opened_at.get(namespace) != events or self._homes.opener(namespace) != self._members.own:
                await self._open(namespace, events)
            change = replace(change, used=await self._require_no_block(change, finalizers))
            if last not in (None, self._projection.last_generation(*change.key)):
                raise stale(change, self._projection.last_generation(*change.key))
            block = self._members.block
            drafted = draft(self._ledgers.of(namespace), [change], self._projection, generation=block, block=block, standby=True)
            (outcome,) = drafted.outcomes
            if isinstance(outcome, VeilError):
                raise outcome
            assert drafted.update is not None, "a generation without an update"
            if not is_in_reach(outcome, self._projection.anchored_generation(*change.key)):
                raise self._waits(f"the object has FILLED_MAX={FILLED_MAX} generations that wait for a block")
            check_ending(change, self._projection.object(*change.key), outcome)
            await self._await_copy(await self._signing.sign(drafted.update, events=events, is_open=True))
        return outcome

    def _require_writer(self, namespace: NamespaceId) -> None:
        if self._homes.present(namespace)[:1] != (self._members.own,):
            raise self._waits("another machine is the namespace's writer")

    async def _require_no_block(self, change: ObjectChange, finalizers: int) -> int:
        """Returns the object's last generation in the registry. Raises ChainStands if the change needs a block, and Conflict."""
        state = await self._chain.object_state(*change.key)
        seen = self._projection.object(*change.key)
        anchored = self._projection.anchored_object(*change.key)
        if state.exists != (anchored is not None) or (anchored is not None and state.generation != anchored.generation):
            raise stale(change, state.generation)  # blocks come again, and this node has yet to read them
        if seen is not None and seen.deleting:
            raise Conflict(f"object 0x{change.object_id.hex()} is being deleted", hint="wait until it is gone")
        if not change.envelope and any(leaves_data_behind(row) for row in (seen, anchored) if row is not None):
            raise self._waits("a deletion of data needs a block")
        if finalizers != state.finalizers:
            raise self._waits("a finalizer needs a block")
        rows = self._ledgers.of(namespace_of(change.object_id)).rows
        is_full = len(rows) >= LEDGER_ROWS_MAX and not any(is_recorded(row, self._projection) for row in rows.values())
        if is_full and change.key not in rows:
            raise self._waits(f"the namespace has LEDGER_ROWS_MAX={LEDGER_ROWS_MAX} objects that wait for a block")
        return state.generation

    async def _await_support(self, namespace: NamespaceId) -> None:
        """Waits until another organisation sees the standstill too, so that a write without any is refused, and not unknown."""
        try:
            await self._joining.join(namespace)
        except MeshUnavailable as error:
            raise self._waits(error.message) from error
        now = asyncio.get_running_loop().time
        until_s = now() + NOTICED_WITHIN_S
        while self._members.stands() and now() < until_s:
            head = self._ledgers.of(namespace).head if self._homes.opener(namespace) == self._members.own else None
            if await self._positions.first(self._members.other_organisations(), namespace, lambda at: at.stands, head):
                return
            await asyncio.sleep(ASK_AGAIN_S)
        raise self._waits("no other organisation keeps a copy for this node")

    async def _open(self, namespace: NamespaceId, events: int) -> None:
        """Opens the ledger here and at each other own home, none of which may have read more than ``events``.

        So this node has read every transaction that one of them has vouched for, and they vouch for no further one.
        """
        own = self._members.own
        homes = self._homes.present(namespace)
        self._require_writer(namespace)
        if not self._homes.is_current(namespace):
            raise self._waits("the namespace's home nodes have just changed")
        if (opener := self._homes.opener(namespace)) not in (None, own):
            raise self._waits(f"the namespace's last changes, by {self._homes.names([opener])}, need a block")
        head = self._ledgers.of(namespace).head
        if opener is None or head is None or head.update.block != self._members.block:
            head = await self._signing.open(namespace, events)
        positions = await self._positions.ask_all(homes[1:], namespace, head)
        agreed = {peer for peer, at in positions.items() if at.update == digest(head.update) and at.events <= events}
        if missing := [peer for peer in homes[1:] if peer not in agreed]:
            raise self._waits(f"the writer needs each of the owner's home nodes, and lacks {self._homes.names(missing)}")
        self._opened_at[namespace] = events

    async def _await_copy(self, head: Attested) -> None:
        wanted = digest(head.update)
        for _ in range(COPY_TRIES):
            others = self._members.other_organisations()
            if await self._positions.first(others, head.update.namespace, lambda at: at.update == wanted, head):
                return
            await asyncio.sleep(ASK_AGAIN_S)
        raise DeadlineExceeded("the chain stands, and no other organisation has confirmed a copy of the change", hint=MAY_COUNT)

    async def close(self, namespace: NamespaceId) -> None:
        """Closes this node's open ledger if the chain has all of it."""
        async with self._locks.setdefault(namespace, asyncio.Lock()):
            rows = self._ledgers.of(namespace).rows.values()
            if self._homes.opener(namespace) == self._members.own and all(is_recorded(row, self._projection) for row in rows):
                await self._signing.close(namespace)
                self._opened_at.pop(namespace, None)
                log.info("the chain has all changes of 0x%s from the standstill", namespace.hex())

    def _waits(self, reason: str) -> ChainStands:
        return waits(reason, self._standstill())
