"""Tells apart the kinds of Kubernetes that are all stored as Workloads, and so share their names. Pure.

`veil` and a GitSource send such an object as a Workload, and name beside it the kind that its author wrote. Without that a
Deployment would replace or delete the StatefulSet of its name.
"""

from veil.base.types import Obj
from veil.model.manifest.kubernetes import bare_pods
from veil.model.manifest.kubernetes.forms import FORMS
from veil.model.manifest.withheld import withheld_from

WORKLOAD_FORMS = {form.kind: form for form in FORMS if form.stored == "Workload"}


def kind_of(workload: Obj) -> str:
    """Returns the kind of Kubernetes as which a valid Workload is shown."""
    return next(kind for kind, form in WORKLOAD_FORMS.items() if form.holds(workload))


def written_as(kind: object, valid: Obj) -> str:
    """Returns the kind to name beside ``valid``, which its author wrote as ``kind``; empty if that is the stored kind."""
    return kind_of(valid) if kind in WORKLOAD_FORMS else ""


def printed_kind(kind: str) -> str:
    """Returns what :func:`written_as` named as kubectl prints it, such as ``deployment.apps``; empty for none."""
    group = WORKLOAD_FORMS[kind].api_version.rpartition("/")[0] if kind else ""
    return f"{kind.lower()}.{group}" if group else kind.lower()


def is_other_kind(live: Obj, kind: str) -> bool:
    """True if the stored object is not of the ``kind`` that :func:`written_as` named.

    Only its template tells a single Pod from a Deployment or a Job, so a node that cannot read it allows both.
    """
    if not kind or live["kind"] != "Workload":
        return False
    if kind == bare_pods.KIND and "template" in withheld_from(live):
        return bool(live["spec"].get("ordered") or live["spec"].get("everyNode"))
    return kind_of(live) != kind
