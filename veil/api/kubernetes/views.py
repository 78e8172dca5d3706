"""Views turn stored objects into served ones and back: Namespaces and Nodes under two groups, Instances as Pods."""

from collections.abc import Iterator

import msgspec

from veil.api.access.read_only_accounts import as_seen
from veil.api.access.redacted_backups import claim_for_guests
from veil.api.access.secret_files import as_permitted, reads_secrets
from veil.api.guests import WithGuests
from veil.api.kinds import BARE_POD, KINDS, POD, Kind
from veil.api.kubernetes import pod_names
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.kubernetes.core_nodes import core_node
from veil.api.kubernetes.defaults import with_defaults
from veil.api.kubernetes.endpoints import endpoint_slice, endpoints
from veil.api.kubernetes.job_labels import with_uid_labels
from veil.api.kubernetes.pods import identity, is_deleted, pod
from veil.api.kubernetes.revisions import first_with_template, hash_labels, instances_of, replica_set_counts, with_revision
from veil.api.ports import Caller
from veil.base.types import LABEL_WORKLOAD, Obj, metadata_of
from veil.client.kinds import (
    CONTROLLERREVISIONS,
    CORE_NODES,
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINTS,
    ENDPOINTSLICES,
    JOBS,
    PODS,
    REPLICASETS,
    STATEFULSETS,
)
from veil.errors import InvalidInput
from veil.model.manifest.ending import ended
from veil.model.manifest.fates.empty_texts import without_empty_texts
from veil.model.manifest.fates.messages import message_of
from veil.model.manifest.kubernetes import bare_pods, controller_revisions, deployments, jobs, volume_claims
from veil.model.manifest.kubernetes.forms import KubernetesForm, form_of
from veil.model.manifest.kubernetes.init_resources import in_template
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.validation.credentials import masked
from veil.model.manifest.values.whole_figures import with_whole_figures
from veil.model.rollout import runs
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.rollout.pod_identity import SINGLE_POD, is_of_once
from veil.model.rollout.work import ALL_SUCCEEDED
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects import revisions
from veil.secrecy.objects.claims import views as claims
from veil.secrecy.objects.metadata.notes import for_clients


def served(caller: Caller, kind: Kind, obj: Obj, store: ObjectStore) -> Obj:
    """Returns ``obj`` as ``kind`` shows it to ``caller``.

    The stored object is not changed. Credentials are for controllers only.
    """
    return for_clients(_served(caller, kind, obj, store))


