"""Defines the envelope of releases up to 0.3.0, which has steering among its labels and the runtime class in its selector."""

from collections.abc import Mapping
from typing import Annotated, Protocol

from msgspec import Meta
from msgspec.structs import asdict

from veil.base.types import GIVEN
from veil.errors import LimitExceeded
from veil.model.wire.codec import Fields, ReleasedForm
from veil.model.wire.offers import RUNTIME_LABEL
from veil.model.wire.scalars import LABELS_MAX, Bytes16, Labels, OptionalDigest, Taints
from veil.model.wire.steering import SHORT_PLACE_CHARS, Steering

_FLAGS = {
    "veil.dev/paused": "paused",
    "veil.dev/every-node": "every_node",
    "veil.dev/ordered": "ordered",
    "veil.dev/parallel": "parallel",
}
_NUMBERS = {
    "veil.dev/parallelism": "parallelism",
    "veil.dev/ttl": "ttl_s",
    "veil.dev/min-ready": "min_ready_s",
    "veil.dev/partition": "partition",
}
_ENDED = "veil.dev/ended"
_DATA = "veil.dev/data"

STEERING_LABELS = {**_FLAGS, **_NUMBERS, _ENDED: "ended", _DATA: "places"}
"""Maps each such label to the field of :class:`Steering` that it stands for."""

PLACES_MAX = 16
"""How many replicas with data have room for their places in one label."""

_NOWHERE = "0"


class _Envelope(Protocol):
    """Stands for :class:`veil.model.wire.objects.Envelope`, which imports this form."""

    @property
    def kind(self) -> str: ...
    @property
    def labels(self) -> dict[str, str]: ...
    @property
    def selected_labels(self) -> dict[str, str]: ...
    @property
    def steering(self) -> Steering: ...


class EnvelopeV4(ReleasedForm, frozen=True, tag="veil/envelope.4"):
    """The fields are those of :class:`veil.model.wire.objects.Envelope`."""

    kind: str
    namespace: str
    name: Annotated[str, Meta(min_length=1, max_length=253)]
    uid: Bytes16
    labels: Labels = {}
    replicas: Annotated[int, Meta(ge=0, le=1000)] = 0
    policy: str = ""
    node_selector: Labels = {}
    tolerations: Taints = {}
    region: Annotated[str, Meta(max_length=63)] = ""
    anti_affinity: bool = False
    vouched_labels: bool = False
    body: OptionalDigest = b""
    resources: OptionalDigest = b""
    template: OptionalDigest = b""

    def present_fields(self) -> Fields:
        selected = (name for name, value in self.node_selector.items() if value == GIVEN)
        label = min((name for name in selected if name.startswith(RUNTIME_LABEL) and name != RUNTIME_LABEL), default=None)
        return asdict(self) | {
            "labels": {name: value for name, value in self.labels.items() if name not in STEERING_LABELS},
            "node_selector": {name: value for name, value in self.node_selector.items() if name != label},
            "runtime_class": label.removeprefix(RUNTIME_LABEL) if label else "",
            "steering": _steering(self.labels),
        }

    @classmethod
    def of(cls, envelope: _Envelope) -> EnvelopeV4:
        """Returns ``envelope`` in this form. Raises LimitExceeded where this form has no room for it."""
        steering_labels = _labels(envelope.steering)
        selector = envelope.selected_labels
        if len(envelope.labels | steering_labels) > LABELS_MAX:
            room = LABELS_MAX - len(steering_labels)
            raise LimitExceeded(
                f"at most {room} labels fit beside the fields of this {envelope.kind} that are labels on the chain"
            )
        if len(selector) > LABELS_MAX:
            raise LimitExceeded(f"at most {LABELS_MAX - 1} entries of nodeSelector fit beside a runtime class")
        if len(envelope.steering.places) > PLACES_MAX:
            raise LimitExceeded(f"at most {PLACES_MAX} replicas can have data")
        shared_fields = {name: getattr(envelope, name) for name in cls.__struct_fields__}
        shared_fields.update(labels=envelope.labels | steering_labels, node_selector=selector)
        return cls(**shared_fields)


def _labels(steering: Steering) -> dict[str, str]:
    labels = {label: "true" for label, name in _FLAGS.items() if getattr(steering, name)}
    labels |= {label: str(number) for label, name in _NUMBERS.items() if (number := getattr(steering, name)) is not None}
    if steering.ended is not None:
        labels[_ENDED] = ".".join(map(str, steering.ended))
    if steering.places:
        labels[_DATA] = ".".join(place[-SHORT_PLACE_CHARS:] or _NOWHERE for place in steering.places)
    return labels


def _steering(labels: Mapping[str, str]) -> Fields:
    """Returns the fields for which ``labels`` stand. A value that no release writes means nothing."""
    fields: Fields = {name: True for label, name in _FLAGS.items() if labels.get(label) == "true"}
    fields |= {name: int(labels[label]) for label, name in _NUMBERS.items() if _is_number(labels.get(label, ""))}
    match labels.get(_ENDED, "").split("."):
        case [generation, replicas, reason, at_s] if all(map(_is_number, (generation, replicas, at_s))):
            fields["ended"] = (int(generation), int(replicas), reason, int(at_s))
    if _DATA in labels:
        fields["places"] = ["" if place == _NOWHERE else place for place in labels[_DATA].split(".")]
    return fields


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) < 16
