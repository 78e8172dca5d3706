"""The home node that acts notes what happens to GitSources as Kubernetes' Events, and the others fetch them from it.

They are notes for people, as those of Instances are (:mod:`veil.node.instances.events`, which forgets the old ones of both).
"""

import logging

import msgspec

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, PeerId
from veil.cluster.mesh.ports import MeshPeers
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.features.gitops.messages import EVENT_MAX_BYTES, EVENTS_MAX, SourceEvents, SourcesQuestion
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import namespace_id
from veil.node.ports.store import FeatureStore
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

SOURCE_EVENTS = "source-events/1"
ASK_DEADLINE_S = 5.0


class _Metadata(msgspec.Struct):
    name: str
    namespace: str


class _Source(msgspec.Struct):
    kind: str
    name: str
    namespace: str
    uid: str
    apiVersion: str  # noqa: N815 - as Kubernetes has it


class _Event(msgspec.Struct, kw_only=True):
    """Holds what is taken from another node: exactly the fields that are read here."""

    metadata: _Metadata
    involvedObject: _Source  # noqa: N815
    type: str
    reason: str
    message: str
    count: int
    firstTimestamp: str  # noqa: N815
    lastTimestamp: str  # noqa: N815
    source: dict[str, str]


class EventsOfSources:
    """Serves and fetches the GitSources' events of the namespaces of which this node is a home."""

    def __init__(self, *, mesh: MeshPeers, access: Access, store: FeatureStore) -> None:
        self._mesh = mesh
        self._access = access
        self._store = store
        self.serve = CheckedHandler(self._check, self._answer)

    async def fetch(self, namespace: str, peer: PeerId) -> None:
        """Fetches and stores the Events of ``peer``.

        Nothing depends on them, so after a failure they come with the next change.
        """
        question = encode(SourcesQuestion(namespace=namespace_id(namespace)))
        try:
            answer = decode(await self._mesh.request(peer, SOURCE_EVENTS, question, deadline_s=ASK_DEADLINE_S), SourceEvents)
            events = [msgspec.json.decode(event, type=_Event) for event in answer.events]
        except (VeilError, msgspec.DecodeError, UnicodeDecodeError) as error:
            log.info("%s does not report the events of the GitSources in %s: %s", peer_id_text(peer)[-8:], namespace, error)
            return
        with self._store.batch():
            for event in events:
                if (event.involvedObject.kind, event.metadata.namespace) == ("GitSource", namespace):
                    self._store.put({"apiVersion": "v1", "kind": "Event", **msgspec.to_builtins(event)})

    async def _check(self, sender: PeerId, payload: bytes) -> NamespaceId:
        """Returns the namespace that :data:`SOURCE_EVENTS` asks about. Raises Forbidden, WireInvalid."""
        wanted = decode(payload, SourcesQuestion).namespace
        self._access.check(SOURCE_EVENTS, sender, wanted)
        return wanted

    async def _answer(self, wanted: NamespaceId) -> bytes:
        events = [event for event in self._store.list("Event") if event["involvedObject"]["kind"] == "GitSource"]
        events = [event for event in events if namespace_id(event["metadata"]["namespace"]) == wanted]
        newest = sorted(events, key=lambda event: str(event["lastTimestamp"]))[-EVENTS_MAX:]
        texts = [msgspec.json.encode(event) for event in newest]
        return encode(SourceEvents(events=tuple(text for text in texts if len(text) <= EVENT_MAX_BYTES)))
