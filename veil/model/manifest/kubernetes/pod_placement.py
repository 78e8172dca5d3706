"""Translates between the fields of a pod that say where it goes, and the placement of a Workload."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.model.manifest.kubernetes.node_affinity import OF_ALL, PREFERRED, NodeChoice, affinity_for, choice_of
from veil.model.manifest.kubernetes.spreading import CONSTRAINTS, OwnPods, fields_for, required_of, strictest, wishes_of
from veil.model.manifest.placement import rule
from veil.model.manifest.values.located import Path

PLACING = ("nodeSelector", "tolerations", "affinity", CONSTRAINTS)
"""These fields of a pod say where it goes."""

_ONE_PER_NODE = rule("Node")
"""A Workload expresses this rule as antiAffinity, which nodes of every version know."""

_IGNORED_PREFERENCES = {
    "nodeAffinity": "the policy alone ranks nodes: require the labels, or set the annotation veil.dev/policy",
    "podAffinity": "Veil does not draw pods to each other: put the containers into one pod",
}


class _Meaning(NamedTuple):
    nodes: NodeChoice
    rules: list[Obj]

    @property
    def placement(self) -> Obj:
        apart = strictest(apart_rule for apart_rule in self.rules if apart_rule != _ONE_PER_NODE)
        fields = {"antiAffinity": _ONE_PER_NODE in self.rules, "apart": apart, "nodeAffinity": self.nodes.terms}
        return {name: value for name, value in fields.items() if value}


def placement_of(pod: Obj, own: OwnPods) -> tuple[Obj, Obj]:
    """Returns the placement, taken out of ``pod``; and what of it is kept to be shown again.

    An affinity that a Workload cannot express stays in ``pod``.
    """
    kept: Obj = {CONSTRAINTS: pod.pop(CONSTRAINTS)} if CONSTRAINTS in pod else {}
    placement: Obj = {}
    selector = pod.pop("nodeSelector", None) or {}
    if isinstance(selector, dict):
        kept["nodeSelector"] = {name: value for name, value in selector.items() if OF_ALL.get(name) == value}
        selector = {name: value for name, value in selector.items() if name not in kept["nodeSelector"]}
    tolerated, kept["tolerations"] = _tolerations(pod.pop("tolerations", None) or [])
    if tolerated:
        placement["tolerations"] = tolerated
    if "affinity" in pod and _meaning(pod, own, wishes=False) is not None:
        kept["affinity"] = pod.pop("affinity")
    if meaning := _meaning(kept, own, wishes=True):
        placement |= meaning.placement
        if isinstance(selector, dict):
            selector = {**meaning.nodes.selector, **selector}
    if selector:
        placement["nodeSelector"] = selector
    return placement, {name: value for name, value in kept.items() if value or name in ("affinity", CONSTRAINTS)}


def apart_of(kept: Obj, own: OwnPods, *, wishes: bool) -> list[Obj]:
    """Returns ``placement.apart`` for what was ``kept`` of a pod; without ``wishes`` only its required anti-affinity counts."""
    meaning = _meaning(kept, own, wishes=wishes)
    return list(meaning.placement.get("apart", ())) if meaning else []


def to_pod_fields(placement: Obj, own: OwnPods, kept: Obj, *, wishes: bool) -> Obj:
    """Returns the fields of a pod: the inverse of :func:`placement_of`. What was written is shown as long as it means the same.

    ``wishes`` is true if the pod's spread constraints and preferences are a part of ``placement``, and were not set aside.
    """
    selector = dict(placement.get("nodeSelector") or {})
    meaning = _meaning(kept, own, wishes=wishes)
    rules = {name: placement[name] for name in ("antiAffinity", "apart", "nodeAffinity") if placement.get(name)}
    if meaning is not None and meaning.placement == rules and meaning.nodes.selector.items() <= selector.items():
        pod = {name: kept[name] for name in ("affinity", CONSTRAINTS) if name in kept}
        selector = {name: value for name, value in selector.items() if name not in meaning.nodes.selector}
    else:
        pod = _fields_for(placement, own.labels)
    if selector := selector | kept.get("nodeSelector", {}):
        pod["nodeSelector"] = selector
    tolerated = (placement.get("tolerations") or {}).items()
    written = [
        toleration
        for toleration in kept.get("tolerations", ())
        if (taint := _taint_of(toleration)) is None or taint in [*tolerated]
    ]
    unwritten = [taint for taint in tolerated if taint not in map(_taint_of, written)]
    tolerations = [{"key": key, "operator": "Equal", "value": value, "effect": "NoSchedule"} for key, value in unwritten]
    if tolerations := [*tolerations, *written]:
        pod["tolerations"] = tolerations
    return pod


def _fields_for(placement: Obj, labels: Obj) -> Obj:
    rules = [*([_ONE_PER_NODE] if placement.get("antiAffinity") else []), *placement.get("apart", ())]
    anti_affinity, constraints = fields_for(rules, labels)
    affinity: Obj = {"podAntiAffinity": anti_affinity} if anti_affinity else {}
    if terms := placement.get("nodeAffinity"):
        affinity["nodeAffinity"] = affinity_for(terms)
    return {name: value for name, value in (("affinity", affinity), (CONSTRAINTS, constraints)) if value}


def reads_back_as(placement: Obj) -> Obj:
    """Returns what a valid ``placement`` becomes when it is shown as a pod's fields and these are read. It means the same."""
    own = OwnPods({})
    reread, _ = placement_of(to_pod_fields(placement, own, {}, wishes=True), own)
    annotated = ("policy", "region", "vouchedLabels", "organisations")
    return {name: value for name, value in placement.items() if name in annotated} | reread


