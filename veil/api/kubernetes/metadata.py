"""Finds what a request changes of annotations, finalizers and owners, and merges its result with the node's newer ones."""

from msgspec.structs import replace

from veil.api.kinds import KINDS
from veil.api.kubernetes import pod_names
from veil.api.kubernetes.pods import identity
from veil.base.types import LABEL_WORKLOAD, Obj
from veil.errors import FieldError, ManifestInvalid
from veil.model.kube_rules import patches
from veil.model.manifest.kubernetes.bare_pods import workload_name
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.assemble import with_own_annotations
from veil.secrecy.objects.metadata.finalizers import client_finalizers, finalizers_of
from veil.secrecy.objects.metadata.notes import FIELDS, SHOWN_NOTES, ObjectNotes, Owner, notes_of, shown_digest, uid_in

_WRITTEN = (*FIELDS, "managedFields")
_STORED_AS = {kind.resource.kind: kind.stored for kind in KINDS if kind.anchored} | {"Pod": "Workload"}


def changed_notes(new: Obj, live: Obj | None, store: ObjectStore) -> ObjectNotes | None:
    """Returns the notes of ``new`` with the owners that exist now; None if they stay as they are. Raises ManifestInvalid."""
    for field, item, noun in (("finalizers", str, "names"), ("ownerReferences", dict, "objects")):
        entries = new["metadata"].get(field) or []
        is_stored = live is not None and entries == live["metadata"].get(field)
        if not is_stored and not (isinstance(entries, list) and all(isinstance(entry, item) for entry in entries)):
            raise ManifestInvalid([FieldError(f"metadata.{field}", f"must be a list of {noun}")])
    notes = notes_of(new)
    if notes == (notes_of(live) if live else ObjectNotes()):
        return None
    if live and live["metadata"].get("deletionTimestamp") and set(client_finalizers(notes.finalizers)) - set(finalizers_of(live)):
        raise ManifestInvalid([FieldError("metadata.finalizers", "none can be added while the object is being deleted")])
    owners_by_uid = {
        uid_in(reference): _owner(reference, new["metadata"].get("namespace", ""), store) for reference in notes.references
    }
    return replace(notes, owners={uid: owner for uid, owner in owners_by_uid.items() if owner} | notes.owners)


def _owner(reference: Obj, namespace: str, store: ObjectStore) -> Owner | None:
    """A ReplicaSet and a workload's Pod have their uids only on this node, so their Workload stands for them."""
    kind = str(reference.get("kind"))
    name = str(reference.get("name"))
    uid = uid_in(reference)
    name = workload_name(name) if kind == "Pod" else name
    owner = store.find(_STORED_AS.get(kind, ""), namespace, name) if namespace else None
    if owner is None or owner["metadata"]["uid"] != uid:
        part = store.find("Revision" if kind == "ReplicaSet" else "Instance", namespace, name)
        part = part or pod_names.find_instance(store, namespace, name)
        if part is None or identity(part) != uid:
            return None
        owner = store.find(
            "Workload",
            namespace,
            part["spec"]["workload"] if part["kind"] == "Instance" else part["metadata"]["labels"][LABEL_WORKLOAD],
        )
    if owner is None:
        return None
    metadata = owner["metadata"]
    return Owner(owner["kind"], metadata["name"], metadata["uid"], metadata.get("generation", 0))


def merged(anchored: Obj, wanted: Obj, before: Obj | None, store: ObjectStore) -> Obj:
    """Returns the object that was written to the chain, with the current metadata and the request's changes to that.

    The node's own annotations are those of the written generation, or of a newer one. Notes that are newer than the request stay.
    """
    metadata = anchored["metadata"]
    old = before["metadata"] if before else {}
    current = store.find(anchored["kind"], metadata.get("namespace", ""), metadata["name"])
    base = anchored
    newest = metadata
    if current is not None and current["metadata"].get("uid") == metadata.get("uid"):
        newest = current["metadata"]
        newer = newest.get("generation", 0) >= metadata.get("generation", 0)
        base = current if newer else anchored | {key: current[key] for key in ("status",) if key in current}
    changed = patches.merge(
        _only(_WRITTEN, newest), patches.difference(_only(_WRITTEN, old), _only(_WRITTEN, wanted["metadata"]))
    )
    own = base["metadata"].get("annotations") or {}
    if shown_digest(newest) not in (shown_digest(old), shown_digest(metadata)):
        changed = _only(("managedFields",), changed) | _only(FIELDS, newest)
    elif shown_digest(metadata) != shown_digest(old):
        changed = _only(("managedFields",), changed) | _only(FIELDS, wanted["metadata"])
        own = own | {SHOWN_NOTES: metadata["annotations"][SHOWN_NOTES]}
    rest = {key: value for key, value in base["metadata"].items() if key not in _WRITTEN}
    return {**base, "metadata": with_own_annotations(rest | changed, {"annotations": own})}


def _only(fields: tuple[str, ...], metadata: Obj) -> Obj:
    return {key: metadata[key] for key in fields if metadata.get(key)}
