"""Marks a node down on the chain when all members see it dead. A running node removes its own mark.

SWIM is each node's own view. A mark is the same for every reader, so no round counts on a dead node or waits for it. A mark needs
the signatures of operators of k organisations (:meth:`veil.cluster.chain.ports.Chain.mark_down`). Members take turns to collect
them, in the order in which coordinators are ranked, one lease apart.

Each signer checks for itself that SWIM has reported the node dead for a whole lease, that no lease of the node is left, and that
the signer is not the one that is cut off. It signs the incarnation that died, or one above the registry's lower bound for that
node if that is higher, so that no node can make itself impossible to mark.

A marked node returns by answering in the mesh with a higher incarnation, and sending that to the registry. Signatures for lower
incarnations are invalid afterwards.
"""

import asyncio
import logging
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from veil.base.identity import peer_id_text
from veil.base.types import Address, ObjectId, PeerId
from veil.cluster.chain.ports import Chain
from veil.cluster.mesh.budget import Bucket, Buckets
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.errors import Conflict, VeilError
from veil.model.store.rows import MEMBER_STATUSES, NodeRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.down_marks import MarkDownAnswer, MarkDownQuestion
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.ranking import shard_of

log = logging.getLogger(__name__)

MARK_DOWN = "mark-down/1"
CHECK_S = 1.0
ASK_DEADLINE_S = 5.0

MARKS_OF_PEER = 2
MARKS_OF_PEER_PER_S = 1 / 3600
"""Limits how often this node marks the same member down: twice in a burst, then once an hour.

Each mark costs this operator a transaction.
"""

MARKS = 10
MARKS_PER_S = 10 / 3600
"""Limits the marks of all nodes together: 10 in a burst, 10 an hour. Beyond that, the member of the next rank sends them."""

RETURNS = 3
RETURNS_PER_S = 1 / 600
"""Limits how often this node removes its own mark: 3 times in a burst, 6 times an hour."""

PEERS_MAX = 1024
"""For how many members the node remembers the rate of its marks."""


@dataclass(slots=True)
class _Death:
    """Remembers a member that SWIM holds dead here."""

    incarnation: int
    since_s: float
    ask_s: float = 0.0
    """The earliest time of the next attempt to mark the member."""
    signed: tuple[int, bytes] | None = None
    """The incarnation that this operator signed, and its signature, once it was asked for."""


