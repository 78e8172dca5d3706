"""Maps fields of a Workload's spec and status to its :class:`veil.model.wire.steering.Steering`, and back. Pure.

A change of anything else that is public makes another template, whose replicas replace those that run
(:func:`veil.model.wire.objects.same_template`).
"""

import re
from collections.abc import Iterable

from msgspec.structs import replace

from veil.base.types import Obj
from veil.model.manifest.ending import RECORD, WorkOutcome, ended, has_one_try, is_to_end
from veil.model.wire.steering import APART, ClaimOrigin, Places, Steering, same_place

SPEC_FIELDS = {
    "paused": "paused",
    "every_node": "everyNode",
    "ordered": "ordered",
    "parallel": "parallel",
    "parallelism": "parallelism",
    "ttl_s": "ttlSecondsAfterFinished",
    "min_ready_s": "minReadySeconds",
    "partition": "partition",
    "claims_end_with_workload": "claimsEndWithWorkload",
    "claims_end_with_replica": "claimsEndWithReplica",
}
"""Maps each field of Steering to the field of a spec that it carries."""

PLACES = "data"
"""This field of a Workload's or a claim's status says where data is."""

RESTORING = "restoring"
"""This field of their status lists the replicas whose data is being restored."""

BY_CLAIMS = "byClaims"
ORIGIN = "origin"
ENDS_WITH = "endsWith"
DISCARDED = "discarded"
"""These fields of their status stand for the fields of Steering that have the same names."""

OF_CLAIMS = (PLACES, RESTORING, ORIGIN, ENDS_WITH, DISCARDED)
"""These fields of a claim's status are anchored on the chain."""

_ORIGIN_TEXT = re.compile(r"([0-9a-f]{32})/([0-9]{1,3})")


def steering_of(spec: Obj, record: WorkOutcome | None = None, places: Places = (), restoring: tuple[int, ...] = ()) -> Steering:
    """Returns the steering for a Workload's ``spec`` and the anchored parts of its status."""
    if names_claims(spec):
        places = (places or ("",))[:1] * max(1, int(spec.get("replicas", 1)))
    spec_fields = {field: spec[name] for field, name in SPEC_FIELDS.items() if name in spec}
    return Steering(**spec_fields, ended=record, places=(places or ("",)) if has_data(spec) else (), restoring=restoring)


def workload_steering(workload: Obj) -> Steering:
    """Returns the steering of a valid Workload, including the anchored part of its status."""
    spec = workload["spec"]
    steering = steering_of(spec, ended(workload), places_of(workload), restoring_of(workload))
    to_end = bool(spec.get("confidential")) and "parallelism" not in spec and is_to_end(spec)
    return replace(steering, by_claims=goes_by_claims(workload), once=has_one_try(spec), to_end=to_end)


def claim_steering(claim: Obj) -> Steering:
    """Returns the steering that carries the anchored part of a claim's status."""
    return Steering(
        places=places_of(claim) or ("",),
        restoring=restoring_of(claim),
        origin=origin_of(claim, ORIGIN),
        ends_with=origin_of(claim, ENDS_WITH),
        discarded=(claim.get("status") or {}).get(DISCARDED) is True,
    )


def steered_spec(steering: Steering) -> Obj:
    """Returns the fields of a spec that ``steering`` sets."""
    unset = Steering()
    return {name: value for field, name in SPEC_FIELDS.items() if (value := getattr(steering, field)) != getattr(unset, field)}


def steered_status(steering: Steering) -> Obj:
    """Returns the fields of a status that ``steering`` sets."""
    record: Obj = {RECORD: WorkOutcome(*steering.ended).to_status()} if steering.ended else {}
    record |= {RESTORING: list(steering.restoring)} if steering.restoring else {}
    record |= {name: True for name, is_set in ((BY_CLAIMS, steering.by_claims), (DISCARDED, steering.discarded)) if is_set}
    record |= {
        name: origin_text(origin) for name, origin in ((ORIGIN, steering.origin), (ENDS_WITH, steering.ends_with)) if origin
    }
    return record | ({PLACES: list(steering.places)} if any(steering.places) else {})


def has_data(spec: Obj) -> bool:
    """True if the workload's replicas leave data on their nodes."""
    return names_claims(spec) or any("claim" in volume for volume in (spec.get("template") or {}).get("volumes") or ())


def keeps_claims(workload: Obj) -> bool:
    """True if its replicas have claims of their own. Without the template, it judges by the places of its data."""
    spec = workload.get("spec") or {}
    if spec.get("template"):
        return has_data(spec) and not names_claims(spec)
    return bool(spec.get("ordered")) and any(places_of(workload))


def names_claims(spec: Obj) -> bool:
    """True if the workload names PersistentVolumeClaims. All of its replicas are where these are."""
    return any("persistentVolumeClaim" in volume for volume in (spec.get("template") or {}).get("volumes") or ())


def common_place(places: Iterable[str]) -> str:
    """Returns where a workload has to be whose claims are at ``places``; empty if none has a place yet, APART if they differ."""
    known_places = set(places) - {""}
    longest = max(known_places, key=len, default="")
    return longest if all(same_place(place, longest) for place in known_places) else APART


def same_places(one: Places, other: Places) -> bool:
    """True if both name the same nodes, be it by long places or by short ones."""
    return len(one) == len(other) and all(map(same_place, one, other))


def record_of(workload: Obj) -> Obj:
    """Returns the anchored part of a Workload's status."""
    outcome = ended(workload)
    record = {RECORD: outcome and outcome.to_status(), PLACES: list(places_of(workload)), RESTORING: list(restoring_of(workload))}
    record |= {name: (workload.get("status") or {}).get(name) for name in (BY_CLAIMS, ORIGIN, ENDS_WITH, DISCARDED)}
    return {name: value for name, value in record.items() if value}


def goes_by_claims(workload: Obj) -> bool:
    """True if its replicas mount what their claims name. Those of a StatefulSet that a release before 0.8.0 stored do not yet."""
    return (workload.get("status") or {}).get(BY_CLAIMS) is True


def origin_text(origin: ClaimOrigin) -> str:
    """Returns an origin as a status has it."""
    return f"{origin[0].hex()}/{origin[1]}"


def origin_of(claim: Obj, field: str) -> ClaimOrigin | None:
    """Returns the origin in a field of a claim's status."""
    match = _ORIGIN_TEXT.fullmatch(str((claim.get("status") or {}).get(field, "")))
    return (bytes.fromhex(match[1]), int(match[2])) if match else None


def restoring_of(obj: Obj) -> tuple[int, ...]:
    """Returns the replicas whose data is being restored, as the status of a Workload or a claim says."""
    replicas = (obj.get("status") or {}).get(RESTORING)
    return tuple(replicas) if isinstance(replicas, list) and all(isinstance(replica, int) for replica in replicas) else ()


def places_of(workload: Obj) -> Places:
    """Returns the places of the workload's data, from its status."""
    places = (workload.get("status") or {}).get(PLACES)
    return tuple(places) if isinstance(places, list) and all(isinstance(place, str) for place in places) else ()
