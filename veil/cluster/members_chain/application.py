"""Joins CometBFT to geth: geth builds and executes each block, and makes it final when CometBFT has decided it.

After a recovery, CometBFT's first heights repeat all older blocks. A new member therefore always gets the whole chain from it.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence

import msgspec

from veil.base.durable import replace_file
from veil.base.types import Clock
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.history import MembershipHistory
from veil.cluster.members_chain.key_owners import key_owners
from veil.cluster.members_chain.mempool import BLOCK_REQUEST, TransactionCarrier, block_request
from veil.cluster.members_chain.programs.comet_setup import BlockPace, comet_id
from veil.cluster.members_chain.programs.geth import GethClient
from veil.cluster.members_chain.registry import RegistryReader, ValidatorSeat
from veil.cluster.members_chain.rules import allowance
from veil.cluster.members_chain.rules.announcements import TAG, KeyAnnouncement, next_machines, read_announcement
from veil.cluster.members_chain.rules.blocks import (
    AHEAD_MAX_S,
    LEAD_S,
    BlockProposal,
    EvmBlock,
    Grant,
    next_time_s,
    objection,
    proposal_in,
)
from veil.cluster.members_chain.rules.genesis import Genesis, ValidatorMachine
from veil.cluster.members_chain.rules.membership import TAKES_BLOCKS, ChainMembership
from veil.cluster.members_chain.rules.removals import ChainParty, SignedRemoval, signatures_needed
from veil.errors import ChainUnavailable
from veil.model.wire.compatibility import DIVIDED_POWER

log = logging.getLogger(__name__)

REPEATED_BLOCKS = 1000
REPEATED_BYTES = 1 << 20
"""One of CometBFT's heights repeats old blocks until it has this many, or this size."""

REMOVAL_WAITS_BLOCKS = 10
"""Once a due removal has been left out of this many blocks, a validator votes only for a block that has it.

One of three validators could otherwise keep the chain running on its own proposals, which never remove it.
"""

_REMOVAL = b"{"
"""A removal travels through the mempool as JSON. No transaction of Ethereum begins like this."""


