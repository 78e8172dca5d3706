"""Says what a host workload would get from another object (:mod:`veil.api.access.pod_security`).

With hidden names, a name and its alias lead to one object. So this module compares the names that the chain has, which make up
the objects' ids. Where the node cannot tell which name an alias stands for, it stands for any.
"""

from veil.api.ports import ObjectWriter
from veil.base.types import Obj
from veil.model.manifest import autoscalers
from veil.model.manifest.claims import as_own, claims_of, own_volumes
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.references import references
from veil.model.manifest.validation.pod_security import WITH_TEMPLATES, template_in
from veil.model.wire.aliases import is_alias


def as_workload(obj: Obj) -> Obj:
    """Returns a CronJob as one of its runs, and any other object unchanged."""
    return workload_for(obj, obj["metadata"]["name"]) if obj["kind"] == "CronJob" else obj


class HostUses:
    """Compares the objects of one namespace."""

    def __init__(self, writer: ObjectWriter, namespace: str) -> None:
        self._writer = writer
        self._namespace = namespace

    def used_by(self, host: Obj, obj: Obj) -> str:
        """Names what ``host`` would get from ``obj``; empty for nothing."""
        host = as_workload(host)
        kind = obj["kind"]
        name = obj["metadata"]["name"]
        if kind in WITH_TEMPLATES:
            claims = [claim for claim in claims_of(as_workload(obj), 0) if self._refers_to(host, CLAIM, claim)]
            claims += [claim for claim in claims_of(host, 0) if self._refers_to(as_workload(obj), CLAIM, claim)]
            return f"{CLAIM} {claims[0]}" if claims else ""
        if kind == autoscalers.KIND:
            is_used = self._may_be_one("Workload", autoscalers.target_name(obj), host["metadata"]["name"])
        else:
            is_used = self._refers_to(host, kind, name)
        return f"{kind} {name}" if is_used else ""

    def _refers_to(self, workload: Obj, kind: str, name: str) -> bool:
        """True if the template names that object, or if it can be the own claim of any replica."""
        has_alias = is_alias(name) or is_alias(workload["metadata"]["name"])
        if kind == CLAIM and own_volumes(workload) and (has_alias or as_own(workload, name)):
            return True
        named = (reference.name for reference in references(template_in(workload)) if reference.kind == kind)
        return any(self._may_be_one(kind, name, other) for other in named)

    def _may_be_one(self, kind: str, name: str, other: str) -> bool:
        name = self._writer.public_name(kind, self._namespace, name)
        other = self._writer.public_name(kind, self._namespace, other)
        return name == other or is_alias(name) != is_alias(other)
