"""An object's notes are its annotations, finalizers and owner references, as one sealed part that the envelope names. Pure.

A hidden annotation on the stored object records which notes it shows. So the node that wrote them knows them without a key, and
annotations that only this node has survive when new notes arrive.
"""

import msgspec

from veil.base.types import ALIAS, Obj
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZER_NAMES
from veil.model.manifest.values.container_resources import RESERVED_ONLY
from veil.model.manifest.withheld import WITHHELD
from veil.model.rollout.names import RUNS_ON, TEMPLATE_GENERATION, TO_END
from veil.model.wire.objects import ObjectKind
from veil.secrecy.objects.metadata.finalizers import finalizers_of

FIELDS = ("annotations", "finalizers", "ownerReferences")

SHOWN_NOTES = "veil.dev/shown-notes"

OWN_ANNOTATIONS = (WITHHELD, RESERVED_ONLY, TEMPLATE_GENERATION, RUNS_ON, TO_END, SHOWN_NOTES, ALIAS)
"""These annotations say what this node knows of an object. The node sets them, whatever a request says."""


class Owner(msgspec.Struct, frozen=True):
    """Identifies the object on the chain that an owner reference pointed to when it was written."""

    kind: ObjectKind
    name: str
    uid: str
    generation: int


class ObjectNotes(msgspec.Struct, frozen=True, omit_defaults=True):
    """Holds the metadata that home nodes share."""

    annotations: dict[str, str] = {}
    finalizers: list[str] = []
    references: list[Obj] = []
    owners: dict[str, Owner] = {}
    """The owners, by the uid in their reference. A reference without an entry never matched an object, and causes no deletion."""


class _NotesMark(msgspec.Struct, frozen=True, omit_defaults=True):
    digest: bytes = b""
    annotations: list[str] = []
    owners: dict[str, Owner] = {}


def notes_of(obj: Obj) -> ObjectNotes:
    """Returns the notes that an object has on this node. A finalizer that follows from the spec is no note."""
    metadata = obj["metadata"]
    entries = metadata.get("ownerReferences")
    annotations = metadata.get("annotations") or {}
    references = [reference for reference in entries if isinstance(reference, dict)] if isinstance(entries, list) else []
    return ObjectNotes(
        annotations={name: str(text) for name, text in annotations.items() if name not in OWN_ANNOTATIONS},
        finalizers=[name for name in finalizers_of(obj) if name not in SPEC_FINALIZER_NAMES],
        references=references,
        owners={uid: owner for uid, owner in _read_mark(metadata).owners.items() if uid in map(uid_in, references)},
    )


def uid_in(reference: Obj) -> str:
    return str(reference.get("uid", ""))


def shown_digest(metadata: Obj) -> bytes:
    """Returns the digest of the notes that ``metadata`` shows; empty if it shows only this node's."""
    return _read_mark(metadata).digest


def with_notes(metadata: Obj, notes: ObjectNotes, digest: bytes) -> Obj:
    """Returns ``metadata`` with ``notes`` in place of the previous notes. Annotations that were never shared stay."""
    previous_mark = _read_mark(metadata)
    if previous_mark.digest == digest:
        return metadata
    shared = {name: text for name, text in notes.annotations.items() if name not in OWN_ANNOTATIONS}
    replaced_names = set(previous_mark.annotations)
    local = {name: text for name, text in (metadata.get("annotations") or {}).items() if name not in replaced_names}
    mark = msgspec.json.encode(_NotesMark(digest, sorted(shared), notes.owners), order="deterministic").decode()
    finalizers = [*notes.finalizers, *(name for name in finalizers_of({"metadata": metadata}) if name in SPEC_FINALIZER_NAMES)]
    fields = zip(FIELDS, (local | shared | {SHOWN_NOTES: mark}, finalizers, notes.references), strict=True)
    return {key: value for key, value in metadata.items() if key not in FIELDS} | {key: value for key, value in fields if value}


def for_clients(obj: Obj) -> Obj:
    """Returns an object without the annotation that says which notes it shows. Only a Workload shows its alias."""
    internal = {SHOWN_NOTES} if obj.get("kind") == "Workload" else {SHOWN_NOTES, ALIAS}
    if internal.isdisjoint(annotations := obj["metadata"].get("annotations") or {}):
        return obj
    rest = {name: text for name, text in annotations.items() if name not in internal}
    metadata = {key: value for key, value in obj["metadata"].items() if key != "annotations"}
    return {**obj, "metadata": metadata | ({"annotations": rest} if rest else {})}


def with_pod_notes(instance: Obj, pod: Obj) -> Obj:
    """Returns the Instance of a single Pod, marked with the Pod's notes. Clients watch and compare the Instance's version."""
    if not (mark := shown_digest(pod["metadata"]).hex() + pod["metadata"].get("deletionTimestamp", "")):
        return instance
    annotations = (instance["metadata"].get("annotations") or {}) | {SHOWN_NOTES: mark}
    return {**instance, "metadata": {**instance["metadata"], "annotations": annotations}}


def _read_mark(metadata: Obj) -> _NotesMark:
    text = (metadata.get("annotations") or {}).get(SHOWN_NOTES)
    try:
        return msgspec.json.decode(str(text), type=_NotesMark) if text else _NotesMark()
    except msgspec.DecodeError:
        return _NotesMark()
