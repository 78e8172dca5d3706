"""The node that is asked for a StatefulSet makes its replicas' claims at once, with their templates' metadata.

If it cannot make a claim, the acting home node makes it once the replica has a node (:mod:`veil.node.records.claim_places`).
"""

import asyncio
from collections.abc import Sequence

from msgspec.structs import replace

from veil.api.ports import ObjectWriter
from veil.base.types import Obj
from veil.errors import VeilError
from veil.model.manifest import backups
from veil.model.manifest.claims import own_address, own_volumes
from veil.model.manifest.kubernetes.statefulsets import claim_metadata
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.manifest.steering import goes_by_claims
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.claims.of_replicas import new_claim
from veil.secrecy.objects.metadata.notes import notes_of
from veil.secrecy.objects.overtaking import retry_if_overtaken

Slot = tuple[str, int]
"""A volume and a replica."""


def unmade(workload: Obj, store: ObjectStore) -> list[Slot]:
    """Returns the volumes of wanted replicas that have no claim."""
    slots = [(volume, replica) for volume in own_volumes(workload) for replica in range(workload["spec"]["replicas"])]
    namespace = workload["metadata"]["namespace"]
    return [slot for slot in slots if store.find(KIND, namespace, own_address(workload, *slot).claim) is None]


async def make(workload: Obj, slots: Sequence[Slot], store: ObjectStore, writer: ObjectWriter) -> tuple[str, ...]:
    """Makes these claims of a stored workload. Returns a warning for each reason why one could not be made."""
    failures = await asyncio.gather(*(_make(workload, slot, store, writer) for slot in slots if goes_by_claims(workload)))
    return tuple(
        f"a claim may lack its template's labels and annotations: {failure}" for failure in dict.fromkeys(failures) if failure
    )


async def _make(workload: Obj, slot: Slot, store: ObjectStore, writer: ObjectWriter) -> str:
    """Makes one claim, and returns why that has failed, or "". If the home node was faster, its claim gets the metadata."""
    new = new_claim(workload, own_address(workload, *slot), store)
    template_annotations = claim_metadata(workload, slot[0])["annotations"]
    annotations = {
        name: value for name, value in template_annotations.items() if name not in backups.ANNOTATIONS
    }  # the template's rule holds
    key = KIND, new["metadata"]["namespace"], new["metadata"]["name"]

    async def write() -> Obj:
        live = store.find(*key)
        wanted = Admitted.of({**new, "status": live["status"]} if live is not None else new)
        before = notes_of(live or new)
        notes = replace(before, annotations=before.annotations | annotations) if annotations else None
        return await writer.apply(wanted.with_notes(notes), live)

    try:
        written = await retry_if_overtaken(write)
    except VeilError as error:
        return error.message
    stored = store.find(*key)
    newest = stored if stored and stored["metadata"]["generation"] >= written["metadata"]["generation"] else written
    notes = {**(newest["metadata"].get("annotations") or {}), **annotations}
    store.put({**newest, "metadata": newest["metadata"] | ({"annotations": notes} if notes else {})})
    return ""
