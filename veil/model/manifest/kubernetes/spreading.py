"""Translates a pod's anti-affinity and its topology spread constraints into a Workload's ``placement.apart``, and back.

Kubernetes counts all pods that a selector finds. Veil counts the replicas of one workload, so a selector has to mean these.
"""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from veil.base.types import LABEL_WORKLOAD, Obj
from veil.model.kube_rules.selectors import expression_holds
from veil.model.manifest.kubernetes.node_affinity import PREFERRED, REQUIRED
from veil.model.manifest.placement import rule
from veil.model.manifest.values.located import Path
from veil.model.wire.offers import HOSTNAME_LABEL, ORGANISATION_LABEL
from veil.model.wire.placement_rules import SKEW_MAX

CONSTRAINTS = "topologySpreadConstraints"

KEYS = {"Organisation": ORGANISATION_LABEL, "Region": "topology.kubernetes.io/region", "Node": HOSTNAME_LABEL}
"""Maps what replicas can be kept apart by to its topologyKey."""

_DOMAINS = {key: by for by, key in KEYS.items()}

_IS_PREFERRED = {"DoNotSchedule": False, "ScheduleAnyway": True}

_NAME_LABELS = (LABEL_WORKLOAD, "job-name", "batch.kubernetes.io/job-name")
"""Pods get these labels besides those of their template. The value is the workload's name."""

_FIXED_FIELDS = {
    "minDomains": (1, "replicas spread over the domains that there are"),
    "nodeAffinityPolicy": ("Honor", "only nodes that may run the pods count"),
    "nodeTaintsPolicy": ("Honor", "only nodes that may run the pods count"),
}
"""Maps each further field of a constraint to the value that Veil goes by, and to what that means."""

_WEIGHT_MAX = 100


class OwnPods(NamedTuple):
    """Describes the pods of one workload. An empty ``name`` or ``namespace`` is not known yet, and matches any."""

    labels: Obj
    name: str = ""
    namespace: str = ""
    unspread: str = ""
    """Why spreading does not apply to these pods, as for a DaemonSet; empty if it applies."""

    def are_meant_by(self, selector: Any) -> bool:
        """True if a label selector names these pods by exact values of their labels, and by nothing else."""
        try:
            asked = [*(selector.get("matchLabels") or {}).items(), *map(_label_in, selector.get("matchExpressions") or ())]
            return bool(selector) and all(self._have_label(name, value) for name, value in asked)
        except KeyError, TypeError, ValueError, AttributeError:
            return False

    def are_found_by(self, selector: Any) -> bool:
        """True if a label selector is well formed and matches these pods, with any operator."""
        labels = {**dict.fromkeys(_NAME_LABELS, self.name), **self.labels}
        try:
            is_known = selector.keys() <= {"matchLabels", "matchExpressions"}
            has_all = all(self._have_label(name, value) for name, value in (selector.get("matchLabels") or {}).items())
            expressions = selector.get("matchExpressions") or ()
            return is_known and has_all and all(expression_holds(expression, labels) for expression in expressions)
        except KeyError, TypeError, AttributeError:
            return False

    def _have_label(self, name: str, value: object) -> bool:
        return bool(self.labels.get(name) == value or (name in _NAME_LABELS and self.name in ("", value)))


def _label_in(expression: Obj) -> tuple[str, object]:
    """Returns the label and the value that an expression requires. Raises ValueError unless it is ``In`` with one value."""
    if expression["operator"] != "In":
        raise ValueError(expression)
    (value,) = expression["values"]
    return expression["key"], value


class SpreadWish(NamedTuple):
    """Holds one constraint or preferred term: where it stands in a pod, and its rule or why it has none."""

    path: Path
    rule: Obj | None
    remark: str = ""


def required_of(anti_affinity: Any, own: OwnPods) -> list[Obj] | None:
    """Returns the rules that a pod's ``podAntiAffinity`` requires; None if Veil cannot express it."""
    if not isinstance(anti_affinity, dict) or not anti_affinity.keys() <= {REQUIRED, PREFERRED}:
        return None
    terms = anti_affinity.get(REQUIRED, [])
    if not isinstance(terms, list) or any(_why_no_rule(term, own) for term in terms):
        return None
    return [rule(_DOMAINS[term["topologyKey"]]) for term in terms]