class ChainApplication:
    """Implements :class:`veil.cluster.members_chain.programs.abci.AbciApplication` for one run of CometBFT."""

    head: EvmBlock
    """geth's newest block, once CometBFT has asked where to resume."""

    def __init__(
        self,
        files: ChainFiles,
        genesis: Genesis,
        geth: GethClient,
        carrier: TransactionCarrier,
        clock: Clock,
        pace: BlockPace,
        machine_of: Callable[[str], str],
    ) -> None:
        self._files = files
        self._genesis = genesis
        self._geth = geth
        self._carrier = carrier
        self._clock = clock
        self._pace = pace
        self._machine_of = machine_of
        self._applied_s = clock.monotonic_s()
        self._history = MembershipHistory(files, genesis)
        self._registry = RegistryReader(geth, genesis.registry)
        self._decided = 0
        """The number of the last block that CometBFT has delivered."""
        self._welcomed: set[bytes] = set()
        self._parties: tuple[int, list[ChainParty]] = (-1, [])
        """Caches the organisations at one block, because a member can send any number of removals that have to be checked."""
        self._overdue_at: dict[int, int] = {}
        """Maps the number of each pending list of barred organisations to the last block that may omit that list."""
        self._proposed = b""
        """The hash of the last block that this machine has proposed."""
        self.peer_ahead_s = 0
        """How far the last proposal of another validator was ahead of this machine's clock; 0 within AHEAD_MAX_S."""
        self.offered_s = clock.monotonic_s()
        """When the mempool was last offered anything, on the monotonic clock."""

    @property
    def membership(self) -> ChainMembership:
        return self._history.after(self.head.number)

    @property
    def member_ids(self) -> set[str]:
        """Returns CometBFT's ids of the members' peer keys. One that has left stays while the chain may need its vote."""
        recent = range(self.head.number - TAKES_BLOCKS - 1, self.head.number + 1)
        return set(map(comet_id, {peer for number in recent for peer in self._history.after(number).peers}))

    @property
    def is_settled(self) -> bool:
        """True if the present validators have made the newest block, so that no former one is needed."""
        return self._history.after(self.head.number - TAKES_BLOCKS).powers == self.membership.powers

    def is_retired(self, key: bytes) -> bool:
        """True if the key was removed, and no block needs its vote any more."""
        return key in self._history.after(self.head.number - TAKES_BLOCKS).removed

    def admits(self, peer: str) -> bool:
        return self.admits_machine(self._machine_of(peer))

    def admits_machine(self, machine: str) -> bool:
        """True for the id of a member's peer key. CometBFT's own key does not count, so it can introduce no further one."""
        return machine in self.member_ids or machine in self._files.read_peers()

    async def resume(self) -> tuple[int, bytes]:
        """Has CometBFT replay geth's newest block: a crash may have come before its membership was stored, here or there."""
        self.head = await self._geth.block()
        await self._geth.make_final(self.head)
        if self.head.number <= self._genesis.start.number:
            return 0, b""
        self._decided = self.head.number - 1
        return self._history.opening_heights() + self._decided - self._genesis.start.number, self._hash()

    async def holds(self, transaction: bytes, *, again: bool) -> bool:
        self.offered_s = self._clock.monotonic_s()
        if transaction.startswith(BLOCK_REQUEST):  # its sender may be a block ahead
            return transaction in (block_request(self.head.number), block_request(self.head.number + 1))
        if transaction.startswith(_REMOVAL):
            removal = await self._removal_among([transaction])
            if removal and removal.bars:
                self._overdue_at.setdefault(removal.bars.number, self.head.number + REMOVAL_WAITS_BLOCKS)
            elif again:  # it has lost its majority, or has been applied
                self._overdue_at.clear()
            return removal is not None
        return await self._carrier.holds(transaction, again=again)

    async def propose(self, waiting: Sequence[bytes]) -> list[bytes]:
        if self._decided < self._genesis.start.number:
            return await self._repeat_old_blocks()
        if (early_s := next_time_s(self.head, self._clock.now_s()) - self._clock.now_s() - LEAD_S) > 0:
            await asyncio.sleep(min(early_s, self._applied_s + self._pace.busy_s - self._clock.monotonic_s()))
        time_s = next_time_s(self.head, self._clock.now_s())
        block = await self._geth.build(self.head, time_s, await self._grants(time_s))
        self._proposed = block.block_hash
        return [BlockProposal((block,), await self._removal_among(waiting)).to_bytes()]

    async def accepts(self, transactions: Sequence[bytes]) -> bool:
        if reason := await self._objection(transactions):
            log.warning("voting against a proposal for block %d: %s", self._decided + 1, reason)
        return not reason

    async def finalise(self, height: int, transactions: Sequence[bytes]) -> tuple[list[tuple[bytes, int]], bytes]:
        proposal = proposal_in(transactions)
        if proposal is None:
            raise ChainUnavailable(f"this release of Veil cannot read what the validators decided at height {height}")
        for block in proposal.blocks:
            await self._apply(block)
        start = self._genesis.start.number
        if block.number == start:
            self._history.record_opening(height)
        before = self._history.after(block.number - 1)
        if block.number > start and (block.transactions or proposal.removal or block.number == start + 1):
            self._history.record(block.number, await self._membership_after(block, before, proposal.removal))
        return self._history.after(block.number).powers_since(before), self._hash()

    async def signed_twice(self, validator: str, height: int) -> None:
        owners = key_owners(await self._registry.seats(), self.membership)
        owner = next((owner for key, owner in owners.items() if comet_id(key) == validator), None)
        log.error("the validator of %s has signed two blocks at height %d", owner.name if owner else validator, height)
        if owner:
            replace_file(self._files.signed_twice(owner.organisation), str(height).encode())

    async def _membership_after(self, block: EvmBlock, before: ChainMembership, removal: SignedRemoval | None) -> ChainMembership:
        """Returns the membership after geth's newest block. Divided power stays so, whatever the least version becomes."""
        lost = removal.lost if removal else ()
        bars = removal.bars if removal and removal.bars else before.bars
        named = await self._registry.membership(bars.organisations)
        if named and (before.machines or DIVIDED_POWER.is_in(await self._registry.least_version())):
            seats = [seat for seat in await self._registry.seats() if seat.organisation not in bars.organisations]
            if before.machines or not _share_a_key(seats):
                machines = next_machines(
                    before.machines or _first_machines(seats),
                    await self._registry.machine_owners(seats),
                    await self._announcements_in(block, seats),
                    {*before.removed, *lost},
                )
                named = named.with_machines(machines)
        return before.following(named or before, lost, bars)

    async def _announcements_in(self, block: EvmBlock, seats: Sequence[ValidatorSeat]) -> list[KeyAnnouncement]:
        """Returns the block's announcements that their machines' accounts have sent."""
        announcements = []
        for index, transaction in enumerate(block.transactions):
            if TAG in transaction:
                account, data = await self._geth.sender_and_data(block, index)
                announcement = read_announcement(data, self._genesis.chain_id, account)
                if announcement and await self._registry.is_account_of(account, announcement.peer, seats):
                    announcements.append(announcement)
        return announcements

    def _hash(self) -> bytes:
        """Returns the application's hash for CometBFT.

        It changes with each block until a new membership is in force, because CometBFT makes the next block without a pause
        whenever the hash has changed.

        It need not cover the state: each block names its state's root, and geth checks that.
        """
        number = min(self._decided, self._history.last_change(self._decided) + TAKES_BLOCKS)
        return number.to_bytes(8) if number else b""

    async def _apply(self, block: EvmBlock) -> None:
        start = self._genesis.start
        if block.number == start.number and block.block_hash != start.block_hash:
            raise ChainUnavailable(f"block {block.number} is not the one on which the organisations restarted the chain")
        if block.number == self.head.number and block.block_hash != self.head.block_hash:
            raise ChainUnavailable(f"geth has another block {block.number} than the validators decided")
        if block.number > self.head.number:
            if why := await self._geth.execute(block):
                raise ChainUnavailable(f"geth refuses block {block.number}, which the validators decided: {why}")
            await self._geth.make_final(block)
            self.head = block
            self._applied_s = self._clock.monotonic_s()
            self._carrier.saw(block)
        self._decided = block.number

    async def _objection(self, transactions: Sequence[bytes]) -> str:
        if (proposal := proposal_in(transactions)) is None:
            return "it is malformed"
        if self._decided < self._genesis.start.number:
            return (
                ""
                if list(transactions) == await self._repeat_old_blocks()
                else "it does not repeat the blocks that this machine has"
            )
        block, *more = proposal.blocks
        self._compare_clocks(block)
        if reason := "it has several blocks" if more else objection(block, self.head, self._clock.now_s()):
            return reason
        if block.grants != await self._grants(block.time_s):
            return "it gives other allowances than are due"
        if proposal.removal and not await self._is_due(proposal.removal):
            return "it removes validators without a majority"
        if not proposal.removal and block.number > self._overdue_at.get(self.membership.bars.number + 1, block.number):
            return "it leaves out a removal that a majority has signed"
        return await self._geth.execute(block)

    def _compare_clocks(self, block: EvmBlock) -> None:
        """Notes a proposer's lead. Among three, a slow machine vetoes each such block, so the chain never shows it."""
        if block.block_hash != self._proposed:
            ahead_s = block.time_s - int(self._clock.now_s())
            self.peer_ahead_s = ahead_s if ahead_s > AHEAD_MAX_S else 0

    async def _repeat_old_blocks(self) -> list[bytes]:
        """Returns the proposal that repeats the next blocks from before a recovery; empty if this machine lacks one of them."""
        blocks = []
        size = 0
        for number in range(self._decided + 1, self._genesis.start.number + 1)[:REPEATED_BLOCKS]:
            if number > self.head.number:
                return []
            blocks.append(await self._geth.block(number))
            if (size := size + len(msgspec.msgpack.encode(blocks[-1]))) >= REPEATED_BYTES:
                break
        return [BlockProposal(tuple(blocks)).to_bytes()]

    async def _grants(self, time_s: int) -> tuple[Grant, ...]:
        minutes = time_s // 60 - self.head.time_s // 60
        accounts = {
            account: await self._geth.account(account)
            for account in self.membership.accounts
            if minutes or account not in self._welcomed
        }
        if not accounts:
            return ()
        self._welcomed |= {account for account, state in accounts.items() if not state.is_new}
        meter = await self._geth.account(allowance.METER)
        return allowance.grants(accounts, minutes=minutes, metered_gwei=meter.gwei, age_s=time_s - self._genesis.time_s)

    async def _removal_among(self, transactions: Sequence[bytes]) -> SignedRemoval | None:
        try:
            first = next((transaction for transaction in transactions if transaction.startswith(_REMOVAL)), b"")
            removal = msgspec.json.decode(first, type=SignedRemoval)
        except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return None
        return removal if await self._is_due(removal) else None

    async def _is_due(self, removal: SignedRemoval) -> bool:
        if removal.genesis != self._genesis.digest or removal.restart or not removal.follows(self.membership):
            return False
        read_at, parties = self._parties
        if read_at != self.head.number:
            self._parties = self.head.number, await self._registry.parties()
            _, parties = self._parties
        return len(removal.signatures) <= len(parties) and len(removal.signed_by(parties)) >= signatures_needed(parties)


def _share_a_key(seats: Sequence[ValidatorSeat]) -> bool:
    """True if a seat has named another's key. The registry takes keys without proof, so the division of power waits then."""
    keys = [seat.key for seat in seats if seat.key]
    return len(keys) > len({*keys})


def _first_machines(seats: Sequence[ValidatorSeat]) -> list[ValidatorMachine]:
    """Returns the machines with which the division of power begins: the seats, with the keys that the registry has."""
    return [ValidatorMachine(seat.organisation, seat.peer, seat.key) for seat in seats if seat.key]
