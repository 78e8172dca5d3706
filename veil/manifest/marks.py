"""What is public of a Workload and can change while its replicas run on: it stands among the labels of its envelope.

A change of anything else there makes another template, whose replicas replace those that run
(:func:`veil.wire.objects.same_template`). Nodes of earlier releases take these for labels, and leave them as they are.
"""

from collections.abc import Iterable, Mapping

from veil.manifest.ending import RECORD, WorkOutcome, ended
from veil.types import Obj

PAUSED, EVERY_NODE, ORDERED = "veil.dev/paused", "veil.dev/every-node", "veil.dev/ordered"
PARALLELISM, TTL, ENDED, DATA = "veil.dev/parallelism", "veil.dev/ttl", "veil.dev/ended", "veil.dev/data"
MIN_READY, PARALLEL, PARTITION = "veil.dev/min-ready", "veil.dev/parallel", "veil.dev/partition"

_FLAGS = {PAUSED: "paused", EVERY_NODE: "everyNode", ORDERED: "ordered", PARALLEL: "parallel"}
_NUMBERS = {
    PARALLELISM: "parallelism",
    TTL: "ttlSecondsAfterFinished",
    MIN_READY: "minReadySeconds",
    PARTITION: "partition",
}

FIELDS = {**{label: f"spec.{name}" for label, name in (_FLAGS | _NUMBERS).items()}, ENDED: "status.ended", DATA: "status.data"}
"""By their labels."""

Places = tuple[str, ...]
"""By the replicas' numbers: the end of a node's peer ID in hexadecimal, or empty."""

PLACES = "data"
"""The field of a Workload's status that has them."""

PLACE_CHARS = 8
DATA_REPLICAS_MAX = 16
"""Replicas with data of one workload: their places have to fit the envelope."""

APART = "apart"
"""In place of a node: the claims that it names are on different ones."""

_NOWHERE = "0"

WIDEST_RECORD = WorkOutcome(2**32, 1000, "BackoffLimitExceeded", 2**33)
"""Room is kept for it: work that has ended must not need another label less."""


def marks_of(spec: Obj, record: WorkOutcome | None = None, places: Places = ()) -> dict[str, str]:
    """The labels that say what ``spec``, ``record`` and ``places`` do."""
    marks = {label: "true" for label, name in _FLAGS.items() if spec.get(name)}
    marks |= {label: str(spec[name]) for label, name in _NUMBERS.items() if name in spec}
    marks |= {ENDED: ".".join(map(str, record))} if record else {}
    if names_claims(spec):
        places = (places or ("",))[:1] * max(1, int(spec.get("replicas", 1)))
    return marks | (mark_of(places) if has_data(spec) else {})


def mark_of(places: Places) -> dict[str, str]:
    """The label that says where data is."""
    return {DATA: ".".join(place or _NOWHERE for place in places or ("",))}


def place_of(peer: bytes) -> str:
    """What the chain says of a node that has data: enough to tell it from others."""
    return peer.hex()[-PLACE_CHARS:]


def has_data(spec: Obj) -> bool:
    """Whether its replicas leave data on their nodes."""
    return names_claims(spec) or any("claim" in volume for volume in (spec.get("template") or {}).get("volumes") or ())


def names_claims(spec: Obj) -> bool:
    """Whether it names PersistentVolumeClaims. All of its replicas are where these are."""
    return any("persistentVolumeClaim" in volume for volume in (spec.get("template") or {}).get("volumes") or ())


def common_place(places: Iterable[str]) -> str:
    """Where a workload has to be whose claims are at ``places``; empty where nothing is said yet."""
    found = set(places) - {""}
    return APART if len(found) > 1 else next(iter(found), "")


def leaves_data(labels: Mapping[str, str]) -> bool:
    """Whether the replicas of the workload with these labels do."""
    return DATA in labels


def marked_places(labels: Mapping[str, str]) -> Places | None:
    """Where the data of each replica is; None for a workload without any."""
    return tuple("" if place == _NOWHERE else place for place in labels[DATA].split(".")) if DATA in labels else None


def marked_place(labels: Mapping[str, str], replica: int) -> str:
    """Where the data of one is; empty for nowhere yet."""
    return ((marked_places(labels) or ())[replica : replica + 1] or ("",))[0]


def belongs_to_nodes(labels: Mapping[str, str]) -> bool:
    """Whether a replica that is on some node has no place on another one."""
    return labels.get(EVERY_NODE) == "true" or DATA in labels


def without_marks(labels: Mapping[str, str]) -> dict[str, str]:
    """Those that people gave."""
    return {name: value for name, value in labels.items() if name not in FIELDS}


def marked_spec(labels: Mapping[str, str]) -> Obj:
    """The fields of a spec for which ``labels`` stand. What nobody writes this way means nothing."""
    spec: Obj = {name: True for label, name in _FLAGS.items() if labels.get(label) == "true"}
    return spec | {name: int(labels[label]) for label, name in _NUMBERS.items() if _is_number(labels.get(label, ""))}


def marked_record(labels: Mapping[str, str]) -> WorkOutcome | None:
    """How it ended, if anybody has written that."""
    parts = labels.get(ENDED, "").split(".")
    if len(parts) != len(WorkOutcome._fields) or not all(map(_is_number, (parts[0], parts[1], parts[3]))):
        return None
    return WorkOutcome(int(parts[0]), int(parts[1]), parts[2], int(parts[3]))


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) < 16


def record_of(workload: Obj) -> Obj:
    """What of a Workload's status is anchored."""
    found, places = ended(workload), places_of(workload)
    return ({RECORD: found.shown()} if found else {}) | ({PLACES: list(places)} if places else {})


def places_of(workload: Obj) -> Places:
    """What its status says of where data is."""
    said = (workload.get("status") or {}).get(PLACES)
    return tuple(said) if isinstance(said, list) and all(isinstance(place, str) for place in said) else ()