class DownMarks:
    """Marks dead members down and brings this node back, level-triggered.

    ``holds_lease`` says whether a node still has a lease here that is not over.
    """

    def __init__(self, *, local: Local, mesh: Mesh, chain: Chain, holds_lease: Callable[[PeerId], bool]) -> None:
        self._local = local
        self._mesh = mesh
        self._chain = chain
        self._holds_lease = holds_lease
        self._deaths: dict[PeerId, _Death] = {}
        self._own_mark: tuple[int, float] | None = None
        """The mark against this node, and since when it is seen (monotonic)."""
        self._marks = Buckets[PeerId](MARKS_OF_PEER, MARKS_OF_PEER_PER_S, PEERS_MAX, local.now)
        self._all_marks = Bucket.full(MARKS, MARKS_PER_S, local.now())
        self._returns = Bucket.full(RETURNS, RETURNS_PER_S, local.now())
        mesh.serve(MARK_DOWN, CheckedHandler(self._check, self._serve))

    async def sync(self) -> None:
        """Comes back if this node is marked; else marks the members that it is this node's turn to mark."""
        members = self._track_deaths()
        own = members.get(self._local.peer)
        if own is None or self._chain.standstill:
            return
        if own.down_incarnation is not None:
            await self._come_back(own.down_incarnation, members)
            return
        self._own_mark = None
        for peer in [peer for peer in self._deaths if self._is_due(peer, members)]:
            await self._mark(peer, members)

    # what is seen from here

    def _track_deaths(self) -> dict[PeerId, NodeRow]:
        """Notes since when each dead member has been dead, and returns all members of the registry.

        A member that this node has never heard of does not count: it may have left on purpose, or be about to join.
        """
        rows = self._local.view.nodes()
        members = {row.peer: row for row in rows if row.proven and row.status in MEMBER_STATUSES}
        heard = (member for member in self._mesh.members() if member.incarnation and member.peer in members)
        dead = {member.peer: member.incarnation for member in heard if member.state is PeerState.DEAD}
        now_s = self._local.now()
        for peer, incarnation in dead.items():
            death = self._deaths.get(peer)
            if death is None or death.incarnation != incarnation:
                self._deaths[peer] = _Death(incarnation, now_s)
        self._deaths = {peer: death for peer, death in self._deaths.items() if peer in dead}
        return members

    def _live_members(self, members: dict[PeerId, NodeRow]) -> set[PeerId]:
        """Returns the members that are up and not marked, this node included."""
        up = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        return {peer for peer in members.keys() & up if members[peer].down_incarnation is None} | {self._local.peer}

    def _is_cut_off(self, members: dict[PeerId, NodeRow]) -> bool:
        """True if this node sees at most half of the unmarked members, so the fault may be its own."""
        unmarked = {peer for peer, row in members.items() if row.down_incarnation is None} | {self._local.peer}
        return 2 * len(self._live_members(members)) <= len(unmarked)

    def _refusal_reason(self, peer: PeerId, members: dict[PeerId, NodeRow]) -> str:
        """Returns why this node does not sign that ``peer`` is dead; empty if it does sign."""
        row = members.get(peer)
        death = self._deaths.get(peer)
        if row is None:
            return "NotMember"
        if row.down_incarnation is not None:
            return "AlreadyMarked"
        if death is None:
            return "NotDead"
        if self._local.now() - death.since_s < self._local.settings.lease_s or self._holds_lease(peer):
            return "HeardRecently"
        if members[self._local.peer].down_incarnation is not None or self._is_cut_off(members):
            return "CutOff"
        return ""

    # marking

    def _is_due(self, peer: PeerId, members: dict[PeerId, NodeRow]) -> bool:
        """True if it is this node's turn to mark ``peer``: each live member ranked before it has had one lease to do so."""
        death = self._deaths[peer]
        now_s = self._local.now()
        lease_s = self._local.settings.lease_s
        if now_s < death.ask_s or self._refusal_reason(peer, members):
            return False
        turn = list(self._rank_signers(peer, members)).index(self._local.peer)
        return now_s - death.since_s >= (1 + turn) * lease_s

    def _rank_signers(self, peer: PeerId, members: dict[PeerId, NodeRow]) -> Iterator[PeerId]:
        """Yields the members that may collect and sign, in the order of the shard that ``peer`` hashes to, newcomers last."""
        ranking = self._local.ranking
        alive = self._live_members(members)
        order = ranking.ranks(shard_of(ObjectId(peer)), ranking.term())
        yield from (signer for signer in order if signer in alive)
        yield from sorted(alive - set(order))

    async def _mark(self, peer: PeerId, members: dict[PeerId, NodeRow]) -> None:
        """Tries once to mark ``peer`` down. After a failure, the next try is one lease later."""
        death = self._deaths[peer]
        name = peer_id_text(peer)[-8:]
        death.ask_s = self._local.now() + self._local.settings.lease_s
        try:
            incarnation = await self._incarnation_to_sign(peer, death)
            needed = await self._chain.down_signers()
            signatures = {members[self._local.peer].organisation: await self._sign(peer, death, incarnation)}
            await self._collect_signatures(signatures, peer, incarnation, needed, members)
            if len(signatures) < needed:
                log.info("%s seems dead, but only %d of %d organisations confirm it", name, len(signatures), needed)
            elif not self._refusal_reason(peer, self._track_deaths()) and self._may_pay(peer):
                await self._chain.mark_down(peer, incarnation, list(signatures.values()))
                log.warning("%s is marked down at incarnation %d, by %d organisations", name, incarnation, needed)
        except Conflict as error:
            log.info("%s is not marked down: %s", name, error.message)
        except VeilError as error:
            log.warning("%s is not marked down: %s: %s", name, error.reason, error.message)

    def _may_pay(self, peer: PeerId) -> bool:
        now_s = self._local.now()
        if not self._marks.take(peer):
            return False
        if self._all_marks.take(1, now_s):
            return True
        self._marks.give_back(peer)
        return False

    async def _incarnation_to_sign(self, peer: PeerId, death: _Death) -> int:
        """Returns the incarnation to sign, which is the same for every member that sees this death."""
        return max(death.incarnation, await self._chain.down_floor(peer) + 1)

    async def _collect_signatures(
        self, signatures: dict[Address, bytes], peer: PeerId, incarnation: int, needed: int, members: dict[PeerId, NodeRow]
    ) -> None:
        """Adds signatures to ``signatures``, by organisation, until ``needed`` have signed; each is verified."""
        waiting = [signer for signer in self._rank_signers(peer, members) if signer != self._local.peer]
        while len(signatures) < needed and waiting:
            asked: dict[Address, PeerId] = {}
            for signer in waiting:
                organisation = members[signer].organisation
                if organisation not in signatures and organisation not in asked and len(signatures) + len(asked) < needed:
                    asked[organisation] = signer
            if not asked:
                break
            waiting = [signer for signer in waiting if signer not in asked.values()]
            answers = await asyncio.gather(*(self._ask(signer, peer, incarnation) for signer in asked.values()))
            for (organisation, signer), signature in zip(asked.items(), answers, strict=True):
                if self._chain.mark_down_signer(peer, incarnation, signature) == members[signer].operator:
                    signatures[organisation] = signature
                elif signature:
                    log.warning("%s gave a signature that is not its operator's", peer_id_text(signer)[-8:])

    async def _ask(self, signer: PeerId, peer: PeerId, incarnation: int) -> bytes:
        question = encode(MarkDownQuestion(peer=peer, incarnation=incarnation))
        try:
            answer = decode(await self._mesh.request(signer, MARK_DOWN, question, deadline_s=ASK_DEADLINE_S), MarkDownAnswer)
        except VeilError as error:
            log.info("%s does not report whether a node is dead: %s", peer_id_text(signer)[-8:], error.message)
            return b""
        if answer.reason:
            log.info("%s does not consider %s dead: %s", peer_id_text(signer)[-8:], peer_id_text(peer)[-8:], answer.reason)
        return answer.signature

    async def _sign(self, peer: PeerId, death: _Death, incarnation: int) -> bytes:
        """Returns this operator's signature. It is cached for each death, because signing may need another machine."""
        if death.signed is None or death.signed[0] != incarnation:
            death.signed = incarnation, await self._chain.sign_mark_down(peer, incarnation)
        return death.signed[1]

    async def _check(self, sender: PeerId, payload: bytes) -> tuple[MarkDownQuestion, dict[PeerId, NodeRow]] | RefusalReply:
        question = decode(payload, MarkDownQuestion)
        members = self._track_deaths()
        if sender not in members or self._local.peer not in members:
            return RefusalReply(encode(MarkDownAnswer(signature=b"", reason="NotMember")))
        return question, members

    async def _serve(self, request: tuple[MarkDownQuestion, dict[PeerId, NodeRow]]) -> bytes:
        question, members = request
        peer = PeerId(question.peer)
        if reason := self._refusal_reason(peer, members):
            return encode(MarkDownAnswer(signature=b"", reason=reason))
        death = self._deaths[peer]
        incarnation = await self._incarnation_to_sign(peer, death)
        if question.incarnation != incarnation or self._refusal_reason(peer, self._track_deaths()):
            return encode(MarkDownAnswer(signature=b"", reason="OtherIncarnation"))
        return encode(MarkDownAnswer(signature=await self._sign(peer, death, incarnation), reason=""))

    # the way back

    async def _come_back(self, marked: int, members: dict[PeerId, NodeRow]) -> None:
        """Removes this node's down mark, unless the node is cut off and would be marked again.

        It uses the incarnation with which it refuted its death in the mesh. If the mesh has seen no such death, it waits for one
        lease, and uses the incarnation after the marked one.
        """
        now_s = self._local.now()
        if self._own_mark is None or self._own_mark[0] != marked:
            self._own_mark = (marked, now_s)
        own = next(member.incarnation for member in self._mesh.members() if member.peer == self._local.peer)
        waited = now_s - self._own_mark[1] >= self._local.settings.lease_s
        if self._is_cut_off(members) or not (own > marked or waited) or not self._returns.take(1, now_s):
            return
        self._own_mark = (marked, now_s)
        try:
            await self._chain.mark_up(self._local.peer, max(own, marked + 1))
            log.warning("this node was marked down at incarnation %d, and is back at %d", marked, max(own, marked + 1))
        except Conflict as error:
            log.info("this node's down mark could not be removed: %s", error.message)
