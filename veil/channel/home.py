"""A home node signs a receipt for an update: it has stored the update, and signs no other one with that number.

It looks at everything itself: that the writer may write, that the update is what the newest state makes of it, that its number is
free. The signature is made after the update is on disk here. A node that ends in between signs for the same one again when it is
asked, and for nothing else.
"""

import logging
from collections.abc import Awaitable, Callable

from veil.channel.authority import Authority
from veil.channel.checking import Checking
from veil.channel.drafting import is_drafted
from veil.channel.journal import ChannelJournal
from veil.channel.state import ChannelState
from veil.errors import Conflict, DeadlineExceeded, Untrusted, VeilError
from veil.mesh.ports import Mesh
from veil.types import NamespaceId, PeerId
from veil.wire.channel import Attested, ReceiptAnswer
from veil.wire.codec import decode, digest, encode

log = logging.getLogger(__name__)

RECEIPT = "channel-receipt/1"

SEEN_WITHIN_S = 2.0
"""How long a newer block is waited for, which the writer has seen, when an update does not fit to what this node has."""

SPREAD_WITHIN_S = 0.2
"""How long the update before is waited for, which its writer has told everybody of: it may come after the next one."""

CatchUp = Callable[[PeerId, NamespaceId], Awaitable[None]]
"""Read a namespace's ledger from a member, if it is ahead there."""


class Reasons:
    """Why there is no receipt."""

    NOT_HOME = "NotHome"
    FORBIDDEN = "Forbidden"
    STALE = "Stale"
    TAKEN = "Taken"
    ABSTAINS = "Abstains"


class Home:
    """This node's part as a home node of whichever namespaces it is one."""

    def __init__(
        self,
        *,
        mesh: Mesh,
        state: ChannelState,
        journal: ChannelJournal,
        checking: Checking,
        catch_up: CatchUp,
    ) -> None:
        self._projection = state.projection
        self._members = state.members
        self._journal = journal
        self._ledgers = state.ledgers
        self._checking = checking
        self._signatures = state.signatures
        self._forks = state.forks
        self._catch_up = catch_up
        mesh.serve(RECEIPT, self._serve)

    async def _serve(self, sender: PeerId, payload: bytes) -> bytes:
        return encode(await self.judge(sender, decode(payload, Attested)))

    async def judge(self, sender: PeerId, proposal: Attested) -> ReceiptAnswer:
        """This node's receipt for ``proposal``, or why there is none."""
        self._forks.see(proposal)
        namespace, before = proposal.update.namespace, proposal.update.before
        known = (before, digest(proposal.update))
        if not await self._until(lambda: self._ledgers.of(namespace).digest in known, SPREAD_WITHIN_S):
            await self._catch_up(sender, namespace)
        refusal = self._refusal(proposal)
        if refusal is not None and refusal.reason == Reasons.STALE and self._members.block < proposal.update.block:
            await self._until(lambda: self._members.block >= proposal.update.block, SEEN_WITHIN_S)
            refusal = self._refusal(proposal)
        return refusal or ReceiptAnswer(receipt=await self._signatures.receive(proposal.update))

    async def confirm(self, head: Attested) -> bytes:
        """This node's receipt for the newest update of a ledger, for who cannot tell whose the others are; empty for none."""
        seats = self._members.seats(head.update.namespace)
        own = next((seat for seat in seats if seat.peer == self._members.own), None)
        if own is None or own.operator in self._checking.receivers(head) or self._journal.sign(head) is not None:
            return b""
        return await self._signatures.receive(head.update)

    async def _until(self, holds: Callable[[], bool], timeout_s: float) -> bool:
        try:
            await self._projection.wait_until(holds, timeout_s)
        except DeadlineExceeded:
            return False
        return True

    def _refusal(self, proposal: Attested) -> ReceiptAnswer | None:
        """None once the update is on disk here, under a number that is its own."""
        update = proposal.update
        ledger, seats = self._ledgers.of(update.namespace), self._members.seats(update.namespace)
        if self._members.own not in {seat.peer for seat in seats}:
            return ReceiptAnswer(reason=Reasons.NOT_HOME, message="this node does not sign for that namespace")
        if not self._members.signs_at(update.block):
            return ReceiptAnswer(reason=Reasons.ABSTAINS, message="this node does not see the chain stand at that block")
        if self._journal.is_new:
            return ReceiptAnswer(
                reason=Reasons.ABSTAINS, message="this node has not yet learned what happened before its journal began"
            )
        if digest(update) != ledger.digest and not self._journal.has_signed(update):
            try:
                self._require_newest(proposal)
            except VeilError as error:
                reason = Reasons.STALE if isinstance(error, Conflict) else Reasons.FORBIDDEN
                return ReceiptAnswer(reason=reason, message=error.message[:500], instead=ledger.head)
        taken = self._journal.sign(proposal)
        if taken is None:
            return None
        if digest(taken.update) == digest(update):
            return ReceiptAnswer(
                reason=Reasons.ABSTAINS, message="this node may have signed for another update before it lost its journal"
            )
        return ReceiptAnswer(reason=Reasons.TAKEN, message="another update came first", instead=taken)

    def _require_newest(self, proposal: Attested) -> None:
        """Raises Conflict when the update was made of an older state, or a newer one, than this node's; Forbidden, Untrusted."""
        update = proposal.update
        self._checking.check_writer(proposal, Authority(self._projection, self._members.block))
        ledger = self._ledgers.of(update.namespace)
        series = self._members.series(update.namespace)
        if not is_drafted(update, ledger, self._projection, generation=series, standby=self._members.is_standby):
            raise Conflict("the update is based on another state than this node's")
        try:
            ledger.after(update)
        except Untrusted as error:
            raise Conflict(error.message) from error
