"""Turns the chain's projection into the objects that the API serves.

The projection holds envelopes; the API shows whole objects: envelope, body, and (on a home node) the exact resources. What is
local to this node (field managers, status) stays as it is. Objects that the chain no longer has are removed.

Any account that may write in some namespace chooses what is in an envelope and behind its digests. So each object is assembled by
itself: an unreadable or incomplete object delays no other.

The reader looks only at what may have changed: a write costs the same however many objects and nodes there are.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Container
from typing import NamedTuple, TypeVar

from veil.base.identity import peer_id_text
from veil.base.types import SHARDS, Clock, Digest, Obj, SystemClock, metadata_of, namespace_of, public_name, rfc3339
from veil.cluster.mesh.ports import Member, Mesh
from veil.errors import InvalidInput, MeshUnavailable, Unavailable, Untrusted, VeilError
from veil.model.manifest.claims import require_readable
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZERS
from veil.model.manifest.kubernetes.disruption_budgets import is_unshared
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.store.ahead import Key
from veil.model.store.deleted_claims import held_claim
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import find_stored, object_of
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.store.projection import Projection
from veil.model.store.rows import LogRow, NodeRow, ObjectRow
from veil.model.store.tables import DELETED, LIVES, NAMESPACES, NODES, OWNER_ROLES, ROLES
from veil.model.store.writer import NODE
from veil.model.wire.aliases import NameKey, is_alias
from veil.model.wire.codec import Message, decode
from veil.model.wire.dealers import check_dealers, decode_epoch
from veil.model.wire.images import EVERY_IMAGE, ImageList
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import KINDS, Body, Envelope, Resources, SealedName, object_id
from veil.model.wire.placement.rounds import LeafBatch
from veil.secrecy.access.access import Access
from veil.secrecy.objects import revisions
from veil.secrecy.objects.agreed import cluster_policy, key_epoch
from veil.secrecy.objects.assemble import assemble, with_metadata
from veil.secrecy.objects.claims.views import with_deletion_state
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.notes import ObjectNotes
from veil.secrecy.objects.names.renaming import vacate
from veil.secrecy.objects.names.sealed_name import is_called, with_name
from veil.secrecy.objects.nodes import node_object
from veil.secrecy.objects.placements import placements
from veil.secrecy.objects.restrictions.specs import restricted

log = logging.getLogger(__name__)

PLACEMENTS_SHOWN = 64
"""How many appends of one shard the API shows; all of them are on the chain."""

FETCHES_AT_ONCE = 64
"""How many objects the reader fetches and stores as one batch. A missing part delays no more objects than these."""

LOOK_AGAIN_S = 10.0
"""How often the reader checks what changes without an event: a deleted claim's data expires, and contents arrive."""

NEW_APPEND_S = 10.0
"""For how long each pass looks for the batch of an append that has just come."""

_KIND_NAMES = {KINDS[kind]: kind for kind in ANCHORED_KINDS}

M = TypeVar("M", bound=Message)
Version = tuple[int | bytes | str, ...]
Append = tuple[int, int, Digest]
"""An append is named by shard, sequence and root."""


class _Parts(NamedTuple):
    """Holds the parts of one object that could be fetched. ``complete`` is False if a later attempt may bring more."""

    row: ObjectRow
    envelope: Envelope
    body: Body | None
    resources: Resources | None
    template: Body | None
    record: Body | None
    notes: ObjectNotes | None
    complete: bool
    name: SealedName | None
    lacks_labels: bool


