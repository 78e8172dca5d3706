"""Collects a majority's receipts for an update: from the first home node that is alive, then from the others at once.

Whoever finds that another update took the number helps that one through first. So nothing waits for a writer that has ended,
and home nodes never stand half against half for longer than one of them is away.
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing

from veil.channel.authority import Seat, majority
from veil.channel.checking import Checking
from veil.channel.home import RECEIPT, Reasons
from veil.channel.members import Members
from veil.channel.quorum import StandbyQuorum
from veil.channel.signatures import ChannelSignatures
from veil.errors import Conflict, Forbidden, Unavailable, VeilError
from veil.identity import peer_id_text
from veil.mesh.ports import Mesh
from veil.types import PeerId
from veil.wire.channel import Attested, ReceiptAnswer
from veil.wire.codec import decode, encode

log = logging.getLogger(__name__)

ASK_DEADLINE_S = 3.0


class TooFewReceipts(Unavailable):
    """No majority of the home nodes signs now: the chain is the way."""


class Taken(Conflict):
    """``instead`` has the number, or some home nodes hold it for that."""

    instead: Attested


class LedgerBehind(Conflict):
    """``peer`` knows a newer state than this node, or another one."""

    peer: PeerId


class Collecting:
    """For any update, whoever wrote it."""

    def __init__(
        self, mesh: Mesh, members: Members, checking: Checking, signatures: ChannelSignatures, quorum: StandbyQuorum
    ) -> None:
        self._quorum = quorum
        self._mesh = mesh
        self._members = members
        self._checking = checking
        self._signatures = signatures

    async def __call__(self, proposal: Attested, *, insist: bool = False) -> Attested:
        """With receipts of a majority. Raises TooFewReceipts, Taken, Behind, Forbidden.

        ``insist``: ask all of them, though some hold another update that nobody can help through.
        """
        seats = self._members.seats(proposal.update.namespace)
        alive = set(self._members.alive())
        here = await self._quorum.signers() if self._members.is_standby else [seat for seat in seats if seat.peer in alive]
        if len(here) < majority(seats):
            raise TooFewReceipts(
                f"{len(here)} of {len(seats)} home nodes are reachable" if seats else "the namespace has no home nodes",
                hint="a transaction on the chain still works, but takes longer",
            )
        verdicts: dict[Seat, ReceiptAnswer] = {}
        for group in (here[:1], here[1:]):
            async with aclosing(self._ask(proposal, group)) as answers:
                async for seat, verdict in answers:
                    verdicts[seat] = verdict
                    if self._signatures.receiver_of(proposal.update, verdict.receipt) == seat.operator:
                        proposal = self._checking.joined(proposal, [verdict.receipt], seats)
                    signed = self._checking.receivers(proposal)
                    if sum(one.operator in signed for one in seats) >= majority(seats):
                        return proposal
            if not insist and any(verdict.reason == Reasons.TAKEN for verdict in verdicts.values()):
                break  # the others would only be halved
            if (
                self._members.is_standby
                and len(here) == majority(seats)
                and here[0].operator not in self._checking.receivers(proposal)
            ):
                break  # each one is needed, and no block could end a tie
        raise self._why(verdicts, len(seats))

    async def _ask(self, proposal: Attested, seats: Iterable[Seat]) -> AsyncGenerator[tuple[Seat, ReceiptAnswer], None]:
        """Their answers as they come; who gives none is left out."""
        asked = {asyncio.create_task(self._verdict(proposal, seat)): seat for seat in seats}
        try:
            waiting = set(asked)
            while waiting:
                done, waiting = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    if (verdict := task.result()) is not None:
                        yield asked[task], verdict
        finally:
            for task in asked:
                task.cancel()

    async def _verdict(self, proposal: Attested, seat: Seat) -> ReceiptAnswer | None:
        try:
            return decode(
                await self._mesh.request(seat.peer, RECEIPT, encode(proposal), deadline_s=ASK_DEADLINE_S), ReceiptAnswer
            )
        except VeilError as error:
            log.info("%s gives no receipt: %s", peer_id_text(seat.peer)[-8:], error.message)
            return None

    def _why(self, verdicts: dict[Seat, ReceiptAnswer], seats: int) -> VeilError:
        """What was said that helps most."""
        said = {verdict.reason: (seat, verdict) for seat, verdict in verdicts.items()}
        if Reasons.FORBIDDEN in said:
            return Forbidden(said[Reasons.FORBIDDEN][1].message, hint="sign with the account that may do this, or ask its owner")
        if Reasons.TAKEN in said and (instead := said[Reasons.TAKEN][1].instead) is not None:
            taken = Taken("another update came first")
            taken.instead = instead
            return taken
        if Reasons.STALE in said:
            behind = LedgerBehind(said[Reasons.STALE][1].message)
            behind.peer = said[Reasons.STALE][0].peer
            return behind
        given = sum(bool(verdict.receipt) for verdict in verdicts.values())
        told = "; ".join(dict.fromkeys(verdict.message for verdict in verdicts.values() if verdict.message))
        return TooFewReceipts(f"{given} of {seats} home nodes signed" + (f": {told}" if told else ""))
