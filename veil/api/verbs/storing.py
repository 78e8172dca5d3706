"""Puts an admitted object on the chain and into the store, and takes a deleted one out of both."""

from contextlib import suppress
from functools import partial

from veil.api import claims
from veil.api.kinds import KINDS, Kind
from veil.api.kubernetes.metadata import merged
from veil.api.verbs.admission import CheckedObject
from veil.api.verbs.context import Warnings, Write, WriteContext
from veil.base.types import Obj
from veil.errors import Conflict, NotFound
from veil.model.manifest.claims import terminating as claim_terminating
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZERS
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.records import record_of
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.metadata.finalizers import is_waiting
from veil.secrecy.objects.overtaking import retry_if_overtaken


async def anchor(context: WriteContext, write: Write, checked: CheckedObject) -> tuple[Obj, Warnings]:
    """Writes what has changed of a chain-held object. Returns it as it is stored, and warnings."""
    kind = write.kind
    live = write.live
    store = context.store
    for hooks in context.hooks_for(kind):
        hooks.before_write(checked.object, live)
    unmade = claims.unmade(checked.object, store) if checked.admitted is not None and kind.stored == "Workload" else []
    new = await _write_to_chain(context, write, checked)

    key = _key(kind, new)
    in_store = store.find(*key)
    warnings: Warnings = ()
    for hooks in context.hooks_for(kind):
        warnings += await retry_if_overtaken(partial(hooks.after_write, new, live))
    if store.find(*key) != in_store:  # the reader shows each generation once: an older one would stay for good
        new = merged(new, new, live, store)

    if live is not None and is_waiting(live) and not is_waiting(new):
        with suppress(NotFound, Conflict):  # the acting home node completes the deletion too
            if in_store is not None and in_store["metadata"]["uid"] == new["metadata"]["uid"]:
                new = await end(context, kind, store.put(new))
        return new, warnings
    if live is not None and _loses_last_finalizer(live, new):
        await context.writer.release(new)
        return remove(context, kind, new), warnings
    new = store.put(new)
    return new, warnings + await claims.make(new, unmade, store, context.writer)


async def _write_to_chain(context: WriteContext, write: Write, checked: CheckedObject) -> Obj:
    """Returns the object as the chain has it afterwards, with what only this node has of it."""
    new = checked.object
    live = write.live
    if checked.admitted is not None:
        applied = await context.writer.apply(checked.admitted.with_notes(checked.notes), live)
        written = merged(applied, new, live, context.store)
        return {**written, "status": new["status"]} if record_of(new) != record_of(live or {}) else written
    if checked.notes is not None and live is not None:
        annotated = await context.writer.annotate(live, checked.notes, insists=write.options.compares)
        return merged(annotated, new, live, context.store)
    return new


def put(context: WriteContext, kind: Kind, obj: Obj) -> Obj:
    """Stores an object that the chain does not hold, or removes it if its deletion has only waited for this write."""
    if _is_finalized(obj):
        return remove(context, kind, obj)
    return context.roles.put(obj) if kind.grants else context.store.put(obj)


async def end(context: WriteContext, kind: Kind, live: Obj) -> Obj:
    """Deletes the object, or marks it as deleted if it has to wait for a finalizer. Returns its last state."""
    if kind.anchored and not await context.writer.delete(live):
        return _mark_as_waiting(context, kind, live)
    if kind.stored == "Namespace":
        _forget_local_objects(context.store, live["metadata"]["name"])
    if not kind.anchored and live["metadata"].get("finalizers"):
        marks = {"deletionTimestamp": context.now(), "deletionGracePeriodSeconds": 0}
        return put(context, kind, {**live, "metadata": {**live["metadata"], **marks}})
    return remove(context, kind, live)


def remove(context: WriteContext, kind: Kind, obj: Obj) -> Obj:
    """Takes the object out of the store, and returns its last state."""
    if kind.grants:
        context.roles.delete(obj)
    return context.store.delete(*_key(kind, obj)) or obj


def _mark_as_waiting(context: WriteContext, kind: Kind, live: Obj) -> Obj:
    """Shows that the chain keeps a deleted object: for the finalizer of its spec, or a claim for the programs that use it."""
    waiting = context.store.find(*_key(kind, live))
    if waiting is None:
        return live
    if is_waiting(waiting):
        return waiting
    finalizer = SPEC_FINALIZERS.get(kind.stored)
    mark = finalizer.terminating if finalizer else claim_terminating
    return context.store.put(mark(waiting, context.now()))


def _forget_local_objects(store: ObjectStore, namespace: str) -> None:
    """Removes a deleted namespace's roles and bindings, and its objects of kinds that have no effect."""
    for kind in KINDS:
        if (kind.why_no_effect or kind.grants) and kind.resource.namespaced:
            for obj in store.list(kind.stored, namespace):
                store.delete(kind.stored, namespace, obj["metadata"]["name"])


def _loses_last_finalizer(live: Obj, new: Obj) -> bool:
    is_deleted = bool(live["metadata"].get("deletionTimestamp"))
    return not is_once(live) and is_deleted and _is_finalized(new) and not _is_finalized(live)


def _is_finalized(obj: Obj) -> bool:
    """True if the object is being deleted, and has no finalizer left."""
    return bool(obj["metadata"].get("deletionTimestamp")) and not obj["metadata"].get("finalizers")


def _key(kind: Kind, obj: Obj) -> tuple[str, str, str]:
    return kind.stored, obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
