"""Finds the organisations that sign for a standby channel now: those that see the chain stand at the same block.

A writer asks before anything is signed, so a write that finds too few is refused for good.
"""

import asyncio
import logging

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.channel.authority import Seat, standby_majority
from veil.cluster.channel.members import Members
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import VeilError

log = logging.getLogger(__name__)

STANDS = "channel-stands/1"
"""This request is empty. The answer is the last block's number in 8 bytes, or empty while blocks come."""

ASK_DEADLINE_S = 2.0
ASK_AGAIN_S = 0.5
NOTICED_WITHIN_S = 15.0
"""How much later than this node another one may notice a standstill."""


class StandbyQuorum:
    """Asks the organisations' seats, and answers other writers."""

    def __init__(self, mesh: Mesh, members: Members) -> None:
        self._mesh = mesh
        self._members = members
        mesh.serve(STANDS, CheckedHandler(any_member, self._serve))

    async def signers(self) -> list[Seat]:
        """Returns the seats that see this node's standstill, in the registry's order."""
        return [seat for seat, agrees in (await self._ask()).items() if agrees]

    async def is_reached(self) -> bool:
        """True once a majority sees this node's standstill. It waits for that only while a majority answers."""
        now = asyncio.get_running_loop().time
        until_s = now() + NOTICED_WITHIN_S
        needed = standby_majority(self._members.organisations())
        while self._members.stands() and now() < until_s:
            answers = await self._ask()
            if sum(answers.values()) >= needed:
                return True
            if len(answers) < needed:
                break
            await asyncio.sleep(ASK_AGAIN_S)
        return False

    async def _ask(self) -> dict[Seat, bool]:
        """Returns whether each seat that answers agrees."""
        seats = self._members.reachable_organisations()
        answers = await asyncio.gather(*(self._answer_of(seat.peer) for seat in seats))
        return {seat: answer == self._block() for seat, answer in zip(seats, answers, strict=True) if answer is not None}

    async def _answer_of(self, peer: PeerId) -> bytes | None:
        try:
            return await self._mesh.request(peer, STANDS, b"", deadline_s=ASK_DEADLINE_S)
        except VeilError as error:
            log.info("%s does not say whether the chain stands: %s", peer_id_text(peer)[-8:], error.message)
            return None

    async def _serve(self, request: AdmittedRequest[bytes]) -> bytes:
        return self._block() if self._members.stands() else b""

    def _block(self) -> bytes:
        return self._members.block.to_bytes(8, "big")
