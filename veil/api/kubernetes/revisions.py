"""Ties pods to the ReplicaSets and ControllerRevisions that show their templates, by the labels that Kubernetes' tools follow.

Kubernetes names a template by its hash. Here its name is the number of the oldest revision that has it: a hash would let readers
guess what is hidden from them. The labels are shown, and never stored.
"""

from collections.abc import Iterable

from veil.base.types import LABEL_GENERATION, LABEL_WORKLOAD, Obj
from veil.model.manifest.kubernetes import daemonsets, deployments, statefulsets
from veil.model.manifest.kubernetes.controller_revisions import REVISION_HASH
from veil.model.manifest.kubernetes.deployments import TEMPLATE_HASH
from veil.model.manifest.network.replica_choices import LabelsByGeneration
from veil.model.manifest.network.services import labels_of
from veil.model.rollout.instance import desired_of, observed_of, template_generation
from veil.model.rollout.state import TERMINATING, Observed
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects import revisions


def hash_labels(revision: Obj, store: ObjectStore) -> dict[str, str]:
    """Returns the label of the pods that have a Revision's template; nothing for kinds without revisions."""
    workload = revision["spec"]["workload"]
    if statefulsets.holds(workload):
        return {REVISION_HASH: first_with_template(revision, store)["metadata"]["name"]}
    label = TEMPLATE_HASH if deployments.holds(workload) else REVISION_HASH if daemonsets.holds(workload) else ""
    return {label: str(first_with_template(revision, store)["spec"]["revision"])} if label else {}


def labels_by_generation(workload: Obj, generations: Iterable[int], store: ObjectStore) -> LabelsByGeneration:
    """Returns the labels that a Workload's pods show in these generations, and in the newest.

    A pod whose Revision this node has not kept shows the newest template.
    """
    metadata = workload["metadata"]
    newest = template_generation(workload)
    labels = {}
    for generation in {*generations, newest}:
        revision = store.find(revisions.KIND, metadata.get("namespace", ""), f"{metadata['name']}-{generation}")
        spec = (revision["spec"]["workload"] if revision and generation != newest else workload).get("spec")
        hashed = hash_labels(revision, store) if revision else {}
        labels[generation] = {**hashed, **labels_of(workload | {"spec": spec}), LABEL_GENERATION: str(generation)}
    return labels


def replica_set_counts(revision: Obj, store: ObjectStore) -> tuple[int, Obj]:
    """Returns how many pods the ReplicaSet of a Revision wants, and its status.

    If several revisions have the present template, the oldest has the pods, as in Kubernetes: Helm looks there after a rollback.
    The Workload has no counts until its controller has observed the newest template.
    """
    workload = store.find("Workload", revision["metadata"]["namespace"], revision["metadata"]["labels"][LABEL_WORKLOAD])
    if workload is not None and not _has_template(revision, workload):
        pods = [pod for pod in _lasting(workload, store) if pod.generation == revision["spec"]["revision"]]
        ready = sum(pod.ready for pod in pods)
        return len(pods), {"replicas": len(pods)} | ({"readyReplicas": ready, "availableReplicas": ready} if ready else {})
    if workload is None or first_with_template(revision, store)["spec"]["revision"] != revision["spec"]["revision"]:
        return 0, {"replicas": 0}
    status = workload.get("status") or {}
    is_observed = status.get("observedGeneration", 0) >= desired_of(workload).generation
    return int(workload["spec"].get("replicas", 1)), deployments.counts_of_newest(status if is_observed else {})


def with_revision(shown: Obj, workload: Obj, store: ObjectStore) -> Obj:
    """Returns the Deployment or StatefulSet that shows ``workload``, with the revisions that it names."""
    newest = desired_of(workload).generation
    if shown["kind"] == deployments.KIND:
        annotations = (shown["metadata"].get("annotations") or {}) | {deployments.REVISION: str(newest)}
        return shown | {"metadata": shown["metadata"] | {"annotations": annotations}}
    if "status" not in shown:
        return shown
    oldest = min((pod.generation for pod in _lasting(workload, store)), default=newest)
    names = {"updateRevision": _name(workload, newest, store), "currentRevision": _name(workload, oldest, store)}
    return shown | {"status": shown["status"] | names}


def instances_of(workload: Obj, store: ObjectStore) -> list[Obj]:
    """Returns a Workload's Instances, as far as this node knows them."""
    return store.grouped("Instance", _workload_of).of((workload["metadata"].get("namespace"), workload["metadata"]["name"]))


def _workload_of(instance: Obj) -> tuple[object, ...]:
    return instance["metadata"]["namespace"], instance["spec"].get("workload")


def _lasting(workload: Obj, store: ObjectStore) -> list[Observed]:
    return [pod for pod in map(observed_of, instances_of(workload, store)) if pod.phase != TERMINATING]


def _name(workload: Obj, generation: int, store: ObjectStore) -> str:
    name = f"{workload['metadata']['name']}-{generation}"
    revision = store.find(revisions.KIND, workload["metadata"].get("namespace", ""), name)
    return str(first_with_template(revision, store)["metadata"]["name"]) if revision else name


def first_with_template(revision: Obj, store: ObjectStore) -> Obj:
    """Returns the oldest Revision that has the same template."""
    history = revisions.of_workload(store, revision["metadata"]["namespace"], revision["metadata"]["labels"][LABEL_WORKLOAD])
    older = (other for other in history if other["spec"]["revision"] < revision["spec"]["revision"])
    return next((other for other in older if _has_template(other, revision["spec"]["workload"])), revision)


def _has_template(revision: Obj, workload: Obj) -> bool:
    """True if both have the same template as clients see it, which is more than the stored template.

    The stored ones are compared first, because most differ there already.
    """
    both = revision["spec"]["workload"], workload
    if both[0]["spec"].get("template") != both[1]["spec"].get("template"):
        return False
    was, now = (deployments.deployment_of(version)["spec"].get("template") for version in both)
    return bool(was == now)