class ChainReader:
    """Keeps the object store's chain-held kinds equal to the projection.

    :meth:`sync` and :meth:`sync_placements` are level-triggered. They are separate because controllers wait for objects, and
    nothing waits for Placements.
    """

    def __init__(
        self, store: ObjectStore, projection: Projection, contents: Contents, mesh: Mesh, clock: Clock | None = None
    ) -> None:
        self._clock = clock or SystemClock()
        self._store = store
        self._projection = projection
        self._contents = contents
        self._mesh = mesh
        self._access = Access(projection)
        self._done: dict[Key, tuple[Version, bool]] = {}
        self._due: dict[Key, None] = {}
        """The due objects: those whose stored form may differ from the chain's. The oldest change comes first."""
        self._stored_names: dict[Key, tuple[str, str]] = {}
        """The namespace and name of each object in the store."""
        self._annex_of: dict[Key, bytes] = {}
        self._annex_uses = Counter[bytes]()
        self._placements: dict[int, dict[Append, bool]] = {shard: {} for shard in range(SHARDS)}
        """The appends of each shard that are shown, and for each whether its leaves are known."""
        self._last_appends: dict[int, list[LogRow]] = {}
        """The last append of each shard, if it had any, when the shard was last shown."""
        self._new_until_s: dict[Append, float] = {}
        """Until when each recent append counts as new."""
        self._batches_again_s = 0.0
        self._nodes: dict[str, tuple[NodeRow, Member | None]] = {}
        """The registry rows and mesh members from which the shown Nodes were made."""
        self._nodes_as_of: tuple[object, ...] = ()
        self._agreed_sources: tuple[object, ...] = ()
        """The rows from which the shown key epochs and policy were made; empty while one of their contents is missing."""
        self._revision = -1
        self._context_revision = -1
        self._lent_as_of = (0, 0, 0)
        self._look_again_s = 0.0
        self.incomplete = 0
        """How many objects lack a part that could not be fetched yet."""
        self._lives_as_of = -1
        self._forget_earlier_lives()
        projection.subscribe(self._forget_earlier_lives)
        projection.subscribe_objects(self._row_changed)
        store.subscribe("Node", self._node_changed)
        for kind in ANCHORED_KINDS:
            store.subscribe(kind, self._stored_changed)
            for obj in store.list(kind):
                self._stored_changed(WatchEvent("ADDED", obj, 0))

    async def sync(self) -> None:
        """Updates all served objects except Placements. Raises MeshUnavailable, at the end, while parts are missing.

        While the registry is unchanged, it updates only what SWIM says of nodes.
        """
        now_s = asyncio.get_running_loop().time()
        revision = self._projection.revision
        is_periodic = now_s >= self._look_again_s
        self._mark_dependents_due(is_periodic=is_periodic)
        with self._store.batch():
            self._remove_absent()
            self._sync_nodes()
        if is_periodic or revision != self._revision or self._due:
            await self._sync_agreed()
            await self._sync_objects()
            self._revision = revision
        if is_periodic:
            self._look_again_s = now_s + LOOK_AGAIN_S
        if self.incomplete:
            raise MeshUnavailable(f"{self.incomplete} objects lack a part that no reachable member has")

    def has_read(self, namespace: str) -> bool:
        """True if the store shows all objects of a namespace as the projection has them."""
        return namespace_of(object_id(namespace, "")) not in {namespace_of(key[1]) for key in self._due}

    # objects

    def _row_changed(self, key: Key) -> None:
        if key[0] in _KIND_NAMES:
            self._due[key] = None
        if key[0] == KINDS["Namespace"]:
            self._context_revision = -1

    def _stored_changed(self, event: WatchEvent) -> None:
        """Tracks the objects in the store, which other parts of the node also write and delete, ahead of the reader."""
        kind = event.object["kind"]
        metadata = metadata_of(event.object)
        if kind == "Namespace":
            self._lives_as_of = -1
        if not _is_local(event.object) and (event.type != "MODIFIED" or _is_local(event.before or {})):
            name = (metadata.get("namespace", ""), metadata["name"])
            key = (KINDS[kind], object_of(event.object))
            self._due[key] = None
            if event.type != "DELETED":
                self._stored_names[key] = name
                if public_name(event.object) != name[1]:
                    self._projection.names.learn(key[1], name[1])
            else:
                self._stored_names.pop(key, None)

    def _mark_dependents_due(self, *, is_periodic: bool) -> None:
        """Marks the objects as due whose :meth:`_version` may have changed although their rows have not."""
        revision = self._projection.revision_of(NAMESPACES, NODES, DELETED, OWNER_ROLES, ROLES)
        lendings = self._contents.lendings
        lent_as_of = (lendings, self._projection.revision_of(LIVES) if lendings else 0, self._projection.names.revision)
        kinds = ("Namespace", CLAIM) if is_periodic or revision != self._context_revision else ()
        for kind in ANCHORED_KINDS if lent_as_of != self._lent_as_of else kinds:
            self._due |= {(row.kind, row.object_id): None for row in self._projection.objects(KINDS[kind])}
        self._context_revision = revision
        self._lent_as_of = lent_as_of

    def _find_visible(self, key: Key) -> tuple[ObjectRow, Envelope] | None:
        """Returns an object's row and envelope; None if the API does not show it.

        It hides pools of places, and objects that are being deleted, except of the kinds whose finalizers wait.
        """
        row = self._projection.object(*key)
        if row is None or (row.deleting and row.kind not in [KINDS[kind] for kind in (*SPEC_FINALIZERS, CLAIM)]):
            return None
        return (row, envelope) if (envelope := envelope_of(row)) is not None and not envelope.pool else None

    def _forget_earlier_lives(self) -> None:
        """Removes the stored objects of a namespace that was deleted and has been created again.

        This cannot wait, because the new owner may read at once.
        """
        if self._lives_as_of != (revision := self._projection.revision_of(LIVES)):
            self._lives_as_of = revision
            for metadata in (namespace["metadata"] for namespace in self._store.list("Namespace")):
                if metadata.get("generation", 0) < self._projection.life(object_id(metadata["name"], "")).generation:
                    self._forget_namespace(metadata["name"])

    def _forget_namespace(self, name: str) -> None:
        with self._store.batch():
            for kind in (*ANCHORED_KINDS, revisions.KIND, "Event"):
                for obj in self._store.list(kind, name):
                    self._store.delete(kind, name, obj["metadata"]["name"])
            self._store.delete("Namespace", "", name)

    def _remove_absent(self) -> None:
        """Removes the stored objects that the chain does not have."""
        for key in [*self._due]:
            row, envelope = self._find_visible(key) or (None, None)
            kind = _KIND_NAMES[key[0]]
            self._note_annex(key, envelope.annex if envelope else b"")
            if row is not None:
                continue
            if (name := self._stored_names.get(key)) is not None:
                self._store.delete(kind, *name)
                if kind == "Workload":
                    revisions.forget(self._store, *name)
                elif kind == "Namespace":
                    self._forget_namespace(name[1])
            self._done.pop(key, None)
            del self._due[key]

    def _note_annex(self, key: Key, digest: bytes) -> None:
        """Records which annex an object names (empty for none), and forgets an annex that no object names."""
        previous_digest = self._annex_of.pop(key, None)
        if digest:
            self._annex_of[key] = digest
            self._annex_uses[digest] += 1
        if previous_digest is not None:
            self._annex_uses[previous_digest] -= 1
            if not self._annex_uses[previous_digest]:
                del self._annex_uses[previous_digest]
                self._projection.annexes.pop(previous_digest, None)

    async def _sync_objects(self) -> None:
        """Fetches and stores the due objects. New ones go first, so that missing parts of others do not delay them."""
        outdated = []
        for row, envelope in filter(None, map(self._find_visible, [*self._due])):
            self._note_annex((row.kind, row.object_id), envelope.annex)
            if self._is_done(row, envelope):
                del self._due[row.kind, row.object_id]
            else:
                outdated.append((row, envelope))
        outdated.sort(key=lambda pair: ((pair[0].kind, pair[0].object_id) in self._done, ANCHORED_KINDS.index(pair[1].kind)))
        self.incomplete = 0
        for start in range(0, len(outdated), FETCHES_AT_ONCE):
            chunk = outdated[start : start + FETCHES_AT_ONCE]
            keys_revision = self._projection.names.revision
            lendings = self._contents.lendings
            fetched_parts = await asyncio.gather(*(self._fetch(row, envelope) for row, envelope in chunk))
            if keys_revision != self._projection.names.revision:
                return  # all stay due, and the change of keys wakes the reader again
            with self._store.batch():
                for parts in fetched_parts:
                    self._put(parts, has_same_keys=lendings == self._contents.lendings)

    def _is_done(self, row: ObjectRow, envelope: Envelope) -> bool:
        live = find_stored(self._store, envelope)
        return live is not None and self._done.get((row.kind, row.object_id)) == (self._version(row, envelope), True)

    def _version(self, row: ObjectRow, envelope: Envelope) -> Version:
        """Returns a value that changes exactly when the shown object has to be made again."""
        lent_count = self._contents.lent_count(envelope)
        missing_annex = self._projection.with_annex(envelope).annex
        is_held = envelope.kind == CLAIM and held_claim(self._projection, envelope.namespace, envelope.name) is not None
        key_state = lent_count, self._contents.may_be_home(envelope), self._name_key(envelope) is not None
        restriction = self._projection.restriction(namespace_of(row.object_id)) if envelope.kind == "Namespace" else None
        parties = row.owner, *self._owner_accounts(row), *self._homes(row), str(restriction)
        return (row.generation, row.template_generation, row.envelope, *key_state, missing_annex, is_held, *parties)

    def _owner_accounts(self, row: ObjectRow) -> list[str]:
        """Returns the accounts whose nodes treat a Namespace as their own."""
        return sorted(self._access.confirmed_owners(namespace_of(row.object_id))) if row.kind == KINDS["Namespace"] else []

    def _name_key(self, envelope: Envelope) -> NameKey | None:
        return self._projection.names.key(namespace_of(envelope.object_id)) if envelope.steering.sealed_name else None

    def _homes(self, row: ObjectRow) -> list[str]:
        """Returns a Namespace's home nodes as the registry has them, which may differ from its spec."""
        if row.kind != KINDS["Namespace"]:
            return []
        return [peer_id_text(peer) for peer in self._projection.namespace(namespace_of(row.object_id)).homes]

    async def _fetch(self, row: ObjectRow, envelope: Envelope) -> _Parts:
        """Fetches an object's parts.

        The sealed parts stay closed while the object's hidden name is unknown, so that no loop of a home node acts on it.
        """
        body = None
        resources = None
        template = None
        record = None
        notes = None
        name, has_labels = await self._fetch_name(envelope)
        complete = has_labels
        try:
            if (annex := await self._contents.annex(envelope)) is not None:
                self._projection.annexes[envelope.annex] = annex
                envelope = envelope.with_annex(annex)
            body = await self._contents.body(envelope)
            if name is not None or not envelope.steering.sealed_name or envelope.kind == "Namespace":
                resources = await self._contents.resources(envelope)
                template = await self._contents.template(envelope)
                record = await self._contents.record(envelope)
                notes = await self._contents.notes(envelope)
        except Unavailable as error:
            log.info("%s %s is shown in part: %s", envelope.kind, envelope.name, error.message)
            complete = False
        except Untrusted as error:
            log.warning("%s %s is shown in part: %s: %s", envelope.kind, envelope.name, error.reason, error.message)
        return _Parts(row, envelope, body, resources, template, record, notes, complete, name, not has_labels)

    async def _fetch_name(self, envelope: Envelope) -> tuple[SealedName | None, bool]:
        """Returns the hidden name and labels if this node can read them, and False if a later attempt may bring more.

        While their content is missing, the object keeps the name that it had here, or by which a user has asked for it.
        """
        if (key := self._name_key(envelope)) is None:
            return None, True
        try:
            return await self._contents.name(envelope, key), True
        except Untrusted as error:
            log.warning("%s %s is shown without its name: %s", envelope.kind, envelope.name, error.message)
            return None, True
        except Unavailable:
            name = self._projection.names.name_of(envelope)
            return SealedName(name=name) if not is_alias(name) and is_called(envelope, name, key) else None, False

    def _put(self, parts: _Parts, *, has_same_keys: bool) -> None:
        """Stores the object, unless its row has changed meanwhile: then it stays due.

        Local fields are read only now, so that changes made during the fetch are kept. A key that was lent meanwhile can open
        more, so the object then stays due too.
        """
        row = parts.row
        envelope = parts.envelope
        if self._projection.object(row.kind, row.object_id) != row:
            return
        stored = find_stored(self._store, envelope)
        name = parts.name.name if parts.name else envelope.name
        live = stored if stored is not None and stored["metadata"]["name"] == name else None
        template = parts.template
        if not parts.complete and parts.record is None and "units" in ((live or {}).get("status") or {}):
            template = None  # a sync with the GitSource's old record would run hooks again
        try:
            obj = assemble(row, envelope, parts.body, parts.resources, live, template, parts.record)
            require_readable(obj)
            obj = self._restricted(obj, row)
        except (KeyError, TypeError, ValueError, AttributeError, InvalidInput) as error:
            log.warning("%s %s is shown in part: its body is not a spec: %r", envelope.kind, envelope.name, error)
            obj = self._restricted(assemble(row, envelope, None, None, live, None), row)
        obj = with_name(with_metadata(obj, row, envelope, parts.notes), parts.name, lacks_labels=parts.lacks_labels)
        self._set_creation_time(obj, live, row.kind, row.object_id)
        if envelope.kind == "Namespace" and (homes := self._homes(row)):
            obj["spec"]["homePeers"] = homes
        if envelope.kind == "Namespace":
            obj["status"]["ownerAccounts"] = self._owner_accounts(row)
        if (finalizer := SPEC_FINALIZERS.get(envelope.kind)) is not None:
            obj = finalizer.terminating(obj, rfc3339(self._clock.now_s())) if row.deleting else finalizer.with_finalizer(obj)
        if envelope.kind == CLAIM:
            obj = with_deletion_state(obj, self._projection, deleting=row.deleting, now=rfc3339(self._clock.now_s()))
        if stored is not None and live is None:
            vacate(self._store, stored, obj)
        obj = self._store.put(obj)
        if envelope.kind == "Workload" and "template" in obj["spec"]:
            revisions.keep(self._store, obj)
        elif envelope.kind == "Workload" and parts.complete:  # this node may no longer read it, nor its earlier templates
            revisions.forget(self._store, envelope.namespace, name)
        is_done = parts.complete and has_same_keys
        self._done[row.kind, row.object_id] = (self._version(row, envelope), is_done)
        if is_done:
            self._due.pop((row.kind, row.object_id), None)
        self.incomplete += not parts.complete

    def _restricted(self, obj: Obj, row: ObjectRow) -> Obj:
        if row.kind != KINDS["Namespace"]:
            return obj
        return {**obj, "spec": restricted(obj["spec"], self._projection.restriction(namespace_of(row.object_id)))}

    def _set_creation_time(self, obj: Obj, live: Obj | None, kind: int, id: bytes) -> None:
        """Gives an object that is new on this node its creation time from the registry, if that has one."""
        if live is None and (at_s := self._projection.begun_s(kind, id)):
            obj["metadata"]["creationTimestamp"] = rfc3339(at_s)

    # nodes

    def _node_changed(self, event: WatchEvent) -> None:
        """Has a Node rebuilt after another component has written it, because the registry's values take precedence."""
        self._nodes.pop(event.object["metadata"]["name"], None)
        self._nodes_as_of = ()

    def _sync_nodes(self) -> None:
        mesh_members = self._mesh.members()
        if (as_of := (self._projection.nodes(), mesh_members)) == self._nodes_as_of:
            return
        members = {member.peer: member for member in mesh_members}
        rows = {row.name: row for row in self._projection.nodes() if row.proven and row.name}
        for name, row in rows.items():
            sources = (row, members.get(row.peer))
            if self._nodes.get(name) != sources:
                live = self._store.find("Node", "", name)
                own = row.peer == self._mesh.peer_id
                obj = node_object(*sources, live, own=own, cluster=self._projection.cluster)
                self._set_creation_time(obj, live, NODE, row.peer)
                self._store.put(obj)
                self._nodes[name] = sources
        for obj in self._store.list("Node"):
            if obj["metadata"]["name"] not in rows:
                self._store.delete("Node", "", obj["metadata"]["name"])
        self._nodes_as_of = as_of

    # what the cluster has agreed on

    async def _sync_agreed(self) -> None:
        """Updates the key epochs and the policy. Their contents appear once another component of the node has fetched them."""
        images = self._projection.images()
        rows = self._projection.epochs()
        phases = self._epoch_phases()
        policy = self._projection.policy()
        if (sources := (images, rows, policy)) == self._agreed_sources:
            return
        contents = [await self._read_epoch(row.digest) for row in rows]
        epochs = [key_epoch(row.epoch, phases[row.epoch], content) for row, content in zip(rows, contents, strict=True)]
        allowed_images = await self._read_content(images.images, ImageList) if images is not None else None
        with self._store.batch():
            for obj in (*epochs, cluster_policy(policy, allowed_images, images.root if images else EVERY_IMAGE)):
                self._store.put(obj)
            for name in {obj["metadata"]["name"] for obj in self._store.list("KeyEpoch")}:
                if name not in {obj["metadata"]["name"] for obj in epochs}:
                    self._store.delete("KeyEpoch", "", name)
        is_complete = all(contents) and (images is None or allowed_images is not None)
        self._agreed_sources = sources if is_complete else ()

    def _epoch_phases(self) -> dict[int, str]:
        active = self._projection.active_epoch()
        upcoming = self._projection.next_epoch()
        phases = {row.epoch: phase for row, phase in ((active, "Active"), (upcoming, "Next")) if row is not None}
        return {row.epoch: phases.get(row.epoch, "Later" if row.active else "Retired") for row in self._projection.epochs()}

    async def _read_epoch(self, digest: Digest) -> KeyEpoch | None:
        """Returns a key epoch that is on this node; None if it is missing, malformed, or lacks its dealers' signatures."""
        if not await self._mesh.has(digest):
            return None
        try:
            epoch = decode_epoch(await self._mesh.get(digest))
            check_dealers(self._projection.cluster, epoch)
        except VeilError as error:
            log.info("the key epoch %s is not shown: %s", digest.hex()[:16], error.message)
            return None
        return epoch

    async def _read_content(self, digest: Digest, kind: type[M]) -> M | None:
        """Decodes a content that is on this node; None if it is missing or malformed."""
        if not await self._mesh.has(digest):
            return None
        try:
            return decode(await self._mesh.get(digest), kind)
        except VeilError as error:
            log.info("%s %s is not shown: %s", kind.__name__, digest.hex()[:16], error.message)
            return None

    # placements

    async def sync_placements(self) -> None:
        """Shows the newest appends of each shard, with their leaves if this node has the batch (as coordinator or winner).

        Most batches never reach this node. So each call looks at the shards that have changed or have new appends, and at the
        others every LOOK_AGAIN_S.
        """
        now_s = asyncio.get_running_loop().time()
        checks_all = now_s >= self._batches_again_s
        self._new_until_s = {key: until_s for key, until_s in self._new_until_s.items() if now_s < until_s}
        with_new_appends = {shard for shard, _, _ in self._new_until_s}
        for shard in range(SHARDS):
            last = self._projection.newest_appends(shard, 1)
            if checks_all or shard in with_new_appends or last != self._last_appends.get(shard):
                await self._sync_shard(shard, now_s, checks_all=checks_all)
                self._last_appends[shard] = last
        if checks_all:
            self._batches_again_s = now_s + LOOK_AGAIN_S

    async def _sync_shard(self, shard: int, now_s: float, *, checks_all: bool) -> None:
        rows = {_append_key(row): row for row in self._projection.newest_appends(shard, PLACEMENTS_SHOWN)}
        shown = self._placements[shard]
        self._new_until_s |= dict.fromkeys(rows.keys() - shown.keys(), now_s + NEW_APPEND_S)
        without_leaves = [row for key, row in rows.items() if not shown.get(key) and (checks_all or key in self._new_until_s)]
        batches = [(row, await self._read_content(row.data, LeafBatch)) for row in without_leaves]
        with self._store.batch(hurried=False):
            for row, batch in batches:
                self._show_append(row, batch)
            if checks_all or shown.keys() != rows.keys():
                self._keep_only_appends(shard, rows.keys())

    def _keep_only_appends(self, shard: int, appends: Container[Append]) -> None:
        self._placements[shard] = {key: has_leaves for key, has_leaves in self._placements[shard].items() if key in appends}
        for obj in self._store.grouped("Placement", _shard_of).of(shard):
            spec = obj["spec"]
            if (shard, spec["sequence"], Digest(bytes.fromhex(spec["root"]))) not in appends:
                self._store.delete("Placement", "", obj["metadata"]["name"])

    def _show_append(self, row: LogRow, batch: LeafBatch | None) -> None:
        if batch is None and _append_key(row) in self._placements[row.shard]:
            return
        names = [self._store.put(obj)["metadata"]["name"] for obj in placements(row, batch)]
        for name in {obj["metadata"]["name"] for obj in placements(row, None)}.difference(names):
            self._store.delete("Placement", "", name)  # it stood for the leaves while they were not here
        self._placements[row.shard][_append_key(row)] = batch is not None


def _shard_of(placement: Obj) -> int:
    return int(placement["spec"]["shard"])


def _is_local(obj: Obj) -> bool:
    """True for an object that the chain does not have, although it has others of that kind."""
    return is_task(obj) or is_unshared(obj)


def _append_key(row: LogRow) -> Append:
    return (row.shard, row.sequence, row.root)
