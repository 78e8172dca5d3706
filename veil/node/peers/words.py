"""Exchanges the failure details that a signed renewal lacks (:mod:`veil.secrecy.placement.status.signed_renewals`).

A status itself omits the error texts ("words") of the runtime and of the image registry.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Mapping

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Clock, Generation, ObjectId, PeerId, ReplicaKey, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.words import OBJECTS_MAX, REPLICAS_MAX, ReplicaWords, WordsAnswer, WordsQuestion
from veil.node.instances.reports import InstanceReports
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

WORDS = "words/1"
WORDS_S = 5.0
"""How soon after a status the owner sees its failure details."""

DEADLINE_S = 5.0
ASKED_AGAIN_S = 60.0
"""When to ask again about an unchanged reason, whose details may have changed."""

FailureDetails = Mapping[ReplicaKey, tuple[str, str]]
"""The reason and the error text of each replica that has one."""


class MeshFailureDetails:
    """Answers home nodes. On a home node, :meth:`sync` asks for the details of failing replicas."""

    def __init__(
        self,
        *,
        identity: Identity,
        mesh: Mesh,
        access: Access,
        clock: Clock,
        here: Callable[[], FailureDetails],
        reports: InstanceReports,
    ) -> None:
        self._identity = identity
        self._mesh = mesh
        self._access = access
        self._clock = clock
        self._local_details = here
        self._reports = reports
        self._answered: dict[ReplicaKey, tuple[PeerId, str, float]] = {}
        """For each replica: which node gave the details, for which reason, and until when they are valid."""
        mesh.serve(WORDS, CheckedHandler(self._readable_workloads, self._serve))

    async def sync(self) -> None:
        """Asks the winners of failing replicas, with one request to each winner."""
        now_s = self._clock.monotonic_s()
        own = self._identity.peer_id
        troubled = {
            key: replica
            for key, replica in self._reports.failing_replicas().items()
            if own in self._access.homes(key.namespace_id)
        }
        self._answered = {key: answered for key, answered in self._answered.items() if key in troubled and now_s < answered[2]}
        asked: dict[PeerId, set[ReplicaKey]] = {}
        for key, (peer, status) in troubled.items():
            if key not in self._answered or self._answered[key][:2] != (peer, status.reason):
                asked.setdefault(peer, set()).add(key)
        answers = await asyncio.gather(*(self._ask(peer, keys) for peer, keys in asked.items()))
        for (peer, keys), details in zip(asked.items(), answers, strict=True):
            for key in keys & details.keys():  # a node is believed only about its own replicas
                reason, words = details[key]
                self._answered[key] = peer, reason, now_s + ASKED_AGAIN_S
                self._reports.explain(key, reason, words)

    async def _ask(self, peer: PeerId, keys: Collection[ReplicaKey]) -> FailureDetails:
        if peer == self._identity.peer_id:
            return self._local_details()
        objects = sorted({key.object_id for key in keys})
        question = encode(WordsQuestion(objects=tuple(objects[:OBJECTS_MAX])))
        try:
            answer = decode(await self._mesh.request(peer, WORDS, question, deadline_s=DEADLINE_S), WordsAnswer)
        except VeilError as error:
            log.info("%s does not report why its instances do not run: %s", peer_id_text(peer)[-8:], error.message)
            return {}
        return {_key(replica): (replica.reason, replica.words) for replica in answer.replicas}

    async def _readable_workloads(self, peer: PeerId, payload: bytes) -> set[ObjectId]:
        asked = map(ObjectId, decode(payload, WordsQuestion).objects)
        return {workload_id for workload_id in asked if self._access.readable_contents(WORDS, peer, namespace_of(workload_id))}

    async def _serve(self, readable: set[ObjectId]) -> bytes:
        details = [
            ReplicaWords(object_id=key.object_id, generation=key.generation, replica=key.replica, reason=reason, words=words)
            for key, (reason, words) in self._local_details().items()
            if key.object_id in readable
        ]
        return encode(WordsAnswer(replicas=tuple(details[:REPLICAS_MAX])))


def _key(replica: ReplicaWords) -> ReplicaKey:
    return ReplicaKey(ObjectId(replica.object_id), Generation(replica.generation), replica.replica)
