"""Translates a pod's required node affinity into a Workload's node selector or node affinity."""

from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.model.kube_rules.selectors import expression_holds
from veil.model.wire.offers import HOSTNAME_LABEL, OS, OS_LABEL

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"

OF_ALL = {OS_LABEL: OS, "beta.kubernetes.io/os": OS}
"""These labels are true of every node, also of one that does not say so. So asking for them takes no room in an envelope."""

_OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist")


class NodeChoice(NamedTuple):
    """Holds what an affinity means. Single values become a selector, which nodes of every version know."""

    selector: dict[str, str]
    terms: list[Obj]


def choice_of(affinity: Any) -> NodeChoice | None:
    """Returns what a pod's ``nodeAffinity`` requires; None if a Workload cannot express it."""
    if not isinstance(affinity, dict) or not affinity.keys() <= {REQUIRED, PREFERRED}:
        return None
    if REQUIRED not in affinity:
        return NodeChoice({}, [])
    try:
        terms = [_narrowing_expressions(term) for term in affinity[REQUIRED]["nodeSelectorTerms"]]
        if not all(terms):
            return NodeChoice({}, [])
        if len(terms) == 1 and all(
            expression["operator"] == "In" and len(expression.get("values", ())) == 1 for expression in terms[0]
        ):
            return NodeChoice({expression["key"]: expression["values"][0] for expression in terms[0]}, [])
    except KeyError, TypeError, ValueError, AttributeError:
        return None
    return NodeChoice({}, [{"matchExpressions": term} for term in terms]) if terms else None


def affinity_for(terms: list[Obj]) -> Obj:
    """Returns a pod's ``nodeAffinity`` for a Workload's."""
    return {REQUIRED: {"nodeSelectorTerms": terms}}


def _narrowing_expressions(term: Obj) -> list[Obj]:
    """Returns the expressions of a term that some node could fail. Raises ValueError for one that has no meaning here."""
    if not term or not term.keys() <= {"matchExpressions", "matchFields"}:
        raise ValueError(term)
    expressions = [*term.get("matchExpressions", ()), *map(_by_label, term.get("matchFields", ()))]
    if any(expression["operator"] not in _OPERATORS for expression in expressions):
        raise ValueError(term)
    return [
        {name: value for name, value in expression.items() if value != []}
        for expression in expressions
        if not _is_always_true(expression)
    ]


def _by_label(field: Obj) -> Obj:
    """Turns an expression of ``matchFields`` into one on the hostname label. Kubernetes allows only the node's name there."""
    if field["key"] != "metadata.name":
        raise ValueError(field)
    return {**field, "key": HOSTNAME_LABEL}


def _is_always_true(expression: Obj) -> bool:
    return expression["key"] in OF_ALL and expression["operator"] in _OPERATORS and expression_holds(expression, OF_ALL)
