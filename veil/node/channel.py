"""The state channel is switched on while the cluster's policy names a contract for it (:mod:`veil.cluster.channel`).

While it is off, objects are written to the chain. A namespace's *ledger* holds the objects that were written through the channel
and are ahead of the chain. When a cluster gives its channel up, home nodes first bring these onto the chain, and nothing new is
certified. A channel on standby is used only during a standstill (:mod:`veil.cluster.channel.standby`).
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from functools import lru_cache
from pathlib import Path

from veil.base import presence
from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import peer_id_text
from veil.base.types import Address, Generation, NamespaceId, ObjectId, PeerId, namespace_of
from veil.cluster.chain.ports import Objects
from veil.cluster.channel.channel import Channel
from veil.cluster.channel.generations import in_channel, on_chain
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.store.tables import HOME_CHANGES, ROLES
from veil.model.wire.objects import KINDS
from veil.model.wire.policy import has_standby_channel, names_channel, read_policy
from veil.node.loop import LevelLoop

log = logging.getLogger(__name__)

SYNC_S = 10.0
"""How often the node compares its ledgers with another member's, to find updates that it has missed."""

NEW_S = 0.5
"""How often the node compares its ledgers while its channel's journal is new. During that time it signs nothing."""

ANCHOR_S = 30.0
SETTLE_S = 15.0

LAST_WRITES_S = 2.0
"""How long after a standstill other nodes may still finish writes through the channel."""

LONG_WAIT_S = 3600.0
"""After so long without a complete view the node reports that its removals wait."""

AWAITED_SHOWN = 3


@lru_cache(maxsize=2)  # asked for at every change of the chain
def _channel_in_policy(policy: bytes) -> str:
    return read_policy(policy).channel_address if names_channel(policy) else ""