def wishes_of(pod: Obj, own: OwnPods) -> Iterator[SpreadWish]:
    """Yields the translation of each constraint and preferred anti-affinity of a pod. None is a reason to refuse the pod."""
    for index, constraint in enumerate(_as_list(pod.get(CONSTRAINTS))):
        yield from _constraint_wishes(constraint, own, (CONSTRAINTS, index))
    anti_affinity = _field(pod.get("affinity"), "podAntiAffinity")
    for index, weighted in enumerate(_as_list(_field(anti_affinity, PREFERRED))):
        term = _field(weighted, "podAffinityTerm")
        path = ("affinity", "podAntiAffinity", PREFERRED, index)
        why = own.unspread or _why_no_rule(term, own)
        yield SpreadWish(path, None if why else rule(_DOMAINS[term["topologyKey"]], preferred=True), why)


def _constraint_wishes(constraint: Any, own: OwnPods, path: Path) -> Iterator[SpreadWish]:
    if why := own.unspread or _why_no_rule(constraint, own) or _why_malformed(constraint):
        yield SpreadWish(path, None, why)
        return
    preferred = _IS_PREFERRED[constraint.get("whenUnsatisfiable", "DoNotSchedule")]
    yield SpreadWish(path, rule(_DOMAINS[constraint["topologyKey"]], constraint["maxSkew"], preferred=preferred))
    for name, (value, why) in _FIXED_FIELDS.items():
        if constraint.get(name, value) != value:
            yield SpreadWish((*path, name), None, why)


def _why_no_rule(term: Any, own: OwnPods) -> str:
    """Returns why a term or a constraint has no rule; empty if it has one."""
    if _field(term, "topologyKey") not in KEYS.values():
        return f"its topologyKey must be one of {', '.join(KEYS.values())}"
    namespaces = _as_list(term.get("namespaces"))
    is_elsewhere = (
        term.get("namespaceSelector") or len(namespaces) > 1 or (own.namespace and namespaces not in ([], [own.namespace]))
    )
    if is_elsewhere or term.get("mismatchLabelKeys") or not own.are_meant_by(term.get("labelSelector")):
        return "Veil keeps only the pods of one workload apart, so its labelSelector must name labels of these pods"
    return ""


def _why_malformed(constraint: Obj) -> str:
    skew = constraint.get("maxSkew")
    if type(skew) is not int or not 1 <= skew <= SKEW_MAX:
        return f"its maxSkew must be a number from 1 to {SKEW_MAX}"
    if constraint.get("whenUnsatisfiable", "DoNotSchedule") not in (*_IS_PREFERRED,):
        return f"its whenUnsatisfiable must be {' or '.join(_IS_PREFERRED)}"
    return ""


def _field(part: Any, name: str) -> Any:
    return part.get(name) if isinstance(part, dict) else None


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value] if value else []


def strictest(rules: Iterable[Obj]) -> list[Obj]:
    """Returns the rules that imply the others, in one order: at most a strict and a preferred one for each kind of domain."""
    strictest_rules: dict[tuple[bool, int], Obj] = {}
    for apart in sorted(rules, key=lambda apart: apart.get("maxSkew", 0)):
        slot = apart.get("preferred", False), [*KEYS].index(apart["by"])
        strictest_rules.setdefault(slot, apart)
    return [apart for _, apart in sorted(strictest_rules.items())]


def fields_for(rules: Iterable[Obj], labels: Obj) -> tuple[Obj, list[Obj]]:
    """Returns the ``podAntiAffinity`` and the constraints that express ``rules`` for pods with these ``labels``."""
    anti_affinity: Obj = {}
    constraints = []
    for apart in rules:
        term = {"labelSelector": {"matchLabels": labels}, "topologyKey": KEYS[apart["by"]]}
        if "maxSkew" in apart:
            when = "ScheduleAnyway" if apart.get("preferred") else "DoNotSchedule"
            constraints.append({**term, "maxSkew": apart["maxSkew"], "whenUnsatisfiable": when})
        elif apart.get("preferred"):
            anti_affinity.setdefault(PREFERRED, []).append({"weight": _WEIGHT_MAX, "podAffinityTerm": term})
        else:
            anti_affinity.setdefault(REQUIRED, []).append(term)
    return anti_affinity, constraints
