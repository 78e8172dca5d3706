"""Finds settings that restrict access or protect data in other systems, and have no effect in Veil. Pure.

A write that adds such a thing is refused. An object that is stored with one can still be changed, scaled and deleted, so only a
node, which has the stored object, can judge this.
"""

from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest import own_names
from veil.model.manifest.claims import own_volumes
from veil.model.manifest.kubernetes.cronjobs import LABEL_CRONJOB
from veil.model.manifest.kubernetes.forms import unhonoured_fields
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.kubernetes.volume_claims import size_of
from veil.model.manifest.network import access_limits
from veil.model.manifest.validation.pod_security import wrong_labels
from veil.model.manifest.values.located import Path


class LostLimit(NamedTuple):
    """Holds where an object asks for a limit, why it does not get it, and what it asks for."""

    path: Path
    message: str
    value: Any = None


def lost_limits(obj: Obj) -> list[LostLimit]:
    """Returns the lost limits of a valid object, by their paths in Kubernetes' form. Annotations below veil.dev/ are left out."""
    limits = [
        LostLimit(field.path, f"is not supported: {field.fate.why}", field.value)
        for field in unhonoured_fields(obj)
        if field.is_refused
    ]
    if obj["kind"] == "Namespace":
        limits += [LostLimit(*label) for label in wrong_labels(obj)]
    limits += zero_sizes(obj)
    return limits + [LostLimit(*refusal) for refusal in (access_limits.of_service(obj) if obj["kind"] == "Service" else ())]


def zero_sizes(obj: Obj) -> list[LostLimit]:
    """Returns the claims of a valid object that have the size 0, which limits nothing."""
    message = "must be greater than zero: write the most that the claim may hold, such as 1Gi"
    if obj["kind"] == CLAIM and obj.get("spec") and not parse_bytes(size_of(obj["spec"])):
        return [LostLimit(("spec", "resources", "requests", "storage"), message)]
    sizes = own_volumes((obj.get("spec") or {}).get("workload") or obj)
    return [LostLimit(("spec",), f"the size of {name} {message}") for name, size in sizes.items() if not parse_bytes(size)]


def misplaced_limits(obj: Obj) -> list[LostLimit]:
    """Returns the annotations below veil.dev/ that have no effect, by their places in our form."""
    return [LostLimit(*refusal) for refusal in own_names.broken(obj, in_file=True)]


def is_run(obj: Obj) -> bool:
    """True if the object is a run of a CronJob, which has what the stored CronJob has."""
    return obj["kind"] == "Workload" and LABEL_CRONJOB in (obj["metadata"].get("labels") or {})
