"""Records the heads of all ledgers on the chain, as one root every ten minutes. Any member sends it, and the others check.

An anchor keeps home nodes from showing an old state to a node that was away: if an anchor names a later update of a ledger, the
node asks the members for that ledger. Any member can anchor junk, or an old state. So an anchor never replaces those before it. A
node reads all that are new to it, up to LOOKED_AT_MAX, and anchors again if the newest one does not match the ledgers' ends.

A node looks for anchors in the last 1,000 blocks. If there are more wrong anchors than it reads, they hide an older anchor until
the next one is made.
"""

import asyncio
import hashlib
import logging

from eth_hash.auto import keccak

from veil.base.identity import peer_id_text
from veil.base.types import Clock, Digest
from veil.cluster.channel.catching_up import CatchingUp
from veil.cluster.channel.contract import Anchor, AnchorContract
from veil.cluster.channel.forks import Fork, Forks
from veil.cluster.channel.ledgers import Ledgers
from veil.cluster.channel.members import Members
from veil.cluster.mesh.ports import Mesh
from veil.errors import InvalidInput, Refused, Unavailable, Untrusted
from veil.model.store.projection import Projection
from veil.model.wire.channel import AnchorData, LedgerHead
from veil.model.wire.codec import decode, encode
from veil.model.wire.merkle import root_of

log = logging.getLogger(__name__)

PERIOD_S = 600.0
TURN_S = 30.0
"""How much longer each member waits than the member ranked before it. It sends the anchor only if that member has not."""

LOOKED_AT_MAX = 16
"""How many of the newest anchors a node reads at once: 80 minutes of the junk that the contract's spacing lets through."""

COPIES = 2
"""How many other members get an anchor's data before the anchor is sent."""


def leaf_of(head: LedgerHead) -> Digest:
    """Returns a ledger head's Merkle leaf. It is hashed twice, so that no inner node can be passed off as a leaf."""
    return Digest(keccak(keccak(encode(head))))


class Anchoring:
    """Reads other members' anchors, and sends this node's. Each :meth:`sync` starts from the present state of the contract."""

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
        """The number of the newest anchor that this node has read or sent."""
        self._since_s = clock.monotonic_s()
        """When the last readable anchor arrived, or this node started. This node's turn is counted from then."""
        self._covered: tuple[LedgerHead, ...] = ()

    async def sync(self) -> None:
        """Reports forks, reads new anchors, and sends an anchor if it is this node's turn. Raises Unavailable."""
        await self._report_forks()
        last = await self._contract.last()
        if last != self._last:
            await self._read_new_anchors(last)
        if self._ledgers.ends() not in ((), self._covered) and self._is_due(last + 1):
            await self._anchor(last + 1)

    # others' anchors

    async def _read_new_anchors(self, last: int) -> None:
        """Reads the anchors that are new to this node. Only a readable anchor postpones this node's turn."""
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
        """Fetches the ledgers that ``heads`` show to be ahead.

        It asks each member at most once for each namespace that exists.
        """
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

    # this node's anchors

    def _is_due(self, number: int) -> bool:
        """True if it is this node's turn to send anchor ``number``. The members are ranked differently for each anchor."""
        ranked = sorted(self._members.alive(), key=lambda peer: hashlib.sha256(number.to_bytes(8, "big") + peer).digest())
        wait_s = PERIOD_S + TURN_S * ranked.index(self._members.own)
        return self._clock.monotonic_s() - self._since_s >= wait_s

    async def _anchor(self, number: int) -> None:
        heads = self._ledgers.ends()
        data = AnchorData(number=number, heads=heads)
        digest = await self._mesh.put(encode(data))
        leaves = _leaves(data)
        others = [peer for peer in self._members.alive() if peer != self._members.own][:COPIES]
        await asyncio.gather(*(self._mesh.push(digest, peer) for peer in others), return_exceptions=True)
        try:
            await self._contract.anchor(Anchor(number, root_of(leaves), len(leaves), digest))
        except Refused as error:
            log.info("anchor %d is another member's: %s", number, error.message)
            self._since_s += TURN_S
        else:
            log.info("anchored the ends of %d ledgers", len(heads))
            self._covered = heads
            self._last = number
            self._since_s = self._clock.monotonic_s()

    async def _report_forks(self) -> None:
        """Reports each detected fork to the contract. Every node of the operator that signed twice is liable for it."""
        while self._forks.found:
            await self._report_fork(self._forks.found[0])
            self._forks.found.pop(0)

    async def _report_fork(self, fork: Fork) -> None:
        for row in self._projection.nodes():
            if fork.operator == row.operator or any(fork.operator == former for former, _ in row.former):
                try:
                    await self._contract.fork(row.peer, fork.first, fork.second)
                    log.warning("%s has lost its stake", peer_id_text(row.peer))
                except (Refused, InvalidInput) as error:
                    log.info("the stake of %s stays: %s", peer_id_text(row.peer), error.message)


def _leaves(data: AnchorData) -> list[Digest]:
    return [leaf_of(head) for head in data.heads]
