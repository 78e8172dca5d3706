"""`veil why` says which backups there are of the data that a replica waits for, and how to restore them."""

from collections.abc import Iterable, Iterator

from veil.manifest.claims import claims_of
from veil.types import Obj


def backup_notes(workload: Obj, replica: int, claims: Iterable[Obj]) -> Iterator[str]:
    """Yields a line for each claim of the replica. ``claims`` are those of its namespace."""
    for claim in [one for one in claims if one["metadata"]["name"] in claims_of(workload, replica)]:
        name, where = claim["metadata"]["name"], claim["metadata"]["namespace"]
        said, option = (claim.get("status") or {}).get("veilBackup"), "" if where == "default" else f" -n {where}"
        if not said:
            yield f"this node knows of no backups of pvc/{name}"
        elif (said.get("restore") or {}).get("phase") == "Restoring":
            yield f"pvc/{name} is being restored: `veil backup list pvc/{name}{option}` shows how far that is"
        elif at := said.get("newestCopyTime"):
            yield f"the newest backup of pvc/{name} is of {at}. If its node is gone for good: veil restore pvc/{name}{option}"
        else:
            yield f"no backup of pvc/{name} is recorded: `veil backup list pvc/{name}{option}` asks the repository"
