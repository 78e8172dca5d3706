"""Asks for the turns of the replicas that are to leave this node, again and again: a refusal takes a turn back.

A *turn* is a replica's permission to leave now. A namespace with PodDisruptionBudgets waits for a home node, unless a deadline
would end its replicas all at once. Otherwise a node that gives no verdict only delays the drain, which then takes its own turns.
"""

import asyncio
import logging
from collections import defaultdict

from veil.base.types import NamespaceId, PeerId, ReplicaKey
from veil.cluster.mesh.ports import Handler
from veil.errors import VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.moves import MOVE_TURNS, TURNS_MAX, MoveVerdict, TurnsAnswer, TurnsQuestion
from veil.node.moves.judge import anchored_budgets
from veil.node.parts.core_parts import CoreParts
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.ranking import shard_of

log = logging.getLogger(__name__)

ASK_DEADLINE_S = 3.0

UNJUDGED_MAX_S = 60.0
"""How long a replica waits for a verdict: enough for a node to restart and hear its holders, or to be found dead."""


class TurnRequests:
    """Asks for turns, and passes the answers to the node's drain. ``own`` answers where this node gives the turns itself."""

    def __init__(self, node: CoreParts, own: Handler) -> None:
        self._state = node.state
        self._draining = node.replicas.draining
        self._local = node.replicas.placement.local
        self._own = own
        self._judged_s: dict[ReplicaKey, float] = {}
        """When each replica had its last verdict, or began to wait."""

    async def sync(self) -> None:
        """Asks once for each replica that is to leave. Level-triggered."""
        self._judged_s = {key: self._judged_s.get(key, self._local.now()) for key in self._draining.wanting_turns()}
        questions = defaultdict[tuple[PeerId, NamespaceId], list[ReplicaKey]](list)
        for key in self._judged_s:
            workload = find_workload(self._state.view, key.object_id)
            if workload is None or workload.envelope.pool:  # a pool's place runs nothing
                self._draining.apply_verdict(key, "Granted")
            elif (judge := self._judge_of(key)) is not None:
                questions[judge, key.namespace_id].append(key)
            else:
                self._go_without_verdict(key)
        await asyncio.gather(*(self._ask(*asked, keys[:TURNS_MAX]) for asked, keys in questions.items()))

    def _judge_of(self, key: ReplicaKey) -> PeerId | None:
        acting = self._state.acting
        ranking = self._local.ranking
        home = acting.of(key.namespace_id)
        if home is not None or self._needs_home(key):
            return home
        return acting.among(ranking.coordinators(shard_of(key.object_id), ranking.term()))

    def _needs_home(self, key: ReplicaKey) -> bool:
        return key not in self._draining.under_notice and bool(anchored_budgets(self._state.projection, key.namespace_id))

    def _go_without_verdict(self, key: ReplicaKey) -> None:
        self._draining.apply_verdict(key, "BudgetUnknown" if self._needs_home(key) else "Unjudged")

    async def _ask(self, judge: PeerId, namespace: NamespaceId, keys: list[ReplicaKey]) -> None:
        question = encode(TurnsQuestion(namespace, tuple((key.object_id, key.generation, key.replica) for key in keys)))
        verdicts: dict[ReplicaKey, MoveVerdict] = {}
        try:
            if judge == self._local.peer:
                answer = await self._own(judge, question)
            else:
                answer = await self._state.mesh.request(judge, MOVE_TURNS, question, deadline_s=ASK_DEADLINE_S)
            verdicts = dict(zip(keys, decode(answer, TurnsAnswer).verdicts, strict=False))
        except VeilError as error:
            log.debug("replicas get no turn to leave: %s", error.message)
        for key in keys:
            if (verdict := verdicts.get(key, "Unjudged")) != "Unjudged":
                self._judged_s[key] = self._local.now()
                self._draining.apply_verdict(key, verdict)
            elif self._local.now() - self._judged_s[key] >= UNJUDGED_MAX_S:
                self._go_without_verdict(key)
