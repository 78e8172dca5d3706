"""Seals an object's name and labels under its namespace's name key, and puts them back. Pure."""

from veil.base.types import ALIAS, Obj, ObjectId
from veil.errors import Untrusted
from veil.model.manifest.kubernetes.task_pools import BOUND_LABELS
from veil.model.manifest.validation.pod_security import PREFIX
from veil.model.manifest.withheld import WITHHELD, withheld_from
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import decode, encode
from veil.model.wire.names import is_name_of
from veil.model.wire.objects import Envelope, SealedName, SealedPart
from veil.model.wire.placement.next_run import LABEL_NEXT_RUN
from veil.model.wire.sealed import make_keyless_part, open_part
from veil.secrecy.homes import automatic

PUBLIC_LABELS = {"Namespace": (f"{PREFIX}enforce", automatic.LABEL), "Workload": (*BOUND_LABELS, LABEL_NEXT_RUN)}
"""Nodes without the key act on these labels."""

UNREAD_LABELS = "sealed-labels"
"""This name is listed among an object's withheld fields while the node has the key, but lacks the sealed labels."""


def public_labels(kind: str, labels: dict[str, str], key: NameKey | None) -> dict[str, str]:
    """Returns the labels that the envelope gets."""
    public = {name: labels[name] for name in PUBLIC_LABELS.get(kind, ()) if name in labels}
    if key is not None and LABEL_NEXT_RUN in public:
        public[LABEL_NEXT_RUN] = key.alias(kind, public[LABEL_NEXT_RUN])
    return public


def seal_name(name: SealedName, of: ObjectId, key: NameKey) -> bytes:
    return encode(make_keyless_part(encode(name), key.content_key, of))


def open_name(part: SealedPart, envelope: Envelope, key: NameKey) -> SealedName:
    """Returns the name and labels in ``part``. Raises Untrusted for a wrong key, or a name that does not match the alias."""
    name = decode(open_part(part, key.content_key), SealedName)
    if not is_called(envelope, name.name, key):
        raise Untrusted(f"the sealed name of {envelope.kind} {envelope.name} is another object's")
    return name


def is_called(envelope: Envelope, name: str, key: NameKey) -> bool:
    """True if ``name`` is a valid name for the envelope's object."""
    return is_name_of(envelope.kind, name) and envelope.name == (
        name if envelope.kind == "Namespace" else key.alias(envelope.kind, name)
    )


def with_name(obj: Obj, name: SealedName | None, *, lacks_labels: bool = False) -> Obj:
    """Returns an object that was assembled under its alias, with its name and labels if they are known."""
    if name is None:
        return obj
    metadata = obj["metadata"]
    annotations = dict(metadata.get("annotations") or {})
    if name.name != metadata["name"]:
        annotations[ALIAS] = metadata["name"]
    if lacks_labels:
        annotations[WITHHELD] = ",".join(sorted({*withheld_from(obj), UNREAD_LABELS}))
    fields = {"name": name.name, "labels": metadata.get("labels", {}) | name.labels, "annotations": annotations}
    return {**obj, "metadata": metadata | {field: value for field, value in fields.items() if value}}
