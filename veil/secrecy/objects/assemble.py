"""Puts chain-held objects together from their parts, as the API shows them. Pure.

What this node may not read (the exact resources away from the home nodes, the template of a confidential workload) is left out
and named in an annotation, so that clients do not mistake a withheld field for an empty one. A Workload's template generation is
an annotation too: Kubernetes has no field for it.
"""

import uuid
from collections.abc import Sequence

from veil.base.types import Obj
from veil.model.manifest.records import RECORDED
from veil.model.manifest.schemas import HOMES_KINDS
from veil.model.manifest.steering import steered_status
from veil.model.manifest.values.container_resources import RESERVED_ONLY
from veil.model.manifest.withheld import WITHHELD
from veil.model.rollout.names import RUNS_ON, TEMPLATE_GENERATION, TO_END
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import Body, Envelope, Resources
from veil.secrecy.objects.canonical import without_list_defaults
from veil.secrecy.objects.metadata.finalizers import with_deletion
from veil.secrecy.objects.metadata.notes import OWN_ANNOTATIONS, SHOWN_NOTES, ObjectNotes, shown_digest, with_notes
from veil.secrecy.objects.split import join

API_VERSION = "veil.dev/v1alpha1"


def with_own_annotations(metadata: Obj, stored: Obj) -> Obj:
    """Returns ``metadata`` with the node's own annotations taken from ``stored``, the stored object's metadata."""
    annotations = {key: value for key, value in (metadata.get("annotations") or {}).items() if key not in OWN_ANNOTATIONS}
    annotations |= {key: value for key, value in (stored.get("annotations") or {}).items() if key in OWN_ANNOTATIONS}
    rest = {key: value for key, value in metadata.items() if key != "annotations"}
    return rest | ({"annotations": annotations} if annotations else {})


def assemble(
    row: ObjectRow,
    envelope: Envelope,
    body: Body | None,
    resources: Resources | None,
    live: Obj | None,
    template: Body | None = None,
    record: Body | None = None,
) -> Obj:
    """Returns the object of a projection's row.

    ``template`` is the opened sealed template, and ``record`` is what was applied from a GitSource.

    A part is None if this node does not know it. ``envelope`` has the lists of its annex in it, and names an annex only while
    that is missing.
    """
    spec = without_list_defaults(
        envelope.kind, join(envelope, body, resources, (template.spec.get("template") if template else None))
    )
    record_spec = record.spec if record else None
    withheld = _withheld_fields(envelope, spec, body, resources) + (["labels"] if envelope.annex else [])
    return with_spec(row, envelope, spec, live, withheld=withheld, record=record_spec, resources=resources)


def with_spec(
    row: ObjectRow,
    envelope: Envelope,
    spec: Obj,
    live: Obj | None,
    *,
    withheld: Sequence[str],
    record: Obj | None = None,
    resources: Resources | None = None,
) -> Obj:
    """Returns the object of a projection's row whose spec is known. ``withheld`` names the fields that this node cannot read.

    Notes, field managers and status are those of ``live``, unless that is another object of the same name.
    """
    uid = str(uuid.UUID(bytes=envelope.uid))
    if live is not None and live["metadata"].get("uid") != uid:
        live = None
    local_fields = {key: value for key, value in (live or {}).get("metadata", {}).items() if key not in ("labels", "generation")}
    metadata: Obj = local_fields | {"name": envelope.name, "uid": uid, "generation": row.generation}
    if envelope.kind != "Namespace":
        metadata["namespace"] = envelope.namespace
    if envelope.labels:
        metadata["labels"] = dict(envelope.labels)
    own_annotations = {key: value for key, value in (metadata.get("annotations") or {}).items() if key == SHOWN_NOTES}
    if withheld:
        own_annotations[WITHHELD] = ",".join(withheld)
    if envelope.kind == "Workload":
        own_annotations[TEMPLATE_GENERATION] = str(row.template_generation)
    if envelope.steering.to_end and "template" in withheld:
        own_annotations[TO_END] = "true"
    if resources is not None and not resources.written:
        own_annotations[RESERVED_ONLY] = "true"
    metadata = with_own_annotations(metadata, {"annotations": own_annotations})
    obj: Obj = {"apiVersion": API_VERSION, "kind": envelope.kind, "metadata": metadata, "spec": spec}
    status = dict((live or {}).get("status") or {})
    if envelope.kind == "Namespace":
        status["owner"] = row.owner
    if envelope.kind in ("Workload", "PersistentVolumeClaim"):
        record = steered_status(envelope.steering)
    if record is not None:
        status = {key: value for key, value in status.items() if key not in RECORDED.get(envelope.kind, ())} | record
    return obj | ({"status": status} if status else {})


def with_metadata(obj: Obj, row: ObjectRow, envelope: Envelope, notes: ObjectNotes | None) -> Obj:
    """Returns ``obj`` with the envelope's ``notes``, unless they are unknown, and with what the envelope says of a deletion."""
    steering = envelope.steering
    metadata = obj["metadata"] if notes is None else with_notes(obj["metadata"], notes, steering.notes)
    metadata = with_deletion(metadata, steering, is_known=shown_digest(metadata) == steering.notes, is_ending=row.deleting)
    if envelope.kind == "Workload" and steering.deleted_at and not steering.stopping:
        metadata["annotations"] = metadata.get("annotations", {}) | {RUNS_ON: "true"}
    return {**obj, "metadata": metadata}


def _withheld_fields(envelope: Envelope, spec: Obj, body: Body | None, resources: Resources | None) -> list[str]:
    if envelope.kind in HOMES_KINDS:
        return [] if spec else ["spec"]
    fields = []
    if envelope.kind == "Workload" and "template" not in spec:
        fields.append("template")
    if envelope.resources and resources is None:
        fields.append("resources")
    if envelope.kind == "Workload" and envelope.body and body is None:
        fields.append("strategy")
    return fields
