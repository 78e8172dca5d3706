"""Finds what a request changes of annotations, finalizers and owners, and merges its result with the node's newer ones."""

from msgspec.structs import replace

from veil.api.kinds import KINDS
from veil.api.kubernetes import pod_names
from veil.api.kubernetes.pods import identity
from veil.errors import FieldError, ManifestInvalid
from veil.kube_rules import patches
from veil.manifest.kubernetes.bare_pods import workload_name
from veil.objects.assemble import with_own_annotations
from veil.objects.metadata.finalizers import client_finalizers, finalizers_of
from veil.objects.metadata.notes import FIELDS, SHOWN_NOTES, ObjectNotes, Owner, notes_of, shown_digest, uid_in
from veil.store.objects import ObjectStore
from veil.types import LABEL_WORKLOAD, Obj

_WRITTEN = (*FIELDS, "managedFields")
_STORED_AS = {kind.resource.kind: kind.stored for kind in KINDS if kind.anchored} | {"Pod": "Workload"}


def changed_notes(new: Obj, live: Obj | None, store: ObjectStore) -> ObjectNotes | None:
    """Returns the notes of ``new`` with the owners that exist now; None if they stay as they are. Raises ManifestInvalid."""
    for field, item, words in (("finalizers", str, "names"), ("ownerReferences", dict, "objects")):
        listed = new["metadata"].get(field) or []
        is_stored = live is not None and listed == live["metadata"].get(field)
        if not is_stored and not (isinstance(listed, list) and all(isinstance(one, item) for one in listed)):
            raise ManifestInvalid([FieldError(f"metadata.{field}", f"must be a list of {words}")])
    notes = notes_of(new)
    if notes == (notes_of(live) if live else ObjectNotes()):
        return None
    if live and live["metadata"].get("deletionTimestamp") and set(client_finalizers(notes.finalizers)) - set(finalizers_of(live)):
        raise ManifestInvalid([FieldError("metadata.finalizers", "none can be added while the object is being deleted")])
    found = {uid_in(one): _owner(one, new["metadata"].get("namespace", ""), store) for one in notes.references}
    return replace(notes, owners={uid: owner for uid, owner in found.items() if owner} | notes.owners)


def _owner(reference: Obj, namespace: str, store: ObjectStore) -> Owner | None:
    """A ReplicaSet and a workload's Pod have their uids only on this node, so their Workload stands for them."""
    kind, name, uid = str(reference.get("kind")), str(reference.get("name")), uid_in(reference)
    name = workload_name(name) if kind == "Pod" else name
    found = store.find(_STORED_AS.get(kind, ""), namespace, name) if namespace else None
    if found is None or found["metadata"]["uid"] != uid:
        part = store.find("Revision" if kind == "ReplicaSet" else "Instance", namespace, name)
        part = part or pod_names.called(store, namespace, name)
        if part is None or identity(part) != uid:
            return None
        found = store.find(
            "Workload",
            namespace,
            part["spec"]["workload"] if part["kind"] == "Instance" else part["metadata"]["labels"][LABEL_WORKLOAD],
        )
    if found is None:
        return None
    metadata = found["metadata"]
    return Owner(found["kind"], metadata["name"], metadata["uid"], metadata.get("generation", 0))


def merged(anchored: Obj, wanted: Obj, before: Obj | None, store: ObjectStore) -> Obj:
    """Returns what was anchored, with the metadata as it is now and the changes to it that the request asked for.

    What the node itself annotates belongs to what was anchored: to its generation or a newer one. Newer notes stay.
    """
    metadata, old = anchored["metadata"], before["metadata"] if before else {}
    current = store.find(anchored["kind"], metadata.get("namespace", ""), metadata["name"])
    base, now = anchored, metadata
    if current is not None and current["metadata"].get("uid") == metadata.get("uid"):
        now = current["metadata"]
        newer = now.get("generation", 0) >= metadata.get("generation", 0)
        base = current if newer else anchored | {key: current[key] for key in ("status",) if key in current}
    changed = patches.merge(_only(_WRITTEN, now), patches.difference(_only(_WRITTEN, old), _only(_WRITTEN, wanted["metadata"])))
    own = base["metadata"].get("annotations") or {}
    if shown_digest(now) not in (shown_digest(old), shown_digest(metadata)):
        changed = _only(("managedFields",), changed) | _only(FIELDS, now)
    elif shown_digest(metadata) != shown_digest(old):
        changed = _only(("managedFields",), changed) | _only(FIELDS, wanted["metadata"])
        own = own | {SHOWN_NOTES: metadata["annotations"][SHOWN_NOTES]}
    rest = {key: value for key, value in base["metadata"].items() if key not in _WRITTEN}
    return {**base, "metadata": with_own_annotations(rest | changed, {"annotations": own})}


def _only(fields: tuple[str, ...], metadata: Obj) -> Obj:
    return {key: metadata[key] for key in fields if metadata.get(key)}
