"""Records the heads of all ledgers on the chain, as one root every ten minutes. Any member sends it, and the others check.

It keeps home nodes from showing an old state to somebody who was away: a ledger that ended later under an anchor is asked for
until it is found. Any member can anchor junk, or an old state. So an anchor never replaces those before it: a node reads all that
are new to it, up to LOOKED_AT_MAX, and anchors again when the newest one is not where the ledgers end.

A node looks for anchors in the last 1,000 blocks. More wrong ones than it reads hide an older anchor until the next one.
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

LOOKED_AT_MAX = 16
"""How many of the newest anchors a node reads at once: 80 minutes of the junk that the contract's spacing lets through."""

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
        """Reads the anchors that are new here. Only one that can be read puts off this node's turn."""
        unseen = self._last + 1 if self._last < last else 1  # a reorg can take anchors back
        anchors = await self._contract.between(max(unseen, last - LOOKED_AT_MAX + 1, 1), last) if last else []
        covered = await asyncio.gather(*map(self._heads_under, anchors))
        await self._catch_up([head for heads in covered for head in heads])
        if covered:
            self._covered = covered[0]
        if self._last >= 0 and (any(covered) or not anchors):
            self._since_s = self._clock.monotonic_s()
        self._last = last

    async def _heads_under(self, anchor: Anchor) -> tuple[LedgerHead, ...]:
        """Returns where an anchor says that the ledgers end; nothing if it cannot be read."""
        try:
            data = decode(await self._mesh.get(anchor.data), AnchorData)
            leaves = _leaves(data)
            if data.number != anchor.number or root_of(leaves) != anchor.root or len(leaves) != anchor.count:
                raise Untrusted("its data does not match its root")
        except (Unavailable, Refused, Untrusted) as error:
            log.warning("anchor %d is skipped: %s", anchor.number, error.message)
            return ()
        return data.heads

    async def _catch_up(self, heads: list[LedgerHead]) -> None:
        """Reads the ledgers that end later than here. It asks each member at most once for each namespace that exists."""
        furthest = {head.namespace: head for head in sorted(heads, key=lambda head: head.number)}
        for head in furthest.values():
            if not self._members.generation(head.namespace):
                continue
            for peer in self._members.alive():
                if not self._catching_up.is_ahead(head):
                    break
                if peer != self._members.own:
                    await self._catching_up.read(peer, head.namespace)
            if self._catching_up.is_ahead(head):
                log.warning("an anchor names an update of 0x%s that no member has", head.namespace.hex())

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
