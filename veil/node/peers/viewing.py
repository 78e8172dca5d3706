"""Lets a viewer's node show the parts of a namespace that are sealed to its home nodes.

An account with the right to view a namespace (`veil namespace rights grant … view`, ``viewers``) reads through a node that it
operates. That node polls a home node for the keys to sealed parts and for the replicas' statuses. The home node checks the right
on the chain for every request. A key is tried on the part that the chain names by digest, so a home node can withhold a part but
cannot forge one. When the right ends, the viewer's node forgets what it has opened. That cannot undo what people have read.
"""

import logging
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from veil.base.identity import peer_id_text
from veil.base.types import Digest, Generation, NamespaceId, ObjectId, PeerId, ReplicaKey, Secret, namespace_of
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler
from veil.errors import Forbidden, Unavailable, VeilError
from veil.model.store.envelopes import envelope_of
from veil.model.store.organisations import is_among, organisations_for
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.views import VIEW_REPLICAS_MAX, ViewAnswer, ViewedReplica, ViewedWorkload, ViewQuestion
from veil.node.instances.reports import InstanceReports
from veil.node.view import NodeView
from veil.secrecy.access.access import Access
from veil.secrecy.access.table import Party
from veil.secrecy.objects.contents import Contents

log = logging.getLogger(__name__)

VIEW = "view/1"
VIEW_S = 5.0
"""How often a viewer's node asks. Winners renew their leases at home nodes at the same rate."""

ASK_DEADLINE_S = 5.0
PAGE_MAX_BYTES = 1024 * 1024
"""A page of the answer ends with the workload that takes it beyond this size."""

PAGES_MAX = 1024
"""How many pages of one namespace are read before the home node is given up."""

_ASKING = {Party.VIEWER, Party.HOME}
"""The roles that decide whether a node asks: a viewer does, unless it is also a home node."""

Workloads = dict[ObjectId, Envelope]


@dataclass(slots=True)
class _NamespaceView:
    """Holds what is shown of one namespace."""

    pages: dict[bytes, tuple[Digest, ViewAnswer]] = field(default_factory=dict)
    """The pages, by the id after which each begins."""
    keys: dict[Digest, bytes] = field(default_factory=dict)
    life: bytes = b""
    """Tells the namespace whose keys were asked for apart from others that had its name (:mod:`veil.model.store.name_reuse`)."""
    replicas: set[tuple[ObjectId, int, int]] = field(default_factory=set)

    def workloads(self) -> Iterator[ViewedWorkload]:
        for _, answer in self.pages.values():
            yield from answer.workloads or ()


