"""Sends a new update to every member. A member that misses it finds out when it compares its ledgers with another's."""

import asyncio
import logging

from veil.base.concurrency.task_set import TaskSet
from veil.base.types import NamespaceId, PeerId
from veil.cluster.channel.authority import majority
from veil.cluster.channel.catching_up import CatchingUp
from veil.cluster.channel.checking import Checking
from veil.cluster.channel.collecting import TooFewReceipts
from veil.cluster.channel.forks import Forks
from veil.cluster.channel.ledgers import Ledgers
from veil.cluster.channel.members import Members
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, signature_judged_later
from veil.errors import Conflict, VeilError
from veil.model.wire.channel import Attested
from veil.model.wire.codec import decode, encode

log = logging.getLogger(__name__)

CERTIFIED = "channel-certified/1"
TELL_DEADLINE_S = 3.0

AT_ONCE = 32
"""To how many members an update is sent at a time."""


class Spreading:
    """Sends certified updates to other members, and receives theirs."""

    def __init__(
        self,
        *,
        mesh: Mesh,
        members: Members,
        ledgers: Ledgers,
        checking: Checking,
        catching_up: CatchingUp,
        forks: Forks,
    ) -> None:
        self._mesh = mesh
        self._members = members
        self._ledgers = ledgers
        self._checking = checking
        self._catching_up = catching_up
        self._forks = forks
        self._tasks = TaskSet()
        mesh.serve(CERTIFIED, CheckedHandler(signature_judged_later, self._receive_update))

    async def close(self) -> None:
        await self._tasks.close()

    def tell(self, attested: Attested) -> None:
        """Sends the update to every member that is alive, in the background."""
        self._tasks.start(self._tell_all(encode(attested)), name="spread an update")

    async def _tell_all(self, payload: bytes) -> None:
        at_once = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - only this call fills it

        async def tell(peer: PeerId) -> None:
            async with at_once:
                await self._send_to(peer, payload)

        await asyncio.gather(*(tell(peer) for peer in self._members.alive() if peer != self._members.own))

    async def deliver(self, namespace: NamespaceId) -> None:
        """Returns once a majority of the organisations has the ledger, which then outlives this node. Raises TooFewReceipts."""
        head = self._ledgers.of(namespace).head
        assert head is not None, "a ledger without an update"
        seats = self._members.reachable_organisations()
        payload = encode(head)
        count = sum(await asyncio.gather(*(self._send_to(seat.peer, payload) for seat in seats)))
        if count < majority(self._members.organisations()):
            raise TooFewReceipts(f"only {count} organisations have the update")

    async def _send_to(self, peer: PeerId, payload: bytes) -> bool:
        """Sends an update to one member. True if the member has answered."""
        try:
            await self._mesh.request(peer, CERTIFIED, payload, deadline_s=TELL_DEADLINE_S)
        except VeilError as error:
            log.debug("an update did not reach a member: %s", error.message)
            return False
        return True

    async def _receive_update(self, request: AdmittedRequest[bytes]) -> bytes:
        attested = decode(request.body, Attested)
        self._forks.see(attested)
        ledger = self._ledgers.of(attested.update.namespace)
        if attested.update.number > ledger.number:
            await self._checking.check(attested, attested.update.rows)
            try:
                self._ledgers.take(attested)
            except Conflict:
                await self._catching_up.read(request.sender, attested.update.namespace)
        return b""
