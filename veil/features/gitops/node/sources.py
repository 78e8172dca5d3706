"""One home node acts for a namespace's GitSources, and the other home nodes show what it reports.

Only the acting home node's controllers see the sources. The others ask it for the statuses, so that people hear the same wherever
they ask, and the one that takes over knows what was tried. What it must know, the last applied commit and what was applied, is on
the chain.
"""

import logging

import msgspec

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, Obj, PeerId, namespace_of
from veil.cluster.mesh.ports import MeshPeers
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.features.gitops.messages import SOURCES_MAX, STATUS_MAX_BYTES, SourcesAnswer, SourcesQuestion, SourceStatus
from veil.features.gitops.node.events import EventsOfSources
from veil.model.manifest.git_sources import RECORDED
from veil.model.store.names import object_of
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import namespace_id
from veil.node.ports.store import FeatureStore
from veil.secrecy.access.access import Access
from veil.secrecy.homes.acting import ActingHome

log = logging.getLogger(__name__)

SOURCES = "sources/1"
SOURCES_S = 2.0
"""How old a status may be on a home node that does not act."""

ASK_DEADLINE_S = 5.0


class Sources:
    """Serves the statuses of GitSources, and fetches them from the acting home nodes. :meth:`sync` is level-triggered."""

    def __init__(self, *, mesh: MeshPeers, access: Access, store: FeatureStore, acting: ActingHome) -> None:
        self._mesh = mesh
        self._access = access
        self._store = store
        self._acting = acting
        self.events = EventsOfSources(mesh=mesh, access=access, store=store)
        self.serve = CheckedHandler(self._check, self._answer)

    async def sync(self) -> None:
        """Asks the nodes that act for the namespaces of which this node is another home."""
        for name in {source["metadata"]["namespace"] for source in self._store.list("GitSource")}:
            namespace = namespace_id(name)
            peer = self._acting.of(namespace)
            if peer is not None and peer != self._mesh.peer_id and self._mesh.peer_id in self._access.homes(namespace):
                await self._ask(name, peer)

    async def _check(self, sender: PeerId, payload: bytes) -> NamespaceId:
        """Returns the namespace that :data:`SOURCES` asks about. Raises Forbidden, WireInvalid."""
        wanted = decode(payload, SourcesQuestion).namespace
        self._access.check(SOURCES, sender, wanted)
        return wanted

    async def _answer(self, wanted: NamespaceId) -> bytes:
        statuses = []
        for source in self._store.list("GitSource"):
            source_id = object_of(source)
            fields = {key: value for key, value in (source.get("status") or {}).items() if key not in RECORDED}
            status = msgspec.json.encode(fields)
            if namespace_of(source_id) == wanted and len(status) <= STATUS_MAX_BYTES:
                statuses.append(SourceStatus(object_id=source_id, status=status))
        return encode(SourcesAnswer(sources=tuple(statuses[:SOURCES_MAX])))

    async def _ask(self, namespace: str, peer: PeerId) -> None:
        """Fetches and stores the statuses that ``peer`` reports. Without an answer, the last ones stay."""
        from veil.model.manifest.validation.schema_errors import schema_errors  # with jsonschema, which most nodes never need

        question = encode(SourcesQuestion(namespace=namespace_id(namespace)))
        try:
            answer = decode(await self._mesh.request(peer, SOURCES, question, deadline_s=ASK_DEADLINE_S), SourcesAnswer)
            reported = {source.object_id: msgspec.json.decode(source.status, type=Obj) for source in answer.sources}
        except (VeilError, msgspec.DecodeError, UnicodeDecodeError) as error:
            log.info("%s does not report the status of the GitSources in %s: %s", peer_id_text(peer)[-8:], namespace, error)
            return
        is_news = False
        with self._store.batch():
            for source in self._store.list("GitSource", namespace):
                status = reported.get(object_of(source))
                current = source.get("status") or {}
                if not status:
                    continue
                updated = {**source, "status": {**status, **{key: value for key, value in current.items() if key in RECORDED}}}
                if schema_errors(updated, "GitSource"):
                    log.warning("%s reports an invalid status for a GitSource in %s", peer_id_text(peer)[-8:], namespace)
                    continue
                is_news = is_news or updated["status"] != current
                self._store.put(updated)
        if is_news:
            await self.events.fetch(namespace, peer)
