"""Answers a dry run with what other organisations could read of an object, and of the objects that Veil makes from it."""

import uuid
from collections.abc import Iterator

from veil.api.ports import ObjectWriter
from veil.base.types import Obj
from veil.model.manifest.claims import own_address, own_volumes
from veil.model.manifest.kubernetes import cronjobs
from veil.model.manifest.schemas import API_VERSION
from veil.model.rollout.runs import next_run_name, run_name
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.claims.of_replicas import new_claim


async def public_view(
    new: Obj, wanted: Admitted | None, live: Obj | None, store: ObjectStore, writer: ObjectWriter, assumed_names: str
) -> Obj:
    """Returns a PublicView whose first item is about ``new``. ``wanted`` is None for a kind that the chain does not hold."""
    items = [_item(new, await writer.preview(wanted, live, assumed_names) if wanted else None)]
    for note, obj in _derived(new, store):
        stored = store.find(obj["kind"], obj["metadata"]["namespace"], obj["metadata"]["name"])
        if stored is None:
            items.append(_item(obj, await writer.preview(Admitted.of(obj), None, assumed_names)) | {"note": note})
    return {"apiVersion": API_VERSION, "kind": "PublicView", "metadata": {}, "items": items}


def _item(obj: Obj, view: Obj | None) -> Obj:
    identity = {"kind": obj["kind"], "namespace": obj["metadata"].get("namespace", ""), "name": obj["metadata"]["name"]}
    return identity | (view or {"chain": {}, "members": {}, "sealed": []})


def _derived(obj: Obj, store: ObjectStore) -> Iterator[tuple[str, Obj]]:
    """Yields one of a CronJob's runs, or the claims of a StatefulSet's last replica."""
    name = obj["metadata"]["name"]
    if obj["kind"] == cronjobs.KIND:
        yield f"like each run of {name}", cronjobs.workload_for(obj, run_name(name, 0), next_run_name(name, obj["spec"], 0))
    elif obj["kind"] == "Workload":
        owner = obj | {"metadata": {"uid": str(uuid.UUID(int=0))} | obj["metadata"]}
        for volume in own_volumes(owner):
            address = own_address(owner, volume, max(0, obj["spec"]["replicas"] - 1))
            yield f"like each such claim of {name}", new_claim(owner, address, store)