def unmet(kept: Obj, own: OwnPods) -> Iterator[tuple[Path, str]]:
    """Yields each of a pod's ``kept`` fields that has no effect, with the reason."""
    yield from ((wish.path, wish.remark) for wish in wishes_of(kept, own) if wish.rule is None)
    affinity = kept.get("affinity")
    if isinstance(affinity, dict) and required_of(affinity.get("podAntiAffinity", {}), own) is None:
        yield ("affinity", "podAntiAffinity"), "Veil keeps only the pods of this workload apart, in its own namespace"
    for kind, why in _IGNORED_PREFERENCES.items() if isinstance(affinity, dict) else ():
        if isinstance(part := kept["affinity"].get(kind), dict) and part.get(PREFERRED):
            yield ("affinity", kind, PREFERRED), why


def selects(selector: Any, labels: Obj) -> bool:
    """True if a written selector still finds the pods: the template may have been changed since, as a Workload's."""
    match_labels = selector.get("matchLabels") if isinstance(selector, dict) else None
    if match_labels is None and isinstance(selector, dict) and selector.get("matchExpressions"):
        return OwnPods(labels).are_found_by(selector)
    return isinstance(match_labels, dict) and match_labels.items() <= labels.items()


def _meaning(pod: Obj, own: OwnPods, *, wishes: bool) -> _Meaning | None:
    """Returns what a pod's affinity and constraints mean; None if it requires what a Workload cannot express."""
    affinity = pod.get("affinity", {})
    if not isinstance(affinity, dict):
        return None
    others = (part for kind, part in affinity.items() if kind not in ("nodeAffinity", "podAntiAffinity"))
    if not all(isinstance(part, dict) and part.keys() <= {PREFERRED} for part in others):
        return None
    nodes = choice_of(affinity.get("nodeAffinity", {}))
    required = required_of(affinity.get("podAntiAffinity", {}), own)
    if nodes is None or required is None:
        return None
    return _Meaning(nodes, [*required, *(wish.rule for wish in wishes_of(pod, own) if wishes and wish.rule)])


def _taint_of(toleration: Any) -> tuple[str, Any] | None:
    """Returns the key and the value that a toleration names; None if it names no value."""
    is_named = isinstance(toleration, dict) and toleration.get("key") and toleration.get("operator", "Equal") == "Equal"
    return (toleration["key"], toleration.get("value", "")) if is_named else None


def _tolerations(listed: Any) -> tuple[Obj, list[Any]]:
    """Returns the tolerations that name a value, in a Workload's form; and the written list, if that form loses any of it."""
    items = listed if isinstance(listed, list) else [listed]
    taints = [taint for item in items if (taint := _taint_of(item))]
    is_plain = len(taints) == len(items) and all(
        item.keys() <= {"key", "operator", "value", "effect"} and item.get("effect") in (None, "", "NoSchedule") for item in items
    )
    return dict(taints), [] if is_plain else items
