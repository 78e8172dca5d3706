"""Says which PersistentVolumeClaims a replica has, and which directory a claim has. Pure.

A replica has the claims that its template names, or one of its own for each volume with a ``claim``. Both are found by their
names, as in Kubernetes, and outlive the workload.
"""

import uuid
from collections.abc import Iterable, Iterator

from veil.base.types import LABEL_WORKLOAD, Obj, metadata_of
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.kubernetes.volume_claims import KIND, named_claims, size_of
from veil.model.manifest.steering import ORIGIN, origin_of, places_of
from veil.model.wire.claims import ClaimAddress, address_at, claim_name

STARTS_EMPTY = "veil.dev/starts-empty"
"""With this label set to "true", a new claim does not wait while a node holds the data of a deleted claim of that name.

`veil discard` sets it to the claim's uid instead, so that an export of that claim does not discard the data of its successors.
"""

PROTECTION = "kubernetes.io/pvc-protection"
"""A deleted claim has this finalizer until no program uses it."""


def own_volumes(workload: Obj) -> dict[str, str | float]:
    """Returns the sizes of the claims that each replica has for itself, by volume."""
    volumes = ((workload.get("spec") or {}).get("template") or {}).get("volumes") or ()
    return {volume["name"]: volume["claim"]["size"] for volume in volumes if "claim" in volume}


def require_readable(obj: Obj) -> None:
    """Raises what reading a claim's size, or the claims of a workload, would raise. The chain accepts any spec from a tenant."""
    if obj["kind"] == KIND and obj["spec"]:
        parse_bytes(size_of(obj["spec"]))
    elif obj["kind"] == "Workload":
        for size in own_volumes(obj).values():
            parse_bytes(size)
        if not all(isinstance(name, str) for name in (*own_volumes(obj), *named_claims(obj["spec"].get("template") or {}))):
            raise TypeError("the name of a volume or claim is no text")


def claims_of(workload: Obj, replica: int) -> list[str]:
    """Returns the names of the claims that a replica mounts."""
    own = [claim_name(volume, workload["metadata"]["name"], replica) for volume in own_volumes(workload)]
    return own or named_claims((workload.get("spec") or {}).get("template") or {})


def own_address(workload: Obj, volume: str, replica: int) -> ClaimAddress:
    """Returns the directory that a stored workload has for a replica's volume, unless the claim names another."""
    metadata = metadata_of(workload)
    return ClaimAddress(metadata["namespace"], metadata["name"], _uid(workload), volume, replica)


def as_own(workload: Obj, claim: str) -> ClaimAddress | None:
    """Returns the address of the stored workload's own claim of that name, even if its replica is not wanted; or None."""
    return next(
        (
            address
            for address in _possible_addresses(workload, claim)
            if address.volume and address.owner == workload["metadata"]["name"]
        ),
        None,
    )


def claims_in(workload: Obj, claims: Iterable[Obj]) -> list[Obj]:
    """Returns those of the namespace's ``claims`` that replicas of the workload have."""
    claim_names = claims_of(workload, 0) if workload.get("metadata") else []
    return [
        claim
        for claim in claims
        if claim_names and (claim["metadata"]["name"] in claim_names or as_own(workload, claim["metadata"]["name"]))
    ]


def _possible_addresses(workload: Obj, claim: str) -> Iterator[ClaimAddress]:
    for volume in own_volumes(workload):
        if claim.startswith(f"{volume}-"):
            yield address_at(workload["metadata"]["namespace"], claim, (_uid(workload), len(volume)))


def address_of(claim: Obj) -> ClaimAddress:
    """Returns the directory of a stored claim."""
    metadata = metadata_of(claim)
    return address_at(metadata["namespace"], metadata["name"], origin_of(claim, ORIGIN) or (_uid(claim), 0))


def place_of_claim(claim: Obj) -> str:
    """Returns where a claim's data is; empty if it has no place yet."""
    return next(iter(places_of(claim)), "")


def is_made(claim: Obj) -> bool:
    """True if Veil made the claim for a StatefulSet, and no user wrote it."""
    return LABEL_WORKLOAD in (claim["metadata"].get("labels") or {})


def is_terminating(claim: Obj) -> bool:
    """True if the claim was deleted, and waits for the programs that use it to stop."""
    return bool(claim["metadata"].get("deletionTimestamp"))


def terminating(claim: Obj, now: str) -> Obj:
    """Returns a deleted claim as it is shown while programs use it. Its deletion time is ``now``, unless it has one."""
    deletion_fields = {"deletionTimestamp": now, "deletionGracePeriodSeconds": 0}
    return {**claim, "metadata": deletion_fields | claim["metadata"] | {"finalizers": [PROTECTION]}}


def starts_empty(claim: Obj) -> bool:
    """True if its author wants no data of an earlier claim."""
    return (claim["metadata"].get("labels") or {}).get(STARTS_EMPTY) in ("true", claim["metadata"].get("uid", "true"))


def _uid(obj: Obj) -> bytes:
    return uuid.UUID(uid).bytes if (uid := obj["metadata"].get("uid")) else bytes(16)
