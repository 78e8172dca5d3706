"""Programs find a Job's pods by its uid, which they read from its template's labels. These are shown, and never stored."""

from veil.base.types import Obj
from veil.model.manifest.kubernetes.jobs import uid_labels


def with_uid_labels(job: Obj, workload: Obj) -> Obj:
    """Returns the ``job`` that shows ``workload``, with those labels in its template."""
    return _with_labels(job, uid_labels(workload) | _labels(job)) if "template" in job["spec"] else job


def without_uid_labels(new: Obj, live: Obj) -> Obj:
    """Returns the Workload ``new`` without the labels that were only shown, so that writing a Job back does not run it again."""
    only_shown = uid_labels(live).items() - _labels(live).items()
    labels = _labels(new)
    own = {name: value for name, value in labels.items() if (name, str(value)) not in only_shown}
    return new if own == labels else _with_labels(new, own)


def _labels(obj: Obj) -> Obj:
    """Returns the template's labels. It assumes no shape, because no schema has checked the object yet."""
    for name in ("spec", "template", "metadata", "labels"):
        obj = obj[name] if isinstance(obj.get(name), dict) else {}
    return obj


def _with_labels(obj: Obj, labels: Obj) -> Obj:
    template = dict(obj["spec"]["template"])
    metadata = {name: value for name, value in (template.pop("metadata", {}) | {"labels": labels}).items() if value}
    return obj | {"spec": obj["spec"] | {"template": template | ({"metadata": metadata} if metadata else {})}}