class Viewing:
    """Answers viewers' nodes, and shows home nodes' answers if this node is a viewer's. :meth:`sync` is level-triggered.

    ``on_keys`` is called when the set of sealed parts that can be opened changes. A home node's status is ignored for a workload
    that this node ``coordinates``, and for a replica whose holder it ``hears`` as a deputy: its own is newer.
    """

    def __init__(
        self,
        *,
        mesh: Mesh,
        projection: Projection,
        access: Access,
        contents: Contents,
        reports: InstanceReports,
        coordinates: Callable[[ObjectId], bool],
        hears: Callable[[PeerId, ReplicaKey], bool],
        on_keys: Callable[[], None],
    ) -> None:
        self._mesh = mesh
        self._projection = projection
        self._access = access
        self._contents = contents
        self._reports = reports
        self._coordinates = coordinates
        self._hears = hears
        self._on_keys = on_keys
        self._views: dict[NamespaceId, _NamespaceView] = {}
        self._take_changes = NodeView(projection, key_epoch=lambda: None).follow_changes()
        self._viewable: dict[NamespaceId, tuple[PeerId, ...]] = {}
        self._by_namespace: dict[NamespaceId, Workloads] = {}
        mesh.serve(VIEW, CheckedHandler(self._check, self._serve))

    def shows(self, object_id: ObjectId) -> bool:
        """True if this node shows the workload's replicas as a viewer, from a home node's answer."""
        return namespace_of(object_id) in self._views and bool(self._views[namespace_of(object_id)].pages)

    def shown_namespaces(self) -> set[NamespaceId]:
        """Returns the namespaces for whose workloads :meth:`shows` is true."""
        return {namespace for namespace, view in self._views.items() if view.pages}

    def lists(self, key: ReplicaKey) -> bool:
        """True if the last answer of a home node has this replica."""
        view = self._views.get(namespace_of(key.object_id))
        return view is not None and key in view.replicas

    async def sync(self) -> None:
        """Asks for every namespace that this node may view and is no home of, and forgets what it may not view any more."""
        self._follow_changes()
        viewable = self._viewable
        for namespace in [namespace for namespace in self._views if namespace not in viewable]:
            self._show(namespace, self._views.pop(namespace), _NamespaceView())
        for namespace, homes in viewable.items():
            await self._ask(namespace, homes)

    def _follow_changes(self) -> None:
        changed = self._take_changes()
        if changed is None:
            self._viewable = self._viewable_namespaces()
            self._by_namespace = {}
            changed = [row.object_id for row in self._projection.objects(KINDS["Workload"])]
        for workload_id in changed:
            workloads = self._by_namespace.setdefault(namespace_of(workload_id), {})
            workloads.pop(workload_id, None)
            row = self._projection.object(KINDS["Workload"], workload_id)
            if row is not None and not row.deleting and (envelope := envelope_of(row)) is not None:
                workloads[workload_id] = envelope

    def _viewable_namespaces(self) -> dict[NamespaceId, tuple[PeerId, ...]]:
        """Returns the home nodes of each namespace that this node may view and is no home node of."""
        viewable = {}
        for row in self._projection.objects(KINDS["Namespace"]):
            namespace = namespace_of(row.object_id)
            homes = self._projection.namespace(namespace).homes
            if homes and self._access.parties(self._mesh.peer_id, namespace) & _ASKING == {Party.VIEWER}:
                viewable[namespace] = homes
        return viewable

    # asking

    async def keys_of_homes(self, namespace: NamespaceId) -> dict[Digest, bytes]:
        """Returns the keys to workloads' parts that the namespace's other home nodes give, unchecked."""
        keys: dict[Digest, bytes] = {}
        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE} - {self._mesh.peer_id}
        for home in (home for home in self._access.homes(namespace) if home in alive):
            try:
                keys = self._build_view(namespace, b"", await self._fetch_pages(namespace, home, _NamespaceView())).keys | keys
            except VeilError as error:
                log.debug("%s does not return its keys: %s", peer_id_text(home)[-8:], error.message)
        return keys

    async def _ask(self, namespace: NamespaceId, homes: tuple[PeerId, ...]) -> None:
        """Shows the answer of the first home node that gives one. If none does, the last view stays."""
        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        before = self._views.setdefault(namespace, _NamespaceView())
        life = self._projection.life(namespace).name
        for home in (home for home in homes if home in alive):
            try:
                pages = await self._fetch_pages(namespace, home, before)
            except VeilError as error:
                log.info("%s does not return the sealed objects that it can read: %s", peer_id_text(home)[-8:], error.message)
                continue
            now = self._build_view(namespace, life, pages)
            self._views[namespace] = now
            self._show(namespace, before, now)
            return

    async def _fetch_pages(
        self, namespace: NamespaceId, home: PeerId, before: _NamespaceView
    ) -> dict[bytes, tuple[Digest, ViewAnswer]]:
        """Returns all pages of the namespace. Raises the mesh's errors, WireInvalid, Unavailable."""
        pages: dict[bytes, tuple[Digest, ViewAnswer]] = {}
        after = b""
        for _ in range(PAGES_MAX):
            cached = before.pages.get(after)
            question = ViewQuestion(namespace=namespace, after=after, known=cached[0] if cached else b"")
            raw = await self._mesh.request(home, VIEW, encode(question), deadline_s=ASK_DEADLINE_S)
            answer = decode(raw, ViewAnswer)
            digest = sha256(raw)
            if answer.workloads is None and cached:
                digest, answer = cached
            pages[after] = digest, answer
            if not answer.more or not answer.workloads:
                return pages
            after = answer.workloads[-1].object_id
        raise Unavailable(f"over PAGES_MAX={PAGES_MAX} pages of one namespace")

    def _build_view(self, namespace: NamespaceId, life: bytes, pages: dict[bytes, tuple[Digest, ViewAnswer]]) -> _NamespaceView:
        """Returns the view that the pages give, limited to workloads that the chain has in this namespace."""
        view = _NamespaceView(pages=pages, life=life)
        envelopes = self._workloads(namespace)
        for workload in view.workloads():
            workload_id = ObjectId(workload.object_id)
            envelope = envelopes.get(workload_id)
            if envelope is None:
                continue
            sealed = {envelope.resources, envelope.template} - {b""}
            view.keys |= {Digest(part): key for part, key in workload.keys if part in sealed}
            if not self._coordinates(workload_id):
                view.replicas |= {(workload_id, replica.generation, replica.replica) for replica in workload.replicas}
        return view

    def _show(self, namespace: NamespaceId, before: _NamespaceView, now: _NamespaceView) -> None:
        if (before.keys, before.life) != (now.keys, now.life):
            self._contents.lend({digest: Secret(key) for digest, key in now.keys.items()}, life=now.life, instead_of=before.keys)
            self._on_keys()
        for workload_id, generation, number in before.replicas - now.replicas:
            if not self._coordinates(workload_id):
                self._reports.on_gone(workload_id, Generation(generation), number)
        for workload in now.workloads():
            workload_id = ObjectId(workload.object_id)
            held = self._reports.holders.places_of(workload_id)
            for replica in workload.replicas:
                key = ReplicaKey(workload_id, Generation(replica.generation), replica.replica)
                nodes = [held[key][0].peer] if key in held else []
                nodes += [PeerId(replica.bound.leaf.peer)] if replica.bound is not None else []
                if key in now.replicas and not any(self._hears(node, key) for node in nodes):
                    self._reports.report(*key, replica.status, replica.bound)

    def _workloads(self, namespace: NamespaceId) -> Workloads:
        self._follow_changes()
        return dict(self._by_namespace.get(namespace, ()))

    # answering

    async def _check(self, sender: PeerId, payload: bytes) -> AdmittedRequest[ViewQuestion]:
        question = decode(payload, ViewQuestion)
        if self._mesh.peer_id not in self._access.homes(question.namespace):
            raise Forbidden("this node is not a home node of the namespace")
        self._access.check(VIEW, sender, question.namespace)
        return AdmittedRequest(sender, question)

    async def _serve(self, request: AdmittedRequest[ViewQuestion]) -> bytes:
        sender, question = request
        envelopes = self._workloads(question.namespace)
        page = []
        size_bytes = 0
        more = False
        for workload_id in sorted(workload_id for workload_id in envelopes if workload_id > question.after):
            if more := size_bytes > PAGE_MAX_BYTES:
                break
            page.append(
                await self._describe_workload(
                    workload_id, envelopes[workload_id], with_keys=self._may_open(sender, envelopes[workload_id])
                )
            )
            size_bytes += len(encode(page[-1]))
        answer = encode(ViewAnswer(workloads=tuple(page), more=more))
        return encode(ViewAnswer(workloads=None, more=more)) if sha256(answer) == question.known else answer

    def _may_open(self, viewer: PeerId, workload: Envelope) -> bool:
        """True for a node of the namespace's owner, a home node, and a node that may run the workload."""
        namespace = namespace_of(workload.object_id)
        is_named = self._access.is_own(viewer, namespace) or viewer in self._access.homes(namespace)
        return is_named or is_among(self._projection.node(viewer), organisations_for(self._projection, workload))

    async def _describe_workload(self, workload_id: ObjectId, envelope: Envelope, *, with_keys: bool) -> ViewedWorkload:
        keys = []
        for digest in (Digest(part) for part in (envelope.resources, envelope.template) if part and with_keys):
            try:
                key = await self._contents.key(envelope, digest)
            except VeilError as error:
                log.info("a sealed part of %s is not here: %s", envelope.name, error.message)
                continue
            if key is not None:
                keys.append((digest, key.reveal()))
        replicas = [
            ViewedReplica(generation=generation, replica=replica, status=status, bound=bound)
            for (generation, replica), (status, bound) in sorted(self._reports.last_reports_of(workload_id).items())
        ]
        return ViewedWorkload(object_id=workload_id, keys=tuple(keys), replicas=tuple(replicas[:VIEW_REPLICAS_MAX]))
