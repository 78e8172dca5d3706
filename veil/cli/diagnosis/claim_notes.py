"""Adds to `veil why` what a PersistentVolumeClaim waits for, and what keeps a replica from its claims."""

from collections.abc import Iterable, Iterator

from veil.base.types import Obj
from veil.model.manifest.claims import is_terminating
from veil.model.manifest.kubernetes.volume_claims import is_for_one_pod
from veil.model.manifest.values.conditions import StatusCondition, find_condition

CLAIM_ENDING = "ClaimEnding"


def condition_of(claim: Obj) -> StatusCondition:
    """Returns the claim's state as a condition."""
    status = claim.get("status") or {}
    if is_terminating(claim):
        return {"reason": CLAIM_ENDING, "lastTransitionTime": claim["metadata"]["deletionTimestamp"]}
    if status.get("phase") == "Bound":
        return {"reason": "ClaimBound", "message": f"its data is on {status.get('veilNode') or 'a node that has left'}"}
    return find_condition(claim, "DataHeld") or {"reason": "ClaimUnused"}


def waiting_notes(claims: Iterable[Obj]) -> Iterator[str]:
    """Yields why a replica may wait for these claims, though they have a node."""
    for claim in claims:
        name = claim["metadata"]["name"]
        if is_terminating(claim):
            yield f"pvc/{name} is deleted, and no new program starts on it: `veil undelete pvc/{name}` takes that back"
        elif is_for_one_pod(claim.get("spec") or {}):
            yield f"pvc/{name} is ReadWriteOncePod: while another pod has it, this one waits"
