"""Maps fields of a Workload's spec and status to its :class:`veil.wire.steering.Steering`, and back. Pure.

A change of anything else that is public makes another template, whose replicas replace those that run
(:func:`veil.wire.objects.same_template`).
"""

from collections.abc import Iterable

from veil.manifest.ending import RECORD, WorkOutcome, ended
from veil.types import Obj
from veil.wire.steering import APART, Places, Steering, same_place

SPEC_FIELDS = {
    "paused": "paused",
    "every_node": "everyNode",
    "ordered": "ordered",
    "parallel": "parallel",
    "parallelism": "parallelism",
    "ttl_s": "ttlSecondsAfterFinished",
    "min_ready_s": "minReadySeconds",
    "partition": "partition",
}
"""The fields of a spec by the fields of Steering that carry them."""

PLACES = "data"
"""The field of a Workload's or a claim's status that says where data is."""

RESTORING = "restoring"
"""The field of their status that lists the replicas whose data is being restored."""


def steering_of(spec: Obj, record: WorkOutcome | None = None, places: Places = (), restoring: tuple[int, ...] = ()) -> Steering:
    """Returns what a Workload's ``spec`` and the anchored part of its status say of its steering."""
    if names_claims(spec):
        places = (places or ("",))[:1] * max(1, int(spec.get("replicas", 1)))
    given = {field: spec[name] for field, name in SPEC_FIELDS.items() if name in spec}
    return Steering(**given, ended=record, places=(places or ("",)) if has_data(spec) else (), restoring=restoring)


def steered_spec(steering: Steering) -> Obj:
    """Returns the fields of a spec that ``steering`` sets."""
    unset = Steering()
    return {name: value for field, name in SPEC_FIELDS.items() if (value := getattr(steering, field)) != getattr(unset, field)}


def steered_status(steering: Steering) -> Obj:
    """Returns the fields of a status that ``steering`` sets."""
    record: Obj = {RECORD: WorkOutcome(*steering.ended).shown()} if steering.ended else {}
    record |= {RESTORING: list(steering.restoring)} if steering.restoring else {}
    return record | ({PLACES: list(steering.places)} if any(steering.places) else {})


def has_data(spec: Obj) -> bool:
    """True if the workload's replicas leave data on their nodes."""
    return names_claims(spec) or any("claim" in volume for volume in (spec.get("template") or {}).get("volumes") or ())


def keeps_claims(workload: Obj) -> bool:
    """True if its replicas have claims of their own, which end with it. Without the template, the places of its data tell."""
    spec = workload.get("spec") or {}
    if spec.get("template"):
        return has_data(spec) and not names_claims(spec)
    return bool(spec.get("ordered")) and any(places_of(workload))


def names_claims(spec: Obj) -> bool:
    """True if the workload names PersistentVolumeClaims. All of its replicas are where these are."""
    return any("persistentVolumeClaim" in volume for volume in (spec.get("template") or {}).get("volumes") or ())


def common_place(places: Iterable[str]) -> str:
    """Returns where a workload has to be whose claims are at ``places``; empty where nothing is said yet."""
    found = set(places) - {""}
    longest = max(found, key=len, default="")
    return longest if all(same_place(place, longest) for place in found) else APART


def same_places(one: Places, other: Places) -> bool:
    """True if both name the same nodes, be it by long places or by short ones."""
    return len(one) == len(other) and all(map(same_place, one, other))


def record_of(workload: Obj) -> Obj:
    """Returns what of a Workload's status is anchored."""
    found = ended(workload)
    record = {RECORD: found and found.shown(), PLACES: list(places_of(workload)), RESTORING: list(restoring_of(workload))}
    return {name: value for name, value in record.items() if value}


def restoring_of(obj: Obj) -> tuple[int, ...]:
    """Returns the replicas whose data is being restored, as the status of a Workload or a claim says."""
    said = (obj.get("status") or {}).get(RESTORING)
    return tuple(said) if isinstance(said, list) and all(isinstance(replica, int) for replica in said) else ()


def places_of(workload: Obj) -> Places:
    """Returns what the workload's status says of where data is."""
    said = (workload.get("status") or {}).get(PLACES)
    return tuple(said) if isinstance(said, list) and all(isinstance(place, str) for place in said) else ()
