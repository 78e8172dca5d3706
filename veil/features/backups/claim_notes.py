"""Adds to `veil why` which backups exist of the data that a replica waits for, and how to restore them."""

from collections.abc import Iterable, Iterator

from veil.base.types import Obj
from veil.model.manifest.claims import claims_of


def claim_notes(workload: Obj, replica: int, claims: Iterable[Obj]) -> Iterator[str]:
    """Yields a line for each claim of the replica. ``claims`` are those of its namespace."""
    for claim in [candidate for candidate in claims if candidate["metadata"]["name"] in claims_of(workload, replica)]:
        name = claim["metadata"]["name"]
        namespace = claim["metadata"]["namespace"]
        backups = (claim.get("status") or {}).get("veilBackup")
        option = "" if namespace == "default" else f" -n {namespace}"
        if not backups:
            yield f"this node knows of no backups of pvc/{name}"
        elif (backups.get("restore") or {}).get("phase") == "Restoring":
            yield f"pvc/{name} is being restored: `veil backup list pvc/{name}{option}` shows how far that is"
        elif newest := backups.get("newestCopyTime"):
            yield f"the newest backup of pvc/{name} is of {newest}. If its node is gone for good: veil restore pvc/{name}{option}"
        else:
            yield f"no backup of pvc/{name} is recorded: `veil backup list pvc/{name}{option}` asks the repository"