class ChannelSwitch:
    """Writes objects to the channel while there is one, else to the chain. Implements :class:`veil.cluster.chain.ports.Objects`.

    ``make`` opens a channel, given the path of its database and the address of its contract. ``reach_head`` is
    :meth:`veil.node.chain_follower.ChainFollower.reach_head`.
    """

    def __init__(
        self,
        *,
        directory: Path,
        chain: Objects,
        projection: Projection,
        make: Callable[[Path, Address], Channel],
        caught_up: Callable[[], bool],
        reach_head: Callable[[], Awaitable[bool]],
    ) -> None:
        self._directory = directory
        self._chain = chain
        self._projection = projection
        self._make = make
        self._caught_up = caught_up
        self._reach_head = reach_head
        self._channel: Channel | None = None
        self._tasks = TaskSet()
        self._ending = TaskSet()
        self._is_switching = False
        self._was_standing = False
        self._was_cut_off = True
        self._fetching: asyncio.Task[None] | None = None
        """Fetches the ledgers after the node's start, and after each standstill."""
        self._settling: LevelLoop | None = None
        self._joining: LevelLoop | None = None
        self._homes_revision = -1
        self._waits: dict[bool, tuple[float, str]] = {}
        """Since when and for what the view of all namespaces is incomplete, with and without ``all_signers``."""

    @property
    def is_standby(self) -> bool:
        return self.is_on and has_standby_channel(self._projection.policy())

    @property
    def has_ledgers(self) -> bool:
        """False while this node fetches the ledgers after its start, an absence, or a standstill in which it was cut off.

        It is true again once the node has given up, so that work goes on. A removal needs :meth:`complete_view`.
        """
        return not self._was_cut_off or self._is_current

    @property
    def _is_current(self) -> bool:
        """Is like :attr:`has_ledgers`, but also False for a moment after a standstill in which this node was not cut off."""
        return self._channel is None or not self.is_standby or self._channel.catching_up.has_ledgers.is_set()

    async def catch_up(self) -> None:
        """Returns once :attr:`has_ledgers` is true. The projection must have reached the chain's head."""
        self.follow_policy()
        if self._channel is not None:
            self._channel.note_chain_read()
        if self._channel is not None and not self._is_current:
            await self._channel.catching_up.after_absence()

    async def complete_view(self, namespace: NamespaceId | None = None, *, all_signers: bool = False) -> bool:
        """True if the projection has all that the chain's endpoint and enough signers show now, in ``namespace`` or else in all.

        It asks each time, because a node cannot tell by itself that it has missed a write. An endpoint can lag unnoticed, and
        :meth:`veil.cluster.channel.catching_up.CatchingUp.fetch_all` says what signers can hide.
        """
        awaited = await self._fetch_view(namespace, all_signers=all_signers)
        if namespace is None:
            since_s, _ = self._waits.pop(all_signers, (asyncio.get_running_loop().time(), ""))
            if awaited:
                self._waits[all_signers] = since_s, awaited
        return not awaited

    @property
    def removals_problem(self) -> str:
        """Returns what removals have waited for since LONG_WAIT_S; empty for nothing."""
        for _, (since_s, awaited) in sorted(self._waits.items()):
            if asyncio.get_running_loop().time() - since_s >= LONG_WAIT_S:
                return f"unused data has stayed for over {LONG_WAIT_S / 60:.0f} minutes: this node waits for {awaited}"
        return ""

    async def _fetch_view(self, namespace: NamespaceId | None, *, all_signers: bool) -> str:
        """Returns what the view waits for; empty if it is complete."""
        if not self._is_current or not await self._reach_head():
            return "the chain"
        if self._channel is None:
            return ""
        catching_up = self._channel.catching_up
        existing = {namespace_of(row.object_id) for row in self._projection.objects(KINDS["Namespace"])}
        if not await catching_up.fetch_all({namespace} if namespace else existing, all_signers=all_signers):
            return "; ".join(self._describe(*entry) for entry in sorted(catching_up.awaited.items())[:AWAITED_SHOWN])
        is_current = await self._reach_head() and self._is_current  # a ledger forgets what the chain has got meanwhile
        return "" if is_current else "the chain"

    def _describe(self, namespace: NamespaceId, peers: set[PeerId]) -> str:
        envelope = self._projection.names.namespace_envelope(namespace)
        names = sorted(row.name or peer_id_text(row.peer) for row in self._projection.nodes() if row.peer in peers)
        return f"the ledger of {envelope.name if envelope else namespace.hex()} at {', '.join(names)}"

    def _policy_address(self) -> str:
        """Returns the address of the channel's contract in the cluster's policy; empty for none."""
        return _channel_in_policy(self._projection.policy())

    @property
    def is_on(self) -> bool:
        """True if the channel that the policy names is open on this node, so that it can certify updates."""
        return self._channel is not None and self._channel.address == self._policy_address()

    def follow_policy(self) -> None:
        """Turns the channel on or off as the policy says. It is cheap enough to call at every change of the chain."""
        if self._is_switching:
            return  # opening a channel changes the projection, which calls this
        self._is_switching = True
        try:
            self._follow_policy()
        finally:
            self._is_switching = False

    def _follow_policy(self) -> None:
        wanted = self._policy_address()
        if self._channel is not None and self._channel.address != wanted and self._caught_up() and not self._is_ahead():
            self._end(self._channel)
            self._channel = None
        if self._channel is None and (address := wanted or self._leftover_address()):
            self._channel = self._begin(Address(address))
        if self._channel is not None and self._caught_up():
            self._channel.note_chain_read()
        if self._channel is not None and self.is_standby and self._caught_up():
            self._follow_standstill(self._channel)
            self._follow_homes()

    def _follow_homes(self) -> None:
        revision = self._projection.revision_of(HOME_CHANGES, ROLES)
        if revision != self._homes_revision and self._joining is not None:
            self._homes_revision = revision
            self._joining.poke()

    def _follow_standstill(self, channel: Channel) -> None:
        has_ended = self._was_standing and not channel.stands()
        self._was_standing = channel.stands()
        if self._was_standing:
            self._was_cut_off = self._was_cut_off or not channel.hears_majority()
        elif not has_ended and self._is_current:
            self._was_cut_off = False
        if has_ended or (self._fetching is None and not self._is_current):
            self._fetch_ledgers(channel, LAST_WRITES_S if has_ended else 0.0)

    def note_return(self) -> None:
        """Fetches the ledgers after an absence, in which a standstill may have come and gone unseen."""
        if self._channel is not None and self._caught_up():
            self._was_cut_off = True
            self._fetch_ledgers(self._channel, 0.0)

    def _fetch_ledgers(self, channel: Channel, after_s: float) -> None:
        if self._fetching is not None:
            self._fetching.cancel()
        channel.catching_up.has_ledgers.clear()
        self._fetching = self._tasks.start(self._catch_up_after(channel, after_s), name="fetch the ledgers")

    async def _catch_up_after(self, channel: Channel, after_s: float) -> None:
        await asyncio.sleep(after_s)
        await channel.catching_up.after_absence()
        if self._settling is not None:
            self._settling.poke()

    def _is_ahead(self) -> bool:
        unrecorded = self._channel is not None and self._channel.unrecorded()
        return bool(self._projection.objects_ahead() or self._projection.objects_behind() or unrecorded)

    def _leftover_address(self) -> str:
        """Returns the address of a channel that was given up while this node was off; empty once the node has caught up."""
        if self._caught_up():
            return ""
        return next((path.stem.partition("-")[2] for path in presence.glob(self._directory, "channel-0x*.db")), "")

    def _begin(self, address: Address) -> Channel:
        channel = self._make(self._directory / f"channel-{address}.db", address)
        self._settling = LevelLoop("settling the channel", lambda: self._settle(channel), period_s=SETTLE_S)
        self._joining = LevelLoop("joining home nodes", lambda: self._join(channel), period_s=SYNC_S)
        loops = (
            LevelLoop("ledgers of the channel", lambda: self._sync(channel), period_s=SYNC_S),
            LevelLoop("anchors of the channel", lambda: self._anchor(channel), period_s=ANCHOR_S),
            self._settling,
            self._joining,
        )
        for loop in loops:
            self._tasks.start(loop.run(), name=loop.name)
        log.info("the cluster has the state channel %s", address)
        return channel

    def _end(self, channel: Channel) -> None:
        log.info("the state channel %s is fully settled", channel.address)
        channel.ledgers.withdraw()
        channel.catching_up.has_ledgers.set()  # writes may wait for it
        self._ending.start(self._close(channel, self._tasks), name="close the channel")
        self._tasks = TaskSet()
        self._fetching = None

    async def _close(self, channel: Channel, tasks: TaskSet) -> None:
        await tasks.close()
        await channel.close()

    async def close(self) -> None:
        await self._ending.wait()
        if self._channel is not None:
            await self._close(self._channel, self._tasks)

    # periodic work

    async def _sync(self, channel: Channel) -> None:
        if self._caught_up():
            await channel.sync()
        while channel.is_new:
            await asyncio.sleep(NEW_S)
            if self._caught_up():
                await channel.sync()

    async def _join(self, channel: Channel) -> None:
        self.follow_policy()
        if self.is_standby and self._caught_up():
            await channel.joining.join_all()

    async def _anchor(self, channel: Channel) -> None:
        if self.is_standby and (channel.stands() or not channel.ledgers.all()):
            return
        if self._caught_up() and channel.address == self._policy_address():
            await channel.anchoring.sync()

    async def _settle(self, channel: Channel) -> None:
        self.follow_policy()
        if not self._caught_up() or channel.stands() or not self._is_current:
            return
        await channel.recording.sync()
        if channel.address != self._policy_address():
            await channel.settle()
            self.follow_policy()

    # objects

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        return await self._objects().apply_object(kind, object_id, expected, envelope, finalizers=finalizers)

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        await self._objects().delete_object(kind, object_id, expected)

    def next_generation(self, row: ObjectRow) -> int:
        """Returns the generation that a change of ``row`` is expected to get now."""
        if self._channel is None:
            return row.generation + 1
        if self.is_standby:
            return self._channel.standby.next_generation(row)
        return (in_channel if self.is_on else on_chain)(self._projection.last_generation(row.kind, row.object_id))

    def _objects(self) -> Objects:
        if self._channel is None:
            return self._chain
        if not self.is_standby:
            return self._channel.writing if self.is_on else self._channel.settling
        self.follow_policy()
        return self._channel.standby
