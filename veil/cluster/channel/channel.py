"""Assembles the parts of a node's state channel, and runs their periodic work."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from veil.base.types import Address, Clock, NamespaceId, namespace_of
from veil.cluster.chain.ports import ObjectChain
from veil.cluster.chain.standstill import Standstill
from veil.cluster.chain.transactions.signer import Signer
from veil.cluster.channel.anchoring import Anchoring
from veil.cluster.channel.catching_up import CatchingUp
from veil.cluster.channel.checking import Checking
from veil.cluster.channel.collecting import Collecting
from veil.cluster.channel.contract import AnchorContract
from veil.cluster.channel.forks import Forks
from veil.cluster.channel.home import Home
from veil.cluster.channel.journal import ChannelJournal
from veil.cluster.channel.ledger import Key
from veil.cluster.channel.ledgers import Ledgers
from veil.cluster.channel.members import Members
from veil.cluster.channel.proposing import Proposing
from veil.cluster.channel.reviewing import Reviewing
from veil.cluster.channel.settling import SETTLED_AT_ONCE, Settling
from veil.cluster.channel.signatures import ChannelSignatures
from veil.cluster.channel.spreading import Spreading
from veil.cluster.channel.standby.forwarding import Forwarding
from veil.cluster.channel.standby.joining import Joining
from veil.cluster.channel.standby.objects import Standby
from veil.cluster.channel.standby.own_homes import OwnHomes
from veil.cluster.channel.standby.positions import Positions
from veil.cluster.channel.standby.recording import Recording
from veil.cluster.channel.standby.signing import UpdateSigning
from veil.cluster.channel.standby.transactions import GuardedTransactions
from veil.cluster.channel.standby.writer import NamespaceWriter
from veil.cluster.channel.state import ChannelState
from veil.cluster.channel.writing import Writing
from veil.cluster.mesh.ports import Mesh
from veil.errors import Conflict, LimitExceeded, StorageUnavailable, VeilError
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.channel import Row, WriterUpdate

log = logging.getLogger(__name__)

FINISH_AFTER_S = 5.0
"""How long the writer of an update has before the home nodes complete the update themselves."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChannelChain:
    """Holds what a channel needs of the chain: the registry, the channel's contract at ``address``, and the operator's key."""

    chain_id: int
    registry: ObjectChain
    address: Address
    contract: AnchorContract
    signer: Signer
    standstill: Callable[[], Standstill | None] = lambda: None
    expect: Callable[[str], None] = lambda reason: None
    """Is :meth:`veil.cluster.chain.ports.Chain.expect`."""


