"""Says what the namespace's ResourceQuotas leave for Instances and placeholders. It is pure.

The chart makes one quota for each of the two PriorityClasses, because an Instance's pod exists for a moment beside the
placeholders that it replaces. A further quota of the administrators may count both: then placeholders take half of its rest.
"""

from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Figures, Obj
from veil.features.kubernetes_member.room.amounts import amount, resource_names
from veil.model.kube_rules.selectors import satisfies

PODS_FIELD = "pods"
DISK_ANNOTATION = "veil.dev/ephemeral-storage"
"""A quota with a scope cannot name ephemeral storage, so the chart writes that figure here, in bytes."""
_OTHER_SCOPES = {"NotTerminating", "NotBestEffort"}
"""These scopes do not select by PriorityClass, and match Veil's pods."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QuotaLine:
    """Holds one figure of one quota."""

    field: str
    """A field of Figures, or PODS_FIELD."""
    hard: int
    room: int
    """What the quota allows, minus what the pods use that are neither Instances nor placeholders."""
    counts_instances: bool
    counts_placeholders: bool

    def rest(self, used: int) -> int:
        """Returns how much placeholders may hold, and further Instances take, while Instances use ``used``."""
        left = max(0, self.room - used) if self.counts_instances else self.room
        return left // 2 if self.counts_instances and self.counts_placeholders else left


@dataclass(frozen=True, slots=True)
class GivenQuota:
    """Holds the lines of all quotas that count Instances or placeholders."""

    lines: tuple[QuotaLine, ...] = ()

    @property
    def is_given(self) -> bool:
        """True if a quota bounds the CPU and the memory of Instances."""
        return {"cpu_milli", "memory_bytes"} <= {line.field for line in self.lines if line.counts_instances}

    @property
    def size(self) -> Figures:
        """What Instances may have while no other pod counts. A share is cut from this, so that it does not follow their load."""
        return GivenQuota(tuple(replace(line, room=line.hard) for line in self.lines)).rest(NOTHING)

    def rest(self, used: Figures) -> Figures:
        """Returns what is left while Instances use ``used``. A resource for which they have no quota is not given."""

        def left(field: str, taken: int) -> int:
            lines = [line for line in self.lines if line.field == field]
            is_given = self.is_given and any(line.counts_instances for line in lines)
            return min(line.rest(taken) for line in lines) if is_given else 0

        return Figures(**{field: left(field, taken) for field, taken in asdict(used).items()})

    def admits_instance(self, instances: int) -> bool:
        """True if there may be one more pod beside so many of Instances."""
        return all(line.rest(instances) for line in self.lines if line.field == PODS_FIELD and line.counts_instances)

    def placeholders_within(self, most: int, instances: int) -> int:
        """Returns how many placeholders, up to ``most``, there may be beside so many pods of Instances."""
        lines = [line for line in self.lines if line.field == PODS_FIELD and line.counts_placeholders]
        return min([most, *(line.rest(instances) for line in lines)])


def given_quota(
    quotas: Iterable[Obj],
    others: Sequence[tuple[str, Figures]],
    settings: KubernetesSettings,
    *,
    limits: Sequence[tuple[str, Figures]] = (),
) -> GivenQuota:
    """Reads the quotas. ``others``: the PriorityClass and the requests of each further pod in the namespace.

    A quota on limits counts ``limits`` instead: those of the further pods, and what Instances' limits exceed their requests by.
    The quotas' ``status.used`` is left aside, because it follows a deletion only after a while.
    """
    fields = {"pods": PODS_FIELD, "count/pods": PODS_FIELD}
    for field, name in resource_names(settings.gpu_resource).items():
        fields |= {name: field, f"requests.{name}": field, f"limits.{name}": field}
    lines = []
    for quota in quotas:
        spec = quota.get("spec") or {}
        instances = _counts(spec, settings.instance_priority)
        placeholders = _counts(spec, settings.placeholder_priority)
        for name, quantity in _hard(quota).items():
            if name in fields and (instances or placeholders):
                field = fields[name]
                pods = limits if name.startswith("limits.") else others
                counted = [figures for priority, figures in pods if _counts(spec, priority)]
                taken = len(counted) if field == PODS_FIELD else sum(getattr(figures, field) for figures in counted)
                hard = amount(field, quantity)
                room = max(0, hard - taken)
                lines.append(
                    QuotaLine(field=field, hard=hard, room=room, counts_instances=instances, counts_placeholders=placeholders)
                )
    return GivenQuota(tuple(lines))


def _hard(quota: Obj) -> dict[str, str]:
    disk = ((quota.get("metadata") or {}).get("annotations") or {}).get(DISK_ANNOTATION, "")
    return ({"ephemeral-storage": disk} if disk.isdecimal() else {}) | ((quota.get("spec") or {}).get("hard") or {})


def _counts(spec: Obj, priority: str) -> bool:
    """True if the quota counts a pod of that PriorityClass, which is empty for none."""
    scopes = [{"scopeName": name, "operator": "Exists"} for name in spec.get("scopes") or ()]
    scopes += (spec.get("scopeSelector") or {}).get("matchExpressions") or []
    return all(_chooses(scope, priority) for scope in scopes)


def _chooses(scope: Obj, priority: str) -> bool:
    if scope["scopeName"] != "PriorityClass":
        return scope["scopeName"] in _OTHER_SCOPES
    return satisfies(priority or None, scope["operator"], scope.get("values") or ())
