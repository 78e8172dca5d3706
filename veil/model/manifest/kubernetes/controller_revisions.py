"""Shows the templates that DaemonSets and StatefulSets had, as `kubectl rollout history` and `undo` look for them.

Each has the patch that brings its template back. Here that includes annotations, because some are part of a Workload's template.
Its volumeClaimTemplates are the present ones, because claims stay and only grow.
"""

from veil.base.types import Obj, metadata_of
from veil.model.manifest.kubernetes import daemonsets, statefulsets
from veil.model.manifest.kubernetes.deployments import APPS_VERSION, REVISION
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.kubernetes.pod_owners import ANNOTATED

REVISION_HASH = "controller-revision-hash"
"""This label names a pod's revision."""


def holds(workload: Obj) -> bool:
    """True if the Workload's templates are shown as ControllerRevisions."""
    return daemonsets.holds(workload) or statefulsets.holds(workload)


def controller_revision(revision: Obj, present: Obj | None, hashed: Obj) -> Obj:
    """Returns an object of :mod:`veil.secrecy.objects.revisions` as a ControllerRevision.

    ``present`` is its Workload as it is now. ``hashed`` has its REVISION_HASH.
    """
    workload = revision["spec"]["workload"]
    number = revision["spec"]["revision"]
    past = statefulsets.statefulset_of(workload) if statefulsets.holds(workload) else daemonsets.daemonset_of(workload)
    spec = past["spec"]
    annotations = past["metadata"].get("annotations") or {}
    present_spec = statefulsets.statefulset_of(present)["spec"] if present and statefulsets.holds(workload) else {}
    claims = {
        name: present_spec.get(name) or spec[name] for name in (statefulsets.TEMPLATES,) if name in spec or name in present_spec
    }
    owner = {"apiVersion": APPS_VERSION, "kind": past["kind"], "name": past["metadata"]["name"], "uid": past["metadata"]["uid"]}
    return {
        "apiVersion": APPS_VERSION,
        "kind": "ControllerRevision",
        "metadata": {
            **revision["metadata"],
            "labels": hashed | spec["template"]["metadata"]["labels"],
            "annotations": {REVISION: str(number)},
            "ownerReferences": [{**owner, "controller": True}],
        },
        "revision": number,
        "data": {
            "metadata": {"annotations": {name: annotations.get(name) for name in ANNOTATED}},
            "spec": {"template": {**spec["template"], "$patch": "replace"}, **claims},
        },
    }


def workload_of(shown: Obj) -> Obj:
    """Returns a Workload that has only what the ControllerRevision ``shown`` restores."""
    metadata = metadata_of(shown)
    data = shown["data"]
    form = form_of(APPS_VERSION, metadata["ownerReferences"][0]["kind"])
    assert form is not None
    annotations = {name: note for name, note in data["metadata"]["annotations"].items() if note is not None}
    owner_metadata = {**metadata, "name": metadata["ownerReferences"][0]["name"], "annotations": annotations}
    workload = form.read({"metadata": owner_metadata, "spec": data["spec"]})
    spec = workload["spec"]
    return {
        "metadata": workload["metadata"],
        "spec": {name: spec[name] for name in ("template", "placement", "confidential") if name in spec},
    }
