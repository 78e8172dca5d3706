"""One root on the chain every ten minutes: where every ledger ends. Any member sends it, and the others look at it.

It keeps home nodes from showing an old state to somebody who was away: a ledger that ended later under an anchor is asked for
until it is found. An anchor whose data nobody has, or that is not what it says, is passed over, and the next one covers what it
should have.
"""

import asyncio
import hashlib
import logging

from eth_hash.auto import keccak

from veil.channel.catching_up import CatchingUp
from veil.channel.contract import Anchor, AnchorContract
from veil.channel.forks import Fork, Forks
from veil.channel.ledgers import Ledgers
from veil.channel.members import Members
from veil.errors import InvalidInput, Refused, Unavailable, Untrusted
from veil.identity import peer_id_text
from veil.mesh.ports import Mesh
from veil.store.projection import Projection
from veil.types import Clock, Digest
from veil.wire.channel import AnchorData, LedgerHead
from veil.wire.codec import decode, encode
from veil.wire.merkle import root_of

log = logging.getLogger(__name__)

PERIOD_S = 600.0
TURN_S = 30.0
"""How much later than the member before it each one sends, should that one not."""

COPIES = 2
"""Other members that get an anchor's data before the anchor."""


def leaf_of(head: LedgerHead) -> Digest:
    """Hashed twice, so that no inner node can be shown as a leaf."""
    return Digest(keccak(keccak(encode(head))))


class Anchoring:
    """Level-triggered: :meth:`sync` looks what is there, and does what is this node's turn."""

    def __init__(
        self,
        *,
        mesh: Mesh,
        members: Members,
        projection: Projection,
        ledgers: Ledgers,
        catching_up: CatchingUp,
        forks: Forks,
        contract: AnchorContract,
        clock: Clock,
    ) -> None:
        self._mesh = mesh
        self._members = members
        self._projection = projection
        self._ledgers = ledgers
        self._catching_up = catching_up
        self._forks = forks
        self._contract = contract
        self._clock = clock
        self._last = -1
        """The newest anchor's number that was looked at."""
        self._since_s = clock.monotonic_s()
        """When it came, or this node did."""
        self._covered: tuple[LedgerHead, ...] = ()

    async def sync(self) -> None:
        """Raises Unavailable."""
        await self._accuse()
        last = await self._contract.last()
        if last != self._last:
            await self._look(last)
        if self._ledgers.ends() != self._covered and self._is_due(last + 1):
            await self._anchor(last + 1)

    # others' anchors

    async def _look(self, last: int) -> None:
        """The newest one tells all; those before it nothing more."""
        newest = await self._contract.newest() if last else None
        if newest is not None:
            try:
                self._covered = await self._heads_under(newest)
            except (Unavailable, Refused, Untrusted) as error:
                log.warning("anchor %d is skipped: %s", newest.number, error.message)
        if self._last >= 0:
            self._since_s = self._clock.monotonic_s()
        self._last = last

    async def _heads_under(self, anchor: Anchor) -> tuple[LedgerHead, ...]:
        """Those of its heads that are ledgers' here. What is ahead is read first, from whoever has it. Raises Untrusted."""
        data = decode(await self._mesh.get(anchor.data), AnchorData)
        leaves = _leaves(data)
        if data.number != anchor.number or root_of(leaves) != anchor.root or len(leaves) != anchor.count:
            raise Untrusted("its data does not match its root")
        for head in data.heads:
            for peer in self._members.alive():
                if not self._catching_up.is_ahead(head):
                    break
                if peer != self._members.own:
                    await self._catching_up.read(peer, head.namespace)
            if self._catching_up.is_ahead(head):
                log.warning("anchor %d names an update of 0x%s that no member has", anchor.number, head.namespace.hex())
        return data.heads

    # this node's

    def _is_due(self, number: int) -> bool:
        """Everybody has a place in a row that is another one for each anchor."""
        ranked = sorted(self._members.alive(), key=lambda peer: hashlib.sha256(number.to_bytes(8, "big") + peer).digest())
        wait_s = PERIOD_S + TURN_S * ranked.index(self._members.own)
        return self._clock.monotonic_s() - self._since_s >= wait_s

    async def _anchor(self, number: int) -> None:
        heads = self._ledgers.ends()
        data = AnchorData(number=number, heads=heads)
        digest, leaves = await self._mesh.put(encode(data)), _leaves(data)
        others = [peer for peer in self._members.alive() if peer != self._members.own][:COPIES]
        await asyncio.gather(*(self._mesh.push(digest, peer) for peer in others), return_exceptions=True)
        try:
            await self._contract.anchor(Anchor(number, root_of(leaves), len(leaves), digest))
        except Refused as error:
            log.info("anchor %d is another member's: %s", number, error.message)
            self._since_s += TURN_S
        else:
            log.info("anchored the ends of %d ledgers", len(heads))
            self._covered, self._last, self._since_s = heads, number, self._clock.monotonic_s()

    async def _accuse(self) -> None:
        """Every node of an operator that signed twice answers for it."""
        while self._forks.found:
            await self._accuse_of(self._forks.found[0])
            self._forks.found.pop(0)

    async def _accuse_of(self, fork: Fork) -> None:
        for row in self._projection.nodes():
            if fork.operator == row.operator or any(fork.operator == former for former, _ in row.former):
                try:
                    await self._contract.fork(row.peer, fork.first, fork.second)
                    log.warning("%s has lost its stake", peer_id_text(row.peer))
                except (Refused, InvalidInput) as error:
                    log.info("the stake of %s stays: %s", peer_id_text(row.peer), error.message)


def _leaves(data: AnchorData) -> list[Digest]:
    return [leaf_of(head) for head in data.heads]