class Channel:
    """Runs a node's channel. If the journal is from another contract, the node stays with that one until it is settled."""

    def __init__(
        self,
        *,
        path: Path,
        chain: ChannelChain,
        mesh: Mesh,
        projection: Projection,
        clock: Clock,
    ) -> None:
        self._clock = clock
        self._projection = projection
        self._journal = ChannelJournal(path, chain.address)
        self.address = self._journal.channel
        self.ledgers = Ledgers(self._journal, projection)
        members = Members(mesh, projection, lambda: chain.standstill() is not None)
        self._members = members
        self.stands = members.stands
        self.hears_majority = members.hears_majority
        signatures = ChannelSignatures(chain.chain_id, self.address, chain.signer)
        checking = Checking(projection, signatures)
        self._checking = checking
        forks = Forks(signatures)
        self.forks = forks
        catching_up = CatchingUp(mesh=mesh, members=members, journal=self._journal, ledgers=self.ledgers, checking=checking)
        self.catching_up = catching_up
        state = ChannelState(projection=projection, members=members, ledgers=self.ledgers, signatures=signatures, forks=forks)
        self._reviewing = Reviewing(state, checking)
        self.home = Home(mesh=mesh, state=state, journal=self._journal, checking=checking, catch_up=catching_up.read)
        catching_up.confirm = self.home.confirm
        self._spreading = Spreading(
            mesh=mesh, members=members, ledgers=self.ledgers, checking=checking, catching_up=catching_up, forks=forks
        )
        self._chain = chain.registry
        self._proposing = Proposing(
            state=state,
            checking=checking,
            collecting=Collecting(mesh, members, checking, signatures),
            catching_up=catching_up,
            spread=self._spreading.tell,
            used=self._used,
        )
        self.settling = Settling(chain.registry, projection)
        self.writing = Writing(
            chain=chain.registry, projection=projection, ledgers=self.ledgers, proposing=self._proposing, settling=self.settling
        )
        self._assemble_standby(mesh, chain, state)
        self.anchoring = Anchoring(
            mesh=mesh,
            members=members,
            projection=projection,
            ledgers=self.ledgers,
            catching_up=catching_up,
            forks=forks,
            contract=chain.contract,
            clock=clock,
        )
        self._unfinished: dict[NamespaceId, tuple[int, float]] = {}
        """Holds, by namespace, the update number that this node has signed for and that is not certified yet, and since when."""

    def _assemble_standby(self, mesh: Mesh, chain: ChannelChain, state: ChannelState) -> None:
        catching_up = self.catching_up
        homes = OwnHomes(state, self._journal)
        positions = Positions(
            mesh=mesh,
            state=state,
            homes=homes,
            checking=self._checking,
            spreading=self._spreading,
            catching_up=catching_up,
            expect=chain.expect,
        )
        signing = UpdateSigning(state, self._spreading, self._reviewing)
        self.joining = Joining(
            state=state, homes=homes, positions=positions, checking=self._checking, catching_up=catching_up, signing=signing
        )
        writer = NamespaceWriter(
            chain=chain.registry,
            standstill=chain.standstill,
            state=state,
            homes=homes,
            positions=positions,
            joining=self.joining,
            signing=signing,
        )
        self.recording = Recording(
            state=state, homes=homes, joining=self.joining, writer=writer, settling=self.settling, signing=signing
        )
        self.standby = Standby(
            chain=chain.registry,
            standstill=chain.standstill,
            state=state,
            homes=homes,
            transactions=GuardedTransactions(
                chain=chain.registry,
                standstill=chain.standstill,
                state=state,
                homes=homes,
                positions=positions,
                joining=self.joining,
                settling=self.settling,
            ),
            writer=writer,
            forwarding=Forwarding(
                mesh=mesh,
                standstill=chain.standstill,
                state=state,
                homes=homes,
                positions=positions,
                catching_up=catching_up,
                write=writer.write,
            ),
            catching_up=catching_up,
        )

    async def close(self) -> None:
        await self._proposing.close()
        await self._spreading.close()
        self._journal.close()

    async def _used(self, key: Key) -> int:
        return (await self._chain.object_state(*key)).generation

    @property
    def is_new(self) -> bool:
        """True until this node has learned what happened before its journal began. It signs nothing until then."""
        return self._journal.is_new

    def note_chain_read(self) -> None:
        """Reviews the stored ledgers, and accepts others from now on. The projection must have reached the chain's head."""
        if not self._checking.has_read_chain:
            self._review()

    def _review(self) -> None:
        self._reviewing.review()
        with suppress(StorageUnavailable):  # the next sync repeats it
            self._journal.begin(self._members.block)
        self._checking.has_read_chain = True

    async def sync(self) -> None:
        """Compares ledgers with other members, and completes updates whose writers have stopped.

        The projection must have reached the chain's head.
        """
        self._review()
        await self.catching_up.sync()
        if self._members.is_standby:
            return
        now_s = self._clock.monotonic_s()
        waiting = dict[NamespaceId, tuple[int, float]]()
        for proposal in self._journal.signed():
            namespace = proposal.update.namespace
            number = proposal.update.number
            if number <= self.ledgers.of(namespace).number:
                continue
            known_number, since_s = self._unfinished.get(namespace, (0, now_s))
            waiting[namespace] = (number, since_s if known_number == number else now_s)
            if now_s - waiting[namespace][1] >= FINISH_AFTER_S:
                try:
                    await self._proposing.finish(proposal)
                except VeilError as error:
                    log.info("update %d is not certified: %s", number, error.message)
        self._unfinished = waiting

    def unrecorded(self) -> list[Row]:
        """Returns the rows from a standstill that the chain lacks."""
        return [row for ledger in self.ledgers.all() for row in self.recording.unrecorded(ledger)]

    async def settle(self) -> int:
        """Writes to the chain all that is ahead of it, where it is this node's turn. It is for a channel that was given up.

        Returns how many objects it wrote.
        """
        ahead = [(self.settling.settle, row) for row in self._projection.objects_ahead()]
        hidden = [(self.settling.delete_hidden, row) for row in self._projection.objects_behind()]
        mine = [(settle, row) for settle, row in (*ahead, *hidden) if self._settles(namespace_of(row.object_id))]
        at_once = asyncio.Semaphore(SETTLED_AT_ONCE)  # noqa: TID251 - one batch of this node's own transactions

        async def write(settle: Callable[[ObjectRow], Awaitable[object]], row: ObjectRow) -> bool:
            async with at_once:
                try:
                    await settle(row)
                except Conflict:
                    return False  # another writer has changed it on the chain since
                except LimitExceeded as error:
                    log.warning("object 0x%s is not on the chain: %s", row.object_id.hex(), error.message)
                    return False
                return True

        return sum(await asyncio.gather(*(write(settle, row) for settle, row in mine)))

    def _settles(self, namespace: NamespaceId) -> bool:
        """True if it is this node's turn. What the owner's writer has signed alone is left to the owner's machines."""
        head = self.ledgers.of(namespace).head
        is_owners = head is not None and isinstance(head.update, WriterUpdate)
        settler = self._members.settler(namespace, lambda peer: not is_owners or bool(self._members.of_owner(namespace, [peer])))
        return settler == self._members.own