def _served(caller: Caller, kind: Kind, obj: Obj, store: ObjectStore) -> Obj:
    whole = obj
    obj = as_permitted(caller, as_seen(caller, obj))
    if kind == POD:
        workload = store.find("Workload", obj["metadata"]["namespace"], str(obj["spec"].get("workload", "")))
        stored_revision = revisions.of_instance(store, obj)
        workload, revision = (source and as_permitted(caller, source) for source in (workload, stored_revision))
        guest = WithGuests(store, caller.sees_guests).guest(obj["metadata"]["namespace"], obj["metadata"]["name"])
        replica_set = stored_revision and first_with_template(stored_revision, store)
        view = pod(obj, workload, revision, guest and guest["pod"], replica_set=replica_set)
        view["metadata"]["labels"] = (hash_labels(stored_revision, store) if stored_revision else {}) | view["metadata"]["labels"]
        if (
            workload is not None
            and bare_pods.holds(workload)
            and workload["metadata"]["name"] in pod_names.aliases_of(store, obj)
        ):
            view = bare_pods.running(workload, view)
        elif workload is None and is_of_once(
            obj
        ):  # a resumed watch reports the deletion; the containers' kinds went with the template
            view["metadata"] |= {"name": obj["spec"]["workload"], "uid": obj["metadata"]["annotations"][SINGLE_POD]}
            view["status"].pop("containerStatuses", None)
        return with_defaults(view)
    if kind is BARE_POD:
        return _without_instance(obj)
    if kind.resource in (JOBS, DEPLOYMENTS, STATEFULSETS, DAEMONSETS):  # programs read a status as soon as they have created it
        obj = {"status": {}, **obj}
    if kind.resource == JOBS:
        return with_defaults(with_uid_labels(jobs.job_of(obj, _succeeded(obj, store)), obj))
    if kind.resource == CORE_NODES:
        return core_node(obj)
    if kind.resource == REPLICASETS:
        return with_defaults(deployments.replica_set(obj, hash_labels(whole, store), *replica_set_counts(whole, store)))
    if kind.resource == CONTROLLERREVISIONS:
        workload = store.find("Workload", obj["metadata"]["namespace"], obj["metadata"]["labels"][LABEL_WORKLOAD])
        return controller_revisions.controller_revision(
            obj, workload and as_permitted(caller, workload), hash_labels(whole, store)
        )
    if kind.resource in (ENDPOINTS, ENDPOINTSLICES):
        return (endpoints if kind.resource == ENDPOINTS else endpoint_slice)(obj, store)
    if kind.stored == volume_claims.KIND:
        view = {**claims.to_kubernetes(obj, store), "apiVersion": kind.resource.api_version}
        return view if reads_secrets(caller, obj["metadata"]["namespace"]) else claim_for_guests(view)
    if kind.stored == "CronJob":
        obj = {**obj, "status": runs.status(obj, _runs(obj, store))}
    if kind.stored != "Namespace":
        form = form_of(kind.resource.api_version, kind.resource.kind)
        view = with_defaults(form.show(obj)) if form else obj if caller.controllers else masked(obj)
        return with_revision(view, obj, store) if kind.resource in (DEPLOYMENTS, STATEFULSETS) else view
    phase = "Terminating" if obj["metadata"].get("deletionTimestamp") else "Active"
    return {**obj, "apiVersion": kind.resource.api_version, "status": {**(obj.get("status") or {}), "phase": phase}}


def _without_instance(workload: Obj) -> Obj:
    """Returns a single Pod as far as its Workload tells, with the columns of `kubectl get pods`."""
    phase = "Pending"
    column = "Pending"
    if (record := ended(workload)) is not None and desired_of(workload).is_over:
        phase = "Succeeded" if record.reason == ALL_SUCCEEDED else "Failed"
        column = phase
    elif workload["metadata"].get("deletionTimestamp") and not desired_of(workload).replicas:
        phase = "Failed"
        column = "Terminating"
    single_pod = with_defaults(bare_pods.pod_of(workload))
    return single_pod | {"status": {"phase": phase, "veilStatus": column, "veilReady": f"0/{len(lasting(single_pod['spec']))}"}}


def _succeeded(job: Obj, store: ObjectStore) -> Iterator[int]:
    """Yields the numbers of the pods that have succeeded in a Job's newest run."""
    pods = [observed_of(instance) for instance in instances_of(job, store)]
    desired = desired_of(job)
    run = max((pod.generation for pod in pods), default=0) if desired.is_over else desired.generation
    yield from (pod.replica for pod in pods if pod.succeeded and pod.generation == run)


def _runs(cronjob: Obj, store: ObjectStore) -> list[Obj]:
    """Returns the Workloads that a CronJob has started."""
    metadata = metadata_of(cronjob)
    workloads = store.list("Workload", metadata.get("namespace"))
    return [
        workload
        for workload in workloads
        if (workload["metadata"].get("labels") or {}).get(runs.LABEL_CRONJOB) == metadata["name"]
    ]


