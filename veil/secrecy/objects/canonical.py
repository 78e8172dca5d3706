"""Brings a spec into the one form in which it is shown and compared, so that specs with the same meaning are equal.

Quantities are in their shortest form and defaults are filled in, but not inside lists: clients compare lists as a whole, so a
default added to one of its items would look like a change to a client that applies the same manifest again.
"""

from dataclasses import dataclass, field, replace
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.schemas import Schema, schema
from veil.model.wire.objects import Envelope
from veil.secrecy.objects.metadata.notes import ObjectNotes
from veil.secrecy.objects.split import ObjectParts, join, split


@dataclass(frozen=True, slots=True)
class Admitted:
    """Holds a valid object for a write: its parts, and its spec in canonical form."""

    parts: ObjectParts
    spec: Obj = field(repr=False)
    """The spec as it will be shown once the object is anchored."""

    @classmethod
    def of(cls, obj: Obj) -> Admitted:
        """Splits ``obj``, which must be valid, into the parts of a write."""
        parts = split(obj)
        envelope = make_envelope(parts, uid=bytes(16), template=bytes(32) if parts.template is not None else b"")
        return cls(parts, without_list_defaults(parts.kind, join(envelope, parts.body, parts.resources, parts.template)))

    def with_notes(self, notes: ObjectNotes | None) -> Admitted:
        """Returns the same write with new notes."""
        return Admitted(replace(self.parts, notes=notes), self.spec)


def without_list_defaults(kind: str, spec: Obj) -> Obj:
    """Returns ``spec`` without the fields of list items that have their default value."""
    stripped: Obj = _strip_defaults(spec, schema(kind)["properties"].get("spec", {}), in_list=False)
    return stripped


def _strip_defaults(value: Any, value_schema: Schema, *, in_list: bool) -> Any:
    if isinstance(value, list):
        return [_strip_defaults(item, value_schema.get("items", {}), in_list=True) for item in value]
    if not isinstance(value, dict):
        return value
    properties = value_schema.get("properties", {})
    kept = {}
    for key, child in value.items():
        child_schema = properties.get(key, {})
        if not (in_list and "default" in child_schema and child_schema["default"] == child):
            kept[key] = _strip_defaults(child, child_schema, in_list=in_list)
    return kept


def make_envelope(
    parts: ObjectParts,
    *,
    uid: bytes,
    body: bytes = b"",
    resources: bytes = b"",
    template: bytes = b"",
    datasets: tuple[bytes, ...] = (),
) -> Envelope:
    """Returns the public part of an object: its own fields, and the digests of the rest."""
    return Envelope(
        kind=parts.kind,
        namespace=parts.namespace,
        name=parts.alias or parts.name,
        uid=uid,
        labels=parts.labels,
        replicas=parts.replicas,
        policy=parts.policy,
        node_selector=parts.node_selector,
        tolerations=parts.tolerations,
        region=parts.region,
        anti_affinity=parts.anti_affinity,
        vouched_labels=parts.vouched_labels,
        body=body,
        resources=resources,
        template=template,
        runtime_class=parts.runtime_class,
        steering=parts.steering,
        datasets=datasets,
        **parts.rules,
    )
