"""Exchanges with nodes before 0.9.0 why Instances do not run. Later ones have that in the status record.

What a winner tells everybody of a sealed template has none of the runtime's or the registry's own words.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Mapping

from veil.access.access import Access
from veil.errors import VeilError
from veil.identity import Identity, peer_id_text
from veil.mesh.ports import Mesh
from veil.node.instances.reports import InstanceReports
from veil.types import Clock, Generation, ObjectId, PeerId, ReplicaKey, namespace_of
from veil.wire.codec import decode, encode
from veil.wire.peers.words import OBJECTS_MAX, REPLICAS_MAX, ReplicaWords, WordsAnswer, WordsQuestion

log = logging.getLogger(__name__)

WORDS = "words/1"
WORDS_S = 5.0
"""How soon after its status the owner reads the words."""

DEADLINE_S = 5.0
ASKED_AGAIN_S = 60.0
"""The same trouble may have other words by then."""

Told = Mapping[ReplicaKey, tuple[str, str]]
"""Reason and words of each replica that this node has something to say of."""


class MeshWords:
    """Answers home nodes. Where this node is one, :meth:`sync` asks for the words of what is in trouble."""

    def __init__(
        self, *, identity: Identity, mesh: Mesh, access: Access, clock: Clock, here: Callable[[], Told], reports: InstanceReports
    ) -> None:
        self._identity = identity
        self._mesh = mesh
        self._access = access
        self._clock = clock
        self._here = here
        self._reports = reports
        self._known: dict[ReplicaKey, tuple[PeerId, str, float]] = {}
        """By replica: who told the words for which reason, and until when they are good."""
        mesh.serve(WORDS, self._serve)

    async def sync(self) -> None:
        """Asks the winners of what is in trouble, each once for all that it has."""
        now_s, own = self._clock.monotonic_s(), self._identity.peer_id
        troubled = {key: one for key, one in self._reports.troubled().items() if own in self._access.homes(key.namespace_id)}
        self._known = {key: known for key, known in self._known.items() if key in troubled and now_s < known[2]}
        asked: dict[PeerId, set[ReplicaKey]] = {}
        for key, (peer, status) in troubled.items():
            if key not in self._known or self._known[key][:2] != (peer, status.reason):
                asked.setdefault(peer, set()).add(key)
        answers = await asyncio.gather(*(self._ask(peer, keys) for peer, keys in asked.items()))
        for (peer, keys), told in zip(asked.items(), answers, strict=True):
            for key in keys & told.keys():  # of others' replicas it has nothing to say
                reason, words = told[key]
                self._known[key] = peer, reason, now_s + ASKED_AGAIN_S
                self._reports.explain(key, reason, words)

    async def _ask(self, peer: PeerId, keys: Collection[ReplicaKey]) -> Told:
        if peer == self._identity.peer_id:
            return self._here()
        objects = sorted({key.object_id for key in keys})
        question = encode(WordsQuestion(objects=tuple(objects[:OBJECTS_MAX])))
        try:
            answer = decode(await self._mesh.request(peer, WORDS, question, deadline_s=DEADLINE_S), WordsAnswer)
        except VeilError as error:
            log.info("%s does not report why its instances do not run: %s", peer_id_text(peer)[-8:], error.message)
            return {}
        return {_key(one): (one.reason, one.words) for one in answer.replicas}

    async def _serve(self, peer: PeerId, payload: bytes) -> bytes:
        asked = map(ObjectId, decode(payload, WordsQuestion).objects)
        readable = {one for one in asked if self._access.told(WORDS, peer, namespace_of(one))}
        told = [
            ReplicaWords(object_id=key.object_id, generation=key.generation, replica=key.replica, reason=reason, words=words)
            for key, (reason, words) in self._here().items()
            if key.object_id in readable
        ]
        return encode(WordsAnswer(replicas=tuple(told[:REPLICAS_MAX])))


def _key(one: ReplicaWords) -> ReplicaKey:
    return ReplicaKey(ObjectId(one.object_id), Generation(one.generation), one.replica)
