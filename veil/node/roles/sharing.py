"""The nodes of one organisation fetch each other's roles over the mesh. Neither the chain nor another member gets them.

A node that starts may have missed a revocation, so its bindings count only once it has caught up with the others.
"""

import asyncio
import logging
import math
from collections.abc import Callable

from veil.base.identity import peer_id_text
from veil.base.types import Clock, PeerId
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, RefusalReply
from veil.errors import LimitExceeded, VeilError, WireInvalid
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.peers.roles import RolesAnswer, RolesQuestion
from veil.secrecy.access.role_book import RoleBook

log = logging.getLogger(__name__)

ROLES = "roles/1"

CATCH_UP_MAX_S = 30.0
"""How long a node that starts waits for the others. Then it goes by what it has: they may be off for good."""

REFRESH_S = 30.0
"""How often a node asks another that has announced no news; once more for each further NODES_PER_REFRESH nodes."""

NODES_PER_REFRESH = 16

SCOPES_PER_PASS_MAX = 256
"""How many scopes a node fetches from one other before the rest get their turn.

A *scope* has the roles and bindings of one namespace, or those of the whole cluster.
"""


class RoleSharing:
    """Shares ``book`` with ``others``. :meth:`sync` is level-triggered, and ``wake`` asks for a call of it."""

    def __init__(
        self, book: RoleBook, mesh: Mesh, others: Callable[[], set[PeerId]], clock: Clock, wake: Callable[[], None]
    ) -> None:
        self.book = book
        self._mesh = mesh
        self._others = others
        self._clock = clock
        self._wake = wake
        self._began_s = math.inf
        self._due_s: dict[PeerId, float] = {}
        self._announced: dict[PeerId, int] = {}
        """The book's count of writes at the last whole exchange with each node."""
        self.is_current = False

    async def sync(self) -> None:
        """Asks the nodes that have news, have not heard of ours, or were not asked for long."""
        now_s = self._clock.monotonic_s()
        members = self._mesh.members()
        self._began_s = min(self._began_s, now_s)
        self.book.forget_ended()
        self.book.save_again()
        others = self._others()
        present = others & {member.peer for member in members if member.state in (PeerState.ALIVE, PeerState.SUSPECT)}
        self._due_s = {peer: due_s for peer, due_s in self._due_s.items() if peer in present and due_s > now_s}
        due = [peer for peer in present if peer not in self._due_s or self._announced.get(peer) != self.book.write_count]
        self._due_s |= dict.fromkeys(due, now_s + REFRESH_S * math.ceil(len(others) / NODES_PER_REFRESH))
        await asyncio.gather(*map(self._ask, due))
        self.is_current |= others <= self._announced.keys() or now_s - self._began_s >= CATCH_UP_MAX_S

    async def _ask(self, peer: PeerId) -> None:
        try:
            if await self._fetch(peer):
                return
        except VeilError as error:
            log.info("%s does not send its roles: %s", peer_id_text(peer)[-8:], error.message)
        self._due_s.pop(peer, None)

    async def _fetch(self, peer: PeerId) -> bool:
        """Fetches the roles that ``peer`` has and this node lacks. True if nothing is left to fetch."""
        count = self.book.write_count
        received = list[bytes]()
        is_whole = True
        for _ in range(SCOPES_PER_PASS_MAX):
            question = RolesQuestion(
                known=(*self.book.scopes(), *received), has_news=not received and self._announced.get(peer) != count
            )
            if not (reply := await self._mesh.request(peer, ROLES, encode(question))):
                return False
            answer = decode(reply, RolesAnswer)
            if answer.scope is None:
                self._announced[peer] = count
                self.is_current |= answer.is_current
                return is_whole
            received.append(sha256(encode(answer.scope)))
            try:
                is_whole &= self.book.hear(answer.scope)
            except (WireInvalid, LimitExceeded) as error:  # revocations in other scopes still have to arrive
                log.warning("the roles of %r from %s are ignored: %s", answer.scope.namespace, peer_id_text(peer)[-8:], error)
        return False

    async def check(self, sender: PeerId, payload: bytes) -> AdmittedRequest[RolesQuestion] | RefusalReply:
        """Admits :data:`ROLES` from the organisation's other nodes. Raises WireInvalid."""
        if sender not in self._others():
            return RefusalReply(b"")  # no fault: a new node can ask before this one has read of it
        return AdmittedRequest(sender, decode(payload, RolesQuestion))

    async def answer(self, request: AdmittedRequest[RolesQuestion]) -> bytes:
        sender, question = request
        scopes = self.book.scopes()
        known = set(question.known)
        if question.has_news and not known <= scopes.keys():
            self._due_s.pop(sender, None)
            self._wake()
        scope = next((scope for digest, scope in scopes.items() if digest not in known), None)
        return encode(RolesAnswer(scope=scope, is_current=self.is_current))
