"""Writes objects in a cluster whose channel is on standby: by transactions, and through the channel while the chain stands.

A standby channel differs from one that is always on in four ways.

- A majority of the organisations signs, in place of home nodes, and each only while it sees the chain stand. So neither a liar
  nor a machine that is cut off certifies anything, and a namespace needs no particular machine.
- Only a namespace's owners write. Another organisation could keep its update back until its right is revoked, and its new
  objects would count as the owner's.
- Each standstill has its own series of numbers, so no honest node completes a half-signed update after it. A signer that
  kept its receipt back could, so the object's next transaction takes a higher generation.
- The chain gets every object under the generation that it has, and every deletion (:meth:`Settling.record`).
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace

from veil.base.types import Generation, ObjectId, namespace_of
from veil.cluster.chain.ports import ObjectChain
from veil.cluster.chain.standstill import Standstill
from veil.cluster.channel.authority import Authority
from veil.cluster.channel.catching_up import RETURN_MAX_S, CatchingUp
from veil.cluster.channel.collecting import TooFewReceipts
from veil.cluster.channel.drafting import ObjectChange, is_recorded, stale
from veil.cluster.channel.generations import on_standby
from veil.cluster.channel.proposing import Proposing
from veil.cluster.channel.quorum import StandbyQuorum
from veil.cluster.channel.settling import Settling
from veil.cluster.channel.spreading import Spreading
from veil.cluster.channel.state import ChannelState
from veil.errors import ChainStands, ChainUnavailable, Conflict, DeadlineExceeded, Forbidden, VeilError
from veil.model.store.envelopes import envelope_of, leaves_data_behind
from veil.model.store.rows import ObjectRow
from veil.model.wire.channel import LEDGER_ROWS_MAX, Row
from veil.model.wire.objects import KINDS

NAMESPACE = KINDS["Namespace"]


class Standby:
    """Implements :class:`veil.cluster.chain.ports.Objects`.

    Raises ChainStands for a write that has to wait, and DeadlineExceeded for one that may still take effect.
    """

    def __init__(
        self,
        *,
        chain: ObjectChain,
        standstill: Callable[[], Standstill | None],
        state: ChannelState,
        quorum: StandbyQuorum,
        proposing: Proposing,
        spreading: Spreading,
        settling: Settling,
        catching_up: CatchingUp,
    ) -> None:
        self._chain = chain
        self._standstill = standstill
        self._projection = state.projection
        self._ledgers = state.ledgers
        self._members = state.members
        self._account = state.signatures.account
        self._quorum = quorum
        self._propose = proposing
        self._spreading = spreading
        self._settling = settling
        self._catching_up = catching_up

    def next_generation(self, row: ObjectRow) -> int:
        """Returns the generation that a change of ``row`` gets now."""
        key = row.kind, row.object_id
        if self._standstill() is None:
            return max(row.generation, self._ledgers.half_signed(key)) + 1
        return on_standby(self._projection.last_generation(*key), self._projection.anchored_generation(*key))

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        if kind == NAMESPACE:
            return await self._chain.apply_object(kind, object_id, expected, envelope, finalizers=finalizers)
        return await self._write(ObjectChange(kind, object_id, expected, envelope), finalizers)

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        if kind != NAMESPACE:
            await self._write(ObjectChange(kind, object_id, expected, b""), 0)
            return
        if self._standstill() is None:
            await self._until_current(kind, object_id)
        rows = self._ledgers.of(namespace_of(object_id)).rows.values()
        for row in rows:  # the registry refuses a namespace only for the objects that it knows
            await self._settling.record(row)
        await self._chain.delete_object(kind, object_id, expected)

    async def _write(self, change: ObjectChange, finalizers: int) -> Generation:
        """Writes by a transaction or through the channel. If a standstill begins or ends meanwhile, it tries the other way."""
        way = self._way()
        try:
            return await way(change, finalizers)
        except (ChainStands, DeadlineExceeded) as error:
            if self._way() == way:
                raise
            interruption = error
        try:
            return await self._way()(change, finalizers)
        except VeilError as error:
            if isinstance(interruption, DeadlineExceeded):  # the first try may still count
                raise interruption from error
            raise

    def _way(self) -> Callable[[ObjectChange, int], Awaitable[Generation]]:
        return self._by_transaction if self._standstill() is None else self._by_channel

    async def _by_transaction(self, change: ObjectChange, finalizers: int) -> Generation:
        await self._until_current(*change.key)
        before = self._ledger_row(change)
        if before is not None:
            await self._settling.record(before)
        self._check_ending(change)
        generation = change.expected
        if (half_signed := self._ledgers.half_signed(change.key)) > self._projection.anchored_generation(*change.key):
            generation = await self._settling.overtake(half_signed, change, finalizers)
        elif change.envelope:
            generation = await self._chain.apply_object(*change.key, change.expected, change.envelope, finalizers=finalizers)
        if not change.envelope:
            await self._chain.delete_object(*change.key, generation)
        after = self._ledger_row(change)
        if after is not None and after != before and after.generation > generation:
            raise stale(change, after.generation)  # the last write of a standstill has arrived meanwhile, and counts
        return generation

    async def _by_channel(self, change: ObjectChange, finalizers: int) -> Generation:
        standstill = self._standstill()
        assert standstill is not None, "the channel was chosen while blocks come"
        if obstacle := await self._obstacle(change, finalizers):
            raise ChainStands(f"{obstacle}, and {standstill}", hint=standstill.refusal().hint)
        self._check_ending(change)
        try:
            generation = await self._propose(change)
            await self._spreading.deliver(namespace_of(change.object_id))
        except (TooFewReceipts, Forbidden) as error:  # a signer that refuses may yet sign
            raise DeadlineExceeded(
                f"{standstill}, and too few organisations have confirmed the change",
                hint="it may still take effect: check the object before you repeat it",
            ) from error
        return generation

    async def _obstacle(self, change: ObjectChange, finalizers: int) -> str:
        """Returns why the change has to wait for blocks; empty if it does not. Raises Conflict, Forbidden."""
        rights = Authority(self._projection, self._members.block)
        namespace = namespace_of(change.object_id)
        if not rights.may_write(namespace, self._account, [change.kind]):
            raise Forbidden(f"{self._account} may not write in the namespace 0x{namespace.hex()}", hint="ask its owner")
        if not rights.is_of_owner(namespace, self._account):
            return "a change in another organisation's namespace needs a block"
        seen = self._projection.object(*change.key)
        anchored = self._projection.anchored_object(*change.key)
        if seen is not None and seen.deleting:
            raise Conflict(f"object 0x{change.object_id.hex()} is being deleted", hint="wait until it is gone")
        if not change.envelope and any(leaves_data_behind(row) for row in (seen, anchored) if row is not None):
            return "a deletion of data needs a block"
        rows = self._ledgers.of(namespace_of(change.object_id)).rows
        is_full = len(rows) >= LEDGER_ROWS_MAX and not any(is_recorded(row, self._projection) for row in rows.values())
        if is_full and change.key not in rows:
            return f"the namespace has LEDGER_ROWS_MAX={LEDGER_ROWS_MAX} objects that wait for a block"
        if not await self._quorum.is_reached():
            return "no majority of the organisations signs for this node"
        state = await self._chain.object_state(*change.key)
        if state.exists != (anchored is not None) or (anchored is not None and state.generation != anchored.generation):
            raise stale(change, state.generation)  # blocks come again, and this node has yet to read them
        return "a finalizer needs a block" if finalizers != state.finalizers else ""

    async def _until_current(self, kind: int, object_id: ObjectId) -> None:
        """Waits until the node knows what was written in its absence. Raises ChainUnavailable."""
        if self._catching_up.has_ledgers.is_set():
            await self._catching_up.before_transaction()
            return
        await self._chain.object_state(kind, object_id)  # a node without its chain fails here, and does not wait
        try:
            async with asyncio.timeout(1.5 * RETURN_MAX_S):
                await self._catching_up.has_ledgers.wait()
        except TimeoutError as error:
            raise ChainUnavailable("this node has not read the chain since its start", hint="`veil doctor` says why") from error

    def _ledger_row(self, change: ObjectChange) -> Row | None:
        return self._ledgers.of(namespace_of(change.object_id)).rows.get(change.key)

    def _check_ending(self, change: ObjectChange) -> None:
        """Raises Conflict if a finished Job's record names the generation that the other way would give: it would run again."""
        row = self._projection.object(*change.key)
        if row is None or change.kind != KINDS["Workload"] or not change.envelope:
            return
        envelope = envelope_of(replace(row, envelope=change.envelope))
        ended = envelope.steering.ended if envelope is not None else None
        if ended is not None and row.generation < ended[0] != self.next_generation(row):
            raise Conflict.overtaken("a standstill of the chain began or ended during the change", hint="repeat it")
