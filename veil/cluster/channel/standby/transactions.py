"""Changes an object by a transaction, but only while no standstill's change can replace it.

Before the transaction, a current own home has to show a closed ledger. After it is mined, one has to show that the ledger has
not been opened meanwhile: otherwise the outcome is unknown. An own home shows both to itself, so it asks no other machine.
The writer also sends transactions while its own ledger is open, after the chain has that object's last change.
"""

import asyncio
from collections.abc import Callable

from veil.base.types import Generation, NamespaceId, PeerId, namespace_of
from veil.cluster.chain.ports import ObjectChain
from veil.cluster.chain.standstill import Standstill
from veil.cluster.channel.drafting import ObjectChange, is_recorded, stale
from veil.cluster.channel.remarks import MAY_COUNT
from veil.cluster.channel.settling import Settling
from veil.cluster.channel.standby.endings import check_ending
from veil.cluster.channel.standby.joining import Joining
from veil.cluster.channel.standby.own_homes import OwnHomes
from veil.cluster.channel.standby.positions import ASK_AGAIN_S, Positions
from veil.cluster.channel.state import ChannelState
from veil.errors import ChainUnavailable, DeadlineExceeded, MeshUnavailable, Unavailable
from veil.model.wire.channel import Position, Row

CLOSED_WITHIN_S = 20.0
"""How long a write waits for an own home, and for the writer to close the ledger."""

READ_WITHIN_S = 60.0
"""How long this node may take to read a transaction of its own."""


def _mark(position: Position) -> int:
    """Returns a number that rises with each opening and each change of a ledger, and not when the ledger is closed."""
    return position.number + position.is_open


