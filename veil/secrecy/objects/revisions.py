"""Keeps a Workload's last templates on nodes that can read them, so that a rollout can be undone.

A Revision exists only on this node. The API shows it as the ReplicaSet that `kubectl rollout history` and `undo` look for.
Each has the workload's present list of organisations, so that an undo never lets a partner back in.
"""

from veil.base.types import LABEL_WORKLOAD, Obj, metadata_of
from veil.model.manifest.values import organisations
from veil.model.rollout.instance import desired_of
from veil.model.store.objects import ObjectStore

KIND = "Revision"

REVISIONS_KEPT = 10
"""How many revisions of each Workload are kept, the present one included: as many as Kubernetes keeps.

An older one stays while it has Instances, because Services select those by its labels.
"""


def keep(store: ObjectStore, workload: Obj) -> None:
    """Stores the workload's present template as a Revision, unless that exists or this node cannot read the template."""
    metadata = metadata_of(workload)
    generation = desired_of(workload).generation
    name = f"{metadata['name']}-{generation}"
    namespace = metadata["namespace"]
    _follow_list(store, workload)
    existing = store.find(KIND, namespace, name)
    if "template" not in workload["spec"] or (existing and existing["spec"]["workload"]["metadata"]["uid"] == metadata["uid"]):
        return
    kept_metadata = {key: metadata[key] for key in ("name", "namespace", "uid", "labels", "annotations") if key in metadata}
    store.put(
        {
            "apiVersion": workload["apiVersion"],
            "kind": KIND,
            "metadata": {"name": name, "namespace": namespace, "labels": {LABEL_WORKLOAD: metadata["name"]}},
            "spec": {"revision": generation, "workload": {**workload, "metadata": kept_metadata, "status": {}}},
        }
    )
    revisions = of_workload(store, namespace, metadata["name"])
    for revision in revisions:
        if revision["spec"]["workload"]["metadata"]["uid"] != metadata["uid"]:
            store.delete(KIND, namespace, revision["metadata"]["name"])
    if old := revisions[:-REVISIONS_KEPT]:
        in_use = set(map(_name_for, store.list("Instance", namespace)))
        for name in {revision["metadata"]["name"] for revision in old} - in_use:
            store.delete(KIND, namespace, name)


def _follow_list(store: ObjectStore, workload: Obj) -> None:
    listed = organisations.named_in(workload)
    metadata = metadata_of(workload)
    for revision in of_workload(store, metadata["namespace"], metadata["name"]):
        kept = revision["spec"]["workload"]
        if organisations.named_in(kept) != listed:
            others = {name: value for name, value in kept["spec"]["placement"].items() if name != organisations.FIELD}
            spec = kept["spec"] | {"placement": others | ({organisations.FIELD: listed} if listed else {})}
            store.put(revision | {"spec": revision["spec"] | {"workload": kept | {"spec": spec}}})


def of_workload(store: ObjectStore, namespace: str, name: str) -> list[Obj]:
    """Returns the Revisions that are kept of a Workload, the oldest first."""
    return sorted(store.grouped(KIND, _workload_of).of((namespace, name)), key=lambda revision: int(revision["spec"]["revision"]))


def of_instance(store: ObjectStore, instance: Obj) -> Obj | None:
    """Returns the Revision that an Instance runs, if it is kept here."""
    return store.find(KIND, instance["metadata"]["namespace"], _name_for(instance))


def _name_for(instance: Obj) -> str:
    return f"{instance['spec'].get('workload')}-{instance['spec'].get('generation')}"


def forget(store: ObjectStore, namespace: str, name: str) -> None:
    """Deletes the Revisions of a Workload that is gone."""
    for revision in of_workload(store, namespace, name):
        store.delete(KIND, namespace, revision["metadata"]["name"])


def _workload_of(revision: Obj) -> tuple[str, str]:
    return revision["metadata"]["namespace"], revision["metadata"]["labels"][LABEL_WORKLOAD]
