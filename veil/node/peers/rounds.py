"""Coordinators remember the rounds of a workload, and home nodes ask for them when a user wants to see them."""

import asyncio
import logging
from collections.abc import Callable, Iterable

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Obj, ObjectId, PeerId, namespace_of, rfc3339
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.round_notes import NOTES_MAX, RoundNote, RoundsAnswer, RoundsQuestion
from veil.node.view import NodeView
from veil.secrecy.placement.coordinator.notes import RoundSummary

log = logging.getLogger(__name__)

ROUNDS = "rounds/1"
DEADLINE_S = 3.0


class MeshRounds:
    """Implements the API's RoundSource, and answers other nodes.

    ``own_rounds`` returns the rounds of a workload that this node coordinated. ``coordinators`` returns the nodes that may
    coordinate it now.
    """

    def __init__(
        self,
        *,
        identity: Identity,
        mesh: Mesh,
        view: NodeView,
        own_rounds: Callable[[ObjectId], list[RoundSummary]],
        coordinators: Callable[[ObjectId], Iterable[PeerId]],
    ) -> None:
        self._identity = identity
        self._mesh = mesh
        self._view = view
        self._own_rounds = own_rounds
        self._coordinators = coordinators
        mesh.serve(ROUNDS, CheckedHandler(self._check, self._serve))

    async def rounds(self, namespace: str, workload: str) -> list[Obj]:
        """Returns the workload's rounds, the newest first; none on a node that may not view it.

        The rounds of a coordinator that does not answer, or has restarted, are missing.
        """
        workload_id = self._view.workload_id(namespace, workload)
        if not self._view.shows_replicas(self._identity.peer_id, workload_id):
            return []
        others = [peer for peer in self._coordinators(workload_id) if peer != self._identity.peer_id]
        answers = await asyncio.gather(*(self._ask(peer, workload_id) for peer in others))
        notes = [(self._identity.peer_id, note) for note in self._own_notes(workload_id)]
        notes += [(peer, note) for peer, answer in zip(others, answers, strict=True) for note in answer]
        notes.sort(key=lambda entry: (entry[1].opened_s, entry[1].round), reverse=True)
        return [self._format_round(coordinator, note) for coordinator, note in notes]

    async def _ask(self, peer: PeerId, workload_id: ObjectId) -> tuple[RoundNote, ...]:
        try:
            answer = await self._mesh.request(peer, ROUNDS, encode(RoundsQuestion(object_id=workload_id)), deadline_s=DEADLINE_S)
            return decode(answer, RoundsAnswer).notes
        except VeilError as error:
            log.info("%s reports nothing about a workload's rounds: %s", peer_id_text(peer)[-8:], error.message)
            return ()

    async def _check(self, peer: PeerId, payload: bytes) -> ObjectId:
        workload_id = ObjectId(decode(payload, RoundsQuestion).object_id)
        self._view.access.check(ROUNDS, peer, namespace_of(workload_id))
        return workload_id

    async def _serve(self, workload_id: ObjectId) -> bytes:
        return encode(RoundsAnswer(notes=self._own_notes(workload_id)))

    def _own_notes(self, workload_id: ObjectId) -> tuple[RoundNote, ...]:
        return tuple(_to_message(summary) for summary in self._own_rounds(workload_id)[-NOTES_MAX:])

    def _format_round(self, coordinator: PeerId, note: RoundNote) -> Obj:
        steps = sorted(note.steps_ms.items(), key=lambda step: step[1])
        return {
            "round": note.round.hex(),
            "coordinator": self._describe_node(coordinator),
            "generation": note.generation,
            "replicas": list(note.replicas),
            "epoch": note.epoch,
            "openedAt": rfc3339(note.opened_s),
            "candidates": note.candidates,
            "leftOut": [{**self._describe_node(PeerId(peer)), "reason": reason} for peer, reason in note.left_out],
            "steps": [{"step": step, "afterMilliseconds": after} for step, after in steps],
            "outcome": note.outcome,
            "message": note.message,
        }

    def _describe_node(self, peer: PeerId) -> Obj:
        row = next((row for row in self._view.nodes() if row.peer == peer), None)
        return {"node": row.name if row else "", "peer": peer_id_text(peer)}


def _to_message(summary: RoundSummary) -> RoundNote:
    return RoundNote(
        round=summary.round,
        generation=summary.generation,
        replicas=tuple(summary.replicas),
        epoch=summary.epoch,
        opened_s=summary.opened_s,
        candidates=summary.candidates,
        left_out=tuple(summary.left_out),
        steps_ms=dict(summary.steps_ms),
        outcome=summary.outcome,
        message=summary.message[:200],
    )
