"""Collects a majority's receipts for an update: from the first home node that is alive, then from the others at once.

A writer that finds that another update took the number completes that update first. So nothing waits for a writer that has
stopped, and the home nodes are never split in half for longer than one of them is away.
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.channel.authority import Seat, majority
from veil.cluster.channel.checking import Checking
from veil.cluster.channel.home import RECEIPT, Reasons
from veil.cluster.channel.members import Members
from veil.cluster.channel.signatures import ChannelSignatures
from veil.cluster.mesh.ports import Mesh
from veil.errors import Conflict, Forbidden, Unavailable, VeilError
from veil.model.wire.channel import Attested, ReceiptAnswer
from veil.model.wire.codec import decode, encode

log = logging.getLogger(__name__)

ASK_DEADLINE_S = 3.0


class TooFewReceipts(Unavailable):
    """No majority of the home nodes signs now, so the write has to go to the chain."""


class Taken(Conflict):
    """The update ``instead`` has the number, or some home nodes have reserved the number for it."""

    instead: Attested


class LedgerBehind(Conflict):
    """``peer`` knows a newer or a different state than this node."""

    peer: PeerId


class Collecting:
    """Collects receipts for an update of any writer."""

    def __init__(self, mesh: Mesh, members: Members, checking: Checking, signatures: ChannelSignatures) -> None:
        self._mesh = mesh
        self._members = members
        self._checking = checking
        self._signatures = signatures

    async def __call__(self, proposal: Attested, *, insist: bool = False) -> Attested:
        """Returns ``proposal`` with the receipts of a majority. Raises TooFewReceipts, Taken, LedgerBehind, Forbidden.

        With ``insist`` it asks all home nodes, even if some hold another update that cannot be completed.
        """
        seats = self._members.seats(proposal.update.namespace)
        alive = set(self._members.alive())
        reachable = [seat for seat in seats if seat.peer in alive]
        if len(reachable) < majority(seats):
            raise TooFewReceipts(
                f"{len(reachable)} of {len(seats)} home nodes are reachable" if seats else "the namespace has no home nodes",
                hint="a transaction on the chain still works, but takes longer",
            )
        verdicts: dict[Seat, ReceiptAnswer] = {}
        for group in (reachable[:1], reachable[1:]):
            async with aclosing(self._ask(proposal, group)) as answers:
                async for seat, verdict in answers:
                    verdicts[seat] = verdict
                    if self._signatures.receiver_of(proposal.update, verdict.receipt) == seat.operator:
                        proposal = self._checking.joined(proposal, [verdict.receipt], seats)
                    signed = self._checking.receivers(proposal)
                    if sum(signer.operator in signed for signer in seats) >= majority(seats):
                        return proposal
            if not insist and any(verdict.reason == Reasons.TAKEN for verdict in verdicts.values()):
                break  # asking the others would only split them between two updates
        raise self._most_useful_error(verdicts, len(seats))

    async def _ask(self, proposal: Attested, seats: Iterable[Seat]) -> AsyncGenerator[tuple[Seat, ReceiptAnswer]]:
        """Yields the seats' answers as they come. A seat that gives none is left out."""
        seat_by_task = {asyncio.create_task(self._verdict(proposal, seat)): seat for seat in seats}
        try:
            waiting = set(seat_by_task)
            while waiting:
                done, waiting = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    if (verdict := task.result()) is not None:
                        yield seat_by_task[task], verdict
        finally:
            for task in seat_by_task:
                task.cancel()

    async def _verdict(self, proposal: Attested, seat: Seat) -> ReceiptAnswer | None:
        try:
            return decode(
                await self._mesh.request(seat.peer, RECEIPT, encode(proposal), deadline_s=ASK_DEADLINE_S), ReceiptAnswer
            )
        except VeilError as error:
            log.info("%s gives no receipt: %s", peer_id_text(seat.peer)[-8:], error.message)
            return None

    def _most_useful_error(self, verdicts: dict[Seat, ReceiptAnswer], seats: int) -> VeilError:
        """Returns the error for the refusal that helps the writer most."""
        by_reason = {verdict.reason: (seat, verdict) for seat, verdict in verdicts.items()}
        if Reasons.FORBIDDEN in by_reason:
            return Forbidden(
                by_reason[Reasons.FORBIDDEN][1].message, hint="sign with the account that may do this, or ask its owner"
            )
        if Reasons.TAKEN in by_reason and (instead := by_reason[Reasons.TAKEN][1].instead) is not None:
            taken = Taken("another update came first")
            taken.instead = instead
            return taken
        if Reasons.STALE in by_reason:
            behind = LedgerBehind(by_reason[Reasons.STALE][1].message)
            behind.peer = by_reason[Reasons.STALE][0].peer
            return behind
        receipt_count = sum(bool(verdict.receipt) for verdict in verdicts.values())
        messages = "; ".join(dict.fromkeys(verdict.message for verdict in verdicts.values() if verdict.message))
        return TooFewReceipts(f"{receipt_count} of {seats} home nodes signed" + (f": {messages}" if messages else ""))