def stored(kind: Kind, obj: Obj) -> Obj:
    """Returns a body sent to ``kind`` in the form in which it is validated and kept.

    Raises InvalidInput for one of another kind.
    """
    if kind.has_credentials:
        return _without_copies(obj)
    obj = with_whole_figures(obj)
    wanted = (kind.resource.api_version, kind.resource.kind)
    form = form_of(*(("v1", "Namespace") if kind.stored == "Namespace" else wanted))
    if form is None or kind.view:
        return in_template(obj) if kind.stored == "Workload" else without_empty_texts(obj, message_of(*wanted))
    for key, value in zip(("apiVersion", "kind"), wanted, strict=True):
        if kind.stored != "Namespace" and obj.get(key, value) != value:
            raise InvalidInput(f"the {key} in the data ({obj[key]}) does not match the expected ({value})")
    return in_template(form.read(obj)) if kind.stored == "Workload" else form.read(obj)


def is_shown(kind: Kind, obj: Obj) -> bool:
    """True if a stored object is one of ``kind``: several kinds are stored as Workloads."""
    if kind is POD:
        return not is_deleted(obj) and not is_pool(obj)
    if kind.resource == REPLICASETS:
        return deployments.holds(obj["spec"]["workload"])
    if kind.resource == CONTROLLERREVISIONS:
        return controller_revisions.holds(obj["spec"]["workload"])
    form = None if kind.view else form_of(kind.resource.api_version, kind.resource.kind)
    return form is None or form.holds(obj)


def check_shown(kind: Kind, obj: Obj) -> None:
    """Raises InvalidInput if an object that is written as ``kind`` would be stored as another."""
    if is_shown(kind, obj):
        return
    if kind.stored == "Ingress":
        raise InvalidInput("spec.route: not allowed for an Ingress of Kubernetes", hint="write an HTTPRoute")
    raise InvalidInput(
        f"spec.template.spec.restartPolicy: not allowed for a {kind.resource.kind}",
        hint="pods of a Job have OnFailure or Never, all others Always",
    )


def also_about(event: Obj, store: ObjectStore) -> list[Obj]:
    """Returns an Instance's event as events of its pod and of what owns that: clients look for it there."""
    about = event["involvedObject"]
    instance = store.find("Instance", about["namespace"], about["name"]) if about.get("kind") == "Instance" else None
    if instance is None:
        return []
    pod_reference = {**about, "apiVersion": "v1", "kind": "Pod", "uid": identity(instance)}
    references = [pod_reference, *({**pod_reference, "name": name} for name in pod_names.aliases_of(store, instance))]
    owner = store.find("Workload", about["namespace"], instance["spec"]["workload"])
    if owner is not None:
        metadata = metadata_of(owner)
        owners = [kind.resource for kind in KINDS if kind.stored == "Workload" and is_shown(kind, owner)]
        owner_fields = {"namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"]}
        references += [{"apiVersion": resource.api_version, "kind": resource.kind, **owner_fields} for resource in owners]
    return [{**event, "involvedObject": reference} for reference in references]


def identity_of(kind: Kind, obj: Obj) -> str:
    """Returns the object's uid, as it is served."""
    return identity(obj) if kind.resource == PODS else str(obj["metadata"].get("uid", ""))


def written_as(kind: Kind) -> KubernetesForm | None:
    """Returns the form in which clients of ``kind`` write; None where that is the stored one."""
    return form_of(kind.resource.api_version, kind.resource.kind)


def _without_copies(obj: Obj) -> Obj:
    """Removes the credentials from the copy of the manifest that ``kubectl apply`` puts among the annotations."""
    metadata = obj.get("metadata")
    annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
    if not isinstance(metadata, dict) or not isinstance(annotations, dict) or LAST_APPLIED not in annotations:
        return obj
    try:
        copy = msgspec.json.decode(str(annotations[LAST_APPLIED]))
    except msgspec.DecodeError:
        copy = None
    masked_copy = msgspec.json.encode(masked(copy)).decode() if isinstance(copy, dict) else ""
    return {**obj, "metadata": {**metadata, "annotations": {**annotations, LAST_APPLIED: masked_copy}}}
