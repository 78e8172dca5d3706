"""Translates between the node selector, tolerations and affinity of a pod, and the placement of a Workload. Both say where pods
go."""

from collections.abc import Iterator
from typing import Any

from veil.types import Obj

HOST = "kubernetes.io/hostname"
PLACING = ("nodeSelector", "tolerations", "affinity")
"""These fields of a pod say where it goes."""

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"

_OF_ALL = {"kubernetes.io/os": "linux", "beta.kubernetes.io/os": "linux"}
"""These labels would be true of every node, and no node has them."""


def placement_of(pod: Obj, labels: Obj) -> tuple[Obj, Obj]:
    """Returns the placement, taken out of ``pod``, whose pods have these ``labels``; and what of it means nothing here.

    An affinity that a Workload cannot say stays in ``pod``.
    """
    kept: Obj = {}
    placement: Obj = {}
    selector = pod.pop("nodeSelector", None) or {}
    if isinstance(selector, dict):
        kept["nodeSelector"] = {name: value for name, value in selector.items() if _OF_ALL.get(name) == value}
        selector = {name: value for name, value in selector.items() if name not in kept["nodeSelector"]}
    tolerated, kept["tolerations"] = _tolerations(pod.pop("tolerations", None) or [])
    if tolerated:
        placement["tolerations"] = tolerated
    meant = _meant(pod.get("affinity"), labels)
    if meant is not None:
        kept["affinity"] = pod.pop("affinity")
        is_apart, chosen = meant
        if is_apart:
            placement["antiAffinity"] = True
        if chosen and isinstance(selector, dict):
            selector = {**chosen, **selector}
    if selector:
        placement["nodeSelector"] = selector
    return placement, {name: value for name, value in kept.items() if value or name == "affinity"}


def shown(placement: Obj, labels: Obj, kept: Obj) -> Obj:
    """Returns the fields of a pod: the inverse of :func:`placement_of`. What was written is shown as long as it means the
    same."""
    pod: Obj = {}
    selector, apart = dict(placement.get("nodeSelector") or {}), bool(placement.get("antiAffinity"))
    meant = _meant(kept.get("affinity"), labels)
    if meant is not None and meant[0] is apart and meant[1].items() <= selector.items():
        pod["affinity"] = kept["affinity"]
        selector = {name: value for name, value in selector.items() if name not in meant[1]}
    elif apart:
        term = {"labelSelector": {"matchLabels": labels}, "topologyKey": HOST}
        pod["affinity"] = {"podAntiAffinity": {_REQUIRED: [term]}}
    if selector := selector | kept.get("nodeSelector", {}):
        pod["nodeSelector"] = selector
    wanted = (placement.get("tolerations") or {}).items()
    tolerations = [{"key": key, "operator": "Equal", "value": value, "effect": "NoSchedule"} for key, value in wanted]
    if tolerations := [*tolerations, *kept.get("tolerations", ())]:
        pod["tolerations"] = tolerations
    return pod


def selects(selector: Any, labels: Obj) -> bool:
    """True if a written selector still finds the pods: the template may have been changed since, as a Workload's."""
    matched = selector.get("matchLabels") if isinstance(selector, dict) else None
    return isinstance(matched, dict) and matched.items() <= labels.items()


def prefers(affinity: Any) -> bool:
    """True if an affinity only prefers something, which placement ignores."""
    return isinstance(affinity, dict) and any(isinstance(part, dict) and part.get(_PREFERRED) for part in affinity.values())


def _meant(affinity: Any, labels: Obj) -> tuple[bool, dict[str, str]] | None:
    """Returns whether at most one of these pods is on a node, and which nodes to choose; None for what cannot be said here."""
    if not isinstance(affinity, dict):
        return None
    required = {
        kind: {name: terms for name, terms in part.items() if name != _PREFERRED} if isinstance(part, dict) else part
        for kind, part in affinity.items()
    }
    required = {kind: part for kind, part in required.items() if part != {}}
    chosen = _chosen(required.pop("nodeAffinity")) if "nodeAffinity" in required else {}
    if chosen is None or not (required == {} or _is_apart(required, labels)):
        return None
    return required != {}, chosen


def _chosen(affinity: Any) -> dict[str, str] | None:
    """Returns the node selector that says the same; None where there is none."""
    try:
        (term,) = affinity[_REQUIRED]["nodeSelectorTerms"]
        found = dict(_labels_in(term["matchExpressions"]))
    except (KeyError, TypeError, ValueError, AttributeError):
        return None
    return found if affinity.keys() == {_REQUIRED} and term.keys() == {"matchExpressions"} else None


def _labels_in(expressions: list[Any]) -> Iterator[tuple[str, str]]:
    """Yields the label that each expression asks for. Raises ValueError for one that no single label says."""
    for one in expressions:
        name, values = one["key"], one["values"]
        if one["operator"] == "In" and _OF_ALL.get(name) in values:
            continue
        if one["operator"] != "In":
            raise ValueError(name)
        (value,) = values
        yield name, value


def _is_apart(affinity: Any, labels: Obj) -> bool:
    """True if it says that at most one of these pods is on a node, and nothing else."""
    try:
        selector = affinity["podAntiAffinity"][_REQUIRED][0]["labelSelector"]
    except (KeyError, TypeError, IndexError):
        return False
    term = {"labelSelector": selector, "topologyKey": HOST}
    return bool(affinity == {"podAntiAffinity": {_REQUIRED: [term]}} and selects(_with_labels(selector), labels))


def _with_labels(selector: Any) -> Any:
    """Returns the selector with matchLabels in place of expressions that say the same."""
    try:
        same = {one["key"]: one["values"][0] for one in selector["matchExpressions"]}
        is_same = all(one["operator"] == "In" and len(one["values"]) == 1 for one in selector["matchExpressions"])
        return {"matchLabels": (selector.get("matchLabels") or {}) | same} if is_same else selector
    except (KeyError, TypeError, IndexError, AttributeError):
        return selector


def _tolerations(listed: Any) -> tuple[Obj, list[Any]]:
    """Returns the tolerations that name a value, as a Workload has them, and then the others."""
    known: Obj = {}
    unknown = []
    for item in listed if isinstance(listed, list) else [listed]:
        if isinstance(item, dict) and item.get("key") and item.get("operator", "Equal") == "Equal":
            known[item["key"]] = item.get("value", "")
        else:
            unknown.append(item)
    return known, unknown
