"""The acting home node does the work of Kubernetes' garbage collector, within a namespace.

https://kubernetes.io/docs/concepts/architecture/garbage-collection/
It differs in one rule: an owner that never existed here counts as living, so an exported manifest loses nothing.
"""

from collections.abc import Callable
from functools import cache, partial

from msgspec.structs import replace

from veil.api.ports import ObjectWriter
from veil.base.types import Obj, SystemClock
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.store.envelopes import envelope_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.node.records.batch import CompleteView, SharedView, reconcile_each, shared_view
from veil.secrecy.objects.metadata.finalizers import FOREGROUND, ORPHAN, finalizers_of
from veil.secrecy.objects.metadata.notes import notes_of, shown_digest, uid_in
from veil.secrecy.objects.metadata.owners import awaits_node, dependents_in, has_pods, is_gone, owner_envelope, row_of

Dependents = Callable[[str], dict[str, list[Obj]] | None]


class GarbageCollector:
    """Deletes and releases dependents. ``acts`` says whether this node is in charge of a namespace."""

    def __init__(
        self,
        store: ObjectStore,
        projection: Projection,
        writer: ObjectWriter,
        *,
        acts: Callable[[str], bool],
        complete_view: CompleteView,
    ) -> None:
        self._store = store
        self._projection = projection
        self._writer = writer
        self._acts = acts
        self._complete_view = complete_view

    async def sync(self) -> None:
        """Takes one step for each object that has an owner or is being deleted."""
        candidates = (obj for kind in ANCHORED_KINDS for obj in self._store.grouped(kind, _is_owned_or_deleted).of(True))
        objects = [obj for obj in candidates if self._acts(obj["metadata"].get("namespace") or obj["metadata"]["name"])]
        dependents = cache(partial(dependents_in, store=self._store, projection=self._projection))
        await reconcile_each(
            objects, partial(self._reconcile, dependents, shared_view(self._complete_view)), for_what="its deletion"
        )

    async def _reconcile(self, dependents: Dependents, is_complete: SharedView, obj: Obj) -> None:
        row = row_of(obj, self._projection)
        if row is None or row.deleting or row.generation != obj["metadata"]["generation"] or not (envelope := envelope_of(row)):
            return
        steering = envelope.steering
        if steering.deleted_at and not (steering.held or steering.cascade):
            if not awaits_node(obj, steering, self._store, SystemClock().now_s()):
                await self._writer.delete(obj)
        elif steering.cascade and self._is_cascade_done(obj, steering.cascade, dependents):
            notes = notes_of(obj)
            await self._writer.annotate(
                obj, replace(notes, finalizers=[name for name in notes.finalizers if name != steering.cascade])
            )
        elif steering.owned and shown_digest(obj["metadata"]) == steering.notes:
            namespace = obj["metadata"]["namespace"]
            lacks_owner = any(is_gone(owner, namespace, self._projection) for owner in notes_of(obj).owners.values())
            if not lacks_owner or (await is_complete(namespace) and row == row_of(obj, self._projection)):
                await self._follow_owners(obj, dependents)

    def _is_cascade_done(self, owner: Obj, cascade: str, dependents: Dependents) -> bool:
        """True if no dependent holds the owner's deletion up."""
        if (by_owner := dependents(owner["metadata"]["namespace"])) is None:
            return False
        uid = owner["metadata"]["uid"]
        if cascade == ORPHAN:
            return all(
                (row := row_of(dependent, self._projection)) is None or row.deleting for dependent in by_owner.get(uid, ())
            )
        return not has_pods(owner, self._store) and not any(_blocks(dependent, uid) for dependent in by_owner.get(uid, ()))

    async def _follow_owners(self, obj: Obj, dependents: Dependents) -> None:
        notes = notes_of(obj)
        namespace = obj["metadata"]["namespace"]
        leaving: dict[str, str] = {}
        for uid, owner in notes.owners.items():
            if is_gone(owner, namespace, self._projection):
                leaving[uid] = ""
            elif (envelope := owner_envelope(owner, namespace, self._projection)) and envelope.steering.cascade:
                leaving[uid] = envelope.steering.cascade
        if not leaving:
            return
        references = [reference for reference in notes.references if uid_in(reference) not in leaving]
        if references or ORPHAN in leaving.values():
            owners = {uid: owner for uid, owner in notes.owners.items() if uid not in leaving}
            await self._writer.annotate(obj, replace(notes, references=references, owners=owners))
        elif not obj["metadata"].get("deletionTimestamp"):
            own_dependents = (dependents(namespace) or {}).get(obj["metadata"]["uid"], ())
            may_be_circle = any(FOREGROUND in finalizers_of(dependent) for dependent in own_dependents)
            if await self._writer.defer(obj, FOREGROUND if FOREGROUND in leaving.values() and not may_be_circle else "") is None:
                await self._writer.delete(obj)


def _blocks(dependent: Obj, owner_uid: str) -> bool:
    notes = notes_of(dependent)
    blocking = (notes.owners.get(uid_in(reference)) for reference in notes.references if reference.get("blockOwnerDeletion"))
    return any(owner is not None and owner.uid == owner_uid for owner in blocking)


def _is_owned_or_deleted(obj: Obj) -> bool | None:
    return bool(obj["metadata"].get("ownerReferences") or obj["metadata"].get("deletionTimestamp")) or None
