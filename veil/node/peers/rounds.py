"""Coordinators remember the rounds of a workload, and home nodes ask for them when a user wants to see them."""

import asyncio
import logging
from collections.abc import Callable, Iterable

from veil.errors import VeilError
from veil.identity import Identity, peer_id_text
from veil.mesh.ports import Mesh
from veil.node.view import NodeView
from veil.placement.coordinator.notes import Noted
from veil.types import Obj, ObjectId, PeerId, namespace_of, rfc3339
from veil.wire.codec import decode, encode
from veil.wire.objects import object_id
from veil.wire.peers.round_notes import NOTES_MAX, RoundNote, RoundsAnswer, RoundsQuestion

log = logging.getLogger(__name__)

ROUNDS = "rounds/1"
DEADLINE_S = 3.0


class MeshRounds:
    """Implements the API's RoundSource, and answers other nodes.

    ``noted`` gives what this node coordinated of a workload, ``coordinators`` who may coordinate it now.
    """

    def __init__(
        self,
        *,
        identity: Identity,
        mesh: Mesh,
        view: NodeView,
        noted: Callable[[ObjectId], list[Noted]],
        coordinators: Callable[[ObjectId], Iterable[PeerId]],
    ) -> None:
        self._identity = identity
        self._mesh = mesh
        self._view = view
        self._noted = noted
        self._coordinators = coordinators
        mesh.serve(ROUNDS, self._serve)

    async def rounds(self, namespace: str, workload: str) -> list[Obj]:
        """Returns the workload's rounds, the newest first.

        Of a coordinator that does not answer, or has restarted, there is nothing.
        """
        wanted = object_id(namespace, workload)
        others = [peer for peer in self._coordinators(wanted) if peer != self._identity.peer_id]
        answers = await asyncio.gather(*(self._ask(peer, wanted) for peer in others))
        notes = [(self._identity.peer_id, note) for note in self._own(wanted)]
        notes += [(peer, note) for peer, found in zip(others, answers, strict=True) for note in found]
        return [self._shown(*one) for one in sorted(notes, key=lambda one: (one[1].opened_s, one[1].round), reverse=True)]

    async def _ask(self, peer: PeerId, wanted: ObjectId) -> tuple[RoundNote, ...]:
        try:
            answer = await self._mesh.request(peer, ROUNDS, encode(RoundsQuestion(object_id=wanted)), deadline_s=DEADLINE_S)
            return decode(answer, RoundsAnswer).notes
        except VeilError as error:
            log.info("%s reports nothing about a workload's rounds: %s", peer_id_text(peer)[-8:], error.message)
            return ()

    async def _serve(self, peer: PeerId, payload: bytes) -> bytes:
        wanted = ObjectId(decode(payload, RoundsQuestion).object_id)
        self._view.access.check(ROUNDS, peer, namespace_of(wanted))
        return encode(RoundsAnswer(notes=self._own(wanted)))

    def _own(self, wanted: ObjectId) -> tuple[RoundNote, ...]:
        return tuple(_message(noted) for noted in self._noted(wanted)[-NOTES_MAX:])

    def _shown(self, coordinator: PeerId, note: RoundNote) -> Obj:
        steps = sorted(note.steps_ms.items(), key=lambda one: one[1])
        return {
            "round": note.round.hex(),
            "coordinator": self._named(coordinator),
            "generation": note.generation,
            "replicas": list(note.replicas),
            "epoch": note.epoch,
            "openedAt": rfc3339(note.opened_s),
            "candidates": note.candidates,
            "leftOut": [{**self._named(PeerId(peer)), "reason": reason} for peer, reason in note.left_out],
            "steps": [{"step": step, "afterMilliseconds": after} for step, after in steps],
            "outcome": note.outcome,
            "message": note.message,
        }

    def _named(self, peer: PeerId) -> Obj:
        row = next((row for row in self._view.nodes() if row.peer == peer), None)
        return {"node": row.name if row else "", "peer": peer_id_text(peer)}


def _message(noted: Noted) -> RoundNote:
    return RoundNote(
        round=noted.round,
        generation=noted.generation,
        replicas=tuple(noted.replicas),
        epoch=noted.epoch,
        opened_s=noted.opened_s,
        candidates=noted.candidates,
        left_out=tuple(noted.left_out),
        steps_ms=dict(noted.steps_ms),
        outcome=noted.outcome,
        message=noted.message[:200],
    )
