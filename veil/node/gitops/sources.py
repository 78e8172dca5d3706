"""One home node acts for a namespace's GitSources, and the other home nodes show what it reports.

The first home node that is alive acts: only its controllers see the sources. The others ask it for the statuses, so that people
hear the same wherever they ask, and the one that takes over knows what was tried. What it must know, the last applied commit and
what was applied, is on the chain.
"""

import logging
from collections.abc import Callable

import msgspec

from veil.access.access import Access
from veil.errors import VeilError
from veil.identity import peer_id_text
from veil.manifest.git_sources import RECORDED
from veil.manifest.withheld import withheld_from
from veil.mesh.ports import Mesh, PeerState
from veil.node.gitops.events import EventsOfSources
from veil.objects.resharing import whose_turn
from veil.store.objects import ObjectStore
from veil.store.projection import Projection
from veil.store.rows import MEMBER_STATUSES
from veil.types import Obj, PeerId
from veil.wire.codec import decode, encode
from veil.wire.objects import object_id
from veil.wire.peers.sources import SOURCES_MAX, STATUS_MAX_BYTES, SourcesAnswer, SourcesQuestion, SourceStatus

log = logging.getLogger(__name__)

SOURCES = "sources/1"
SOURCES_S = 2.0
"""How old a status may be on a home node that does not act."""

ASK_DEADLINE_S = 5.0


class Sources:
    """Decides for which namespaces this node acts.

    ``on_turn`` is called when this node acts for other namespaces than before. :meth:`sync` is level-triggered.
    """

    def __init__(
        self, *, mesh: Mesh, projection: Projection, access: Access, store: ObjectStore, on_turn: Callable[[], None]
    ) -> None:
        self._mesh = mesh
        self._projection = projection
        self._access = access
        self._store = store
        self._on_turn = on_turn
        self._ours: frozenset[str] = frozenset()
        self._events = EventsOfSources(mesh=mesh, access=access, store=store)
        mesh.serve(SOURCES, self._serve)

    def acts(self, obj: Obj) -> bool:
        """True if this node is in charge of a GitSource, a CronJob, or work that ends: since the last :meth:`sync`, and still."""
        namespace = obj["metadata"].get("namespace", "")
        readable = not withheld_from(obj)  # not yet, where this home node is new
        return readable and namespace in self._ours and self._acting(namespace) == self._mesh.peer_id

    async def sync(self) -> None:
        """Finds out whose turn it is, and asks the nodes that act."""
        acting = {space["metadata"]["name"]: self._acting(space["metadata"]["name"]) for space in self._store.list("Namespace")}
        ours = frozenset(name for name, peer in acting.items() if peer == self._mesh.peer_id)
        if ours != self._ours:
            self._ours = ours
            self._on_turn()
        for namespace in {source["metadata"]["namespace"] for source in self._store.list("GitSource")}:
            peer = acting.get(namespace)
            if peer is not None and peer != self._mesh.peer_id and self._mesh.peer_id in self._homes(namespace):
                await self._ask(namespace, peer)

    def _homes(self, namespace: str) -> tuple[PeerId, ...]:
        return self._projection.namespace(object_id(namespace, "")[:16]).homes

    def _acting(self, namespace: str) -> PeerId | None:
        states = {member.peer: member.state for member in self._mesh.members()}
        return whose_turn(self._homes(namespace), lambda peer: self._may_live(peer, states.get(peer)))

    def _may_live(self, peer: PeerId, state: PeerState | None) -> bool:
        """Who is registered and not heard of yet counts as alive: a node that starts takes nothing over."""
        if state is None:
            row = self._projection.node(peer)
            return row is not None and row.status in MEMBER_STATUSES
        return state in (PeerState.ALIVE, PeerState.SUSPECT)

    # telling

    async def _serve(self, sender: PeerId, payload: bytes) -> bytes:
        wanted = decode(payload, SourcesQuestion).namespace
        self._access.check(SOURCES, sender, wanted)
        found = []
        for source in self._store.list("GitSource"):
            of = object_id(source["metadata"]["namespace"], source["metadata"]["name"])
            told = {key: value for key, value in (source.get("status") or {}).items() if key not in RECORDED}
            status = msgspec.json.encode(told)
            if of[:16] == wanted and len(status) <= STATUS_MAX_BYTES:
                found.append(SourceStatus(object_id=of, status=status))
        return encode(SourcesAnswer(sources=tuple(found[:SOURCES_MAX])))

    async def _ask(self, namespace: str, peer: PeerId) -> None:
        """What was shown stays while there is no answer."""
        from veil.manifest.validation.schema_errors import schema_errors  # with jsonschema, which most nodes never need

        question = encode(SourcesQuestion(namespace=object_id(namespace, "")[:16]))
        try:
            answer = decode(await self._mesh.request(peer, SOURCES, question, deadline_s=ASK_DEADLINE_S), SourcesAnswer)
            told = {source.object_id: msgspec.json.decode(source.status, type=Obj) for source in answer.sources}
        except (VeilError, msgspec.DecodeError, UnicodeDecodeError) as error:
            log.info("%s does not report the status of the GitSources in %s: %s", peer_id_text(peer)[-8:], namespace, error)
            return
        is_news = False
        with self._store.batch():
            for source in self._store.list("GitSource", namespace):
                status, known = told.get(object_id(namespace, source["metadata"]["name"])), source.get("status") or {}
                if not status:
                    continue
                told_of = {**source, "status": {**status, **{key: value for key, value in known.items() if key in RECORDED}}}
                if schema_errors(told_of, "GitSource"):
                    log.warning("%s reports an invalid status for a GitSource in %s", peer_id_text(peer)[-8:], namespace)
                    continue
                is_news = is_news or told_of["status"] != known
                self._store.put(told_of)
        if is_news:
            await self._events.fetch(namespace, peer)