class GuardedTransactions:
    """Raises DeadlineExceeded if the outcome is unknown. After any other error nothing was changed."""

    def __init__(
        self,
        *,
        chain: ObjectChain,
        standstill: Callable[[], Standstill | None],
        state: ChannelState,
        homes: OwnHomes,
        positions: Positions,
        joining: Joining,
        settling: Settling,
    ) -> None:
        self._chain = chain
        self._standstill = standstill
        self._projection = state.projection
        self._members = state.members
        self._ledgers = state.ledgers
        self._homes = homes
        self._positions = positions
        self._joining = joining
        self._settling = settling

    async def write(self, change: ObjectChange, finalizers: int) -> Generation:
        """Returns the object's new generation, once this node has read it from the chain."""
        namespace = namespace_of(change.object_id)
        mark = await self._clear_way(change)
        check_ending(change, self._projection.object(*change.key), change.expected + 1)
        generation = change.expected
        if change.envelope:
            generation = await self._chain.apply_object(*change.key, change.expected, change.envelope, finalizers=finalizers)
        else:
            await self._chain.delete_object(*change.key, change.expected)
        try:
            await self._projection.wait_until(lambda: self._has_read(change, generation), READ_WITHIN_S)
            is_undisturbed = await self._await_mark(namespace, is_sent=True) <= mark
        except Unavailable as error:
            raise DeadlineExceeded(f"a block has the change, but {error.message}", hint=MAY_COUNT) from error
        if not is_undisturbed:
            raise DeadlineExceeded("a block has the change, but a standstill's change may have replaced it", hint=MAY_COUNT)
        return generation

    async def delete_namespace(self, change: ObjectChange) -> None:
        """Deletes a namespace once the chain has all of its objects: the registry refuses only for those that it knows."""
        namespace = namespace_of(change.object_id)
        await self._await_mark(namespace)
        if self._homes.may_record(namespace, self._members.own):
            for row in list(self._ledgers.of(namespace).rows.values()):
                await self._settling.record(row)
        await self._chain.delete_object(*change.key, change.expected)

    async def _clear_way(self, change: ObjectChange) -> int:
        """Returns the ledger's mark, from an own home that has read the generation from which the change starts.

        So a writer that opens the ledger later has read it too, and numbers its changes above this transaction.
        """
        namespace = namespace_of(change.object_id)
        while True:
            if change.expected > self._projection.last_generation(*change.key):
                raise stale(change, self._projection.last_generation(*change.key))
            was_recorded = self._unrecorded_row(change) is None
            mark = await self._await_mark(namespace)
            row = self._unrecorded_row(change)
            if row is not None:
                await self._record(row)
            elif was_recorded:
                return mark

    def _unrecorded_row(self, change: ObjectChange) -> Row | None:
        row = self._ledgers.of(namespace_of(change.object_id)).rows.get(change.key)
        return None if row is None or is_recorded(row, self._projection) else row

    async def _record(self, row: Row) -> None:
        """Waits until the chain has the row. Another organisation's machine leaves the recording to the owner."""
        try:
            if self._homes.may_record(namespace_of(row.object_id), self._members.own):
                await self._settling.record(row)
            await self._projection.wait_until(lambda: is_recorded(row, self._projection), CLOSED_WITHIN_S)
        except DeadlineExceeded as error:  # the new change has not been sent
            raise ChainUnavailable("the chain still lacks the object's last change", hint="repeat it in a minute") from error

    def _has_read(self, change: ObjectChange, generation: int) -> bool:
        anchored = self._projection.anchored_object(*change.key)
        if change.envelope:
            return self._projection.anchored_generation(*change.key) >= generation
        return anchored is None or anchored.generation > generation

    async def _await_mark(self, namespace: NamespaceId, *, is_sent: bool = False) -> int:
        """Waits for :meth:`_ask_mark`, and raises its last error. Before the transaction a standstill ends the wait."""
        now = asyncio.get_running_loop().time
        until_s = now() + CLOSED_WITHIN_S
        while True:
            if not is_sent and (standstill := self._standstill()) is not None:
                raise standstill.refusal()
            try:
                return await self._ask_mark(namespace)
            except MeshUnavailable:
                if now() >= until_s:
                    raise
            await asyncio.sleep(ASK_AGAIN_S)

    async def _ask_mark(self, namespace: NamespaceId) -> int:
        """Returns the mark of a ledger that leaves the way free for this node's transactions. Raises MeshUnavailable."""
        own = self._members.own
        await self._joining.join(namespace)
        homes = self._homes.present(namespace)
        events = self._members.events

        def is_closed(position: Position) -> bool:
            return not position.is_open and position.events >= events

        if own in homes or any(map(self._members.has_no_writer, homes)):  # a ledger opens only with each own home
            position = self._positions.own(namespace)
            is_writer = homes[0] == own == self._homes.opener(namespace)
            if (is_writer or not position.is_open) and (position.is_current or own not in homes):
                return _mark(position)
        elif homes:
            if found := await self._positions.first(homes, namespace, lambda at: at.is_current and is_closed(at)):
                return _mark(found)
        elif self._homes.has_lost_all(namespace):
            raise MeshUnavailable(
                "the namespace's writer has left, and only a home node of the same organisation can fetch its last changes",
                hint="name one in the Namespace's `spec.homePeers`",
            )
        else:
            homes = self._homes.present_and_former(namespace)
            homes = tuple(peer for peer in homes if not self._members.has_no_writer(peer))
            positions = await self._positions.ask_all(homes, namespace)
            if len(positions) == len(homes) and all(map(is_closed, positions.values())):
                return max(map(_mark, positions.values()), default=0)
        raise self._obstacle(namespace, homes)

    def _obstacle(self, namespace: NamespaceId, homes: tuple[PeerId, ...]) -> MeshUnavailable:
        if (opener := self._homes.opener(namespace)) is not None:
            return MeshUnavailable(
                f"{self._homes.names([opener])} has yet to put the namespace's changes from a standstill on the chain",
                hint="repeat it in a minute; if that machine is lost for good, remove it with `veil node remove`",
            )
        return MeshUnavailable(
            f"only {self._homes.names(homes)} can tell whether the namespace has changes that the chain lacks, and none answers",
            hint="repeat it when `veil get nodes` shows one of its home nodes",
        )
