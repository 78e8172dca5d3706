"""Finds workloads whose replicas can never all start: one field keeps them apart, another holds them on few nodes. Pure.

A write that adds such a contradiction is refused. An object that is stored with one can still be changed, so this is no rule of
:mod:`veil.model.manifest.validation.rules`, which does not see the stored object.
"""

from collections.abc import Iterator
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest.kubernetes import cronjobs
from veil.model.manifest.kubernetes.spreading import KEYS
from veil.model.manifest.machine_needs import needs_of
from veil.model.manifest.values.located import Path

OWN_STORAGE = (
    "give each replica its own claim (a StatefulSet's volumeClaimTemplates), or let one Pod serve the claim to the others"
)


class Crowding(NamedTuple):
    """Holds one contradiction. Its ``cause`` stays the same when the workload is scaled, or gets another image."""

    path: Path
    message: str
    cause: tuple[str, str]


class _Separation(NamedTuple):
    """Says that ``field`` allows one of ``replicas`` in each Node, Organisation or Region."""

    field: str
    by: str
    replicas: int


def crowdings(obj: Obj) -> list[Crowding]:
    """Returns the contradictions of a valid object."""
    above, spec = _workload_in(obj)
    return [crowding._replace(path=(*above, *crowding.path)) for crowding in _crowdings(spec)]


def unspread(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields a remark if a claim overrules a valid object's maxSkew. Charts write that by default, and the replicas do run."""
    above, spec = _workload_in(obj)
    skews = [rule["maxSkew"] for rule in _strict_rules(spec) if rule.get("maxSkew")]
    if skews and _at_once(spec) > min(skews) and (claim := _first_claim(spec)):
        yield (*above, *claim[0]), f"puts all replicas on the node of {claim[1]}, so they are not spread: {OWN_STORAGE}"


def most_selected(placement: Obj, by: str) -> int | None:
    """Returns how many nodes, organisations or regions a valid ``placement`` names; None if a new one could match too."""
    named = (_values_of(placement, key) for key in {KEYS[by], KEYS["Node"]})
    return min((len(values) for values in named if values is not None), default=None)


def _workload_in(obj: Obj) -> tuple[Path, Obj]:
    spec = obj.get("spec") or {}
    if obj.get("kind") == cronjobs.KIND:
        return ("spec", "workload"), (spec.get("workload") or {}).get("spec") or {}
    return (), spec if obj.get("kind") == "Workload" else {}


def _crowdings(spec: Obj) -> Iterator[Crowding]:
    claim = _first_claim(spec)
    for field, by, replicas in _separations(spec):
        needs = f"{field} needs {replicas} {by.lower()}s for {replicas} replicas"
        selected_count = most_selected(spec.get("placement") or {}, by)
        if claim and replicas > 1:
            cause = f"the claim {claim[1]} is on one node, whatever its accessModes, and {needs}"
            yield Crowding(claim[0], f"{cause}: remove {field}, {OWN_STORAGE}", ("claim", field))
        elif selected_count and replicas > selected_count:
            way_out = f"select more, ask for fewer replicas, or remove {field}"
            yield Crowding(
                ("spec", "replicas"), f"{needs}, and the workload selects {selected_count}: {way_out}", ("selection", field)
            )


def _separations(spec: Obj) -> Iterator[_Separation]:
    if spec.get("everyNode"):
        return
    if (spec.get("placement") or {}).get("antiAffinity"):  # a replica that has finished keeps its node from the next one
        yield _Separation("the anti-affinity", "Node", spec.get("replicas", 1))
    for rule in _strict_rules(spec):
        if not rule.get("maxSkew"):
            yield _Separation(f"the anti-affinity by {rule['by'].lower()}", rule["by"], _at_once(spec))
    if needs_of(spec.get("template") or {}).ports:
        yield _Separation("the hostPort", "Node", _at_once(spec))


def _strict_rules(spec: Obj) -> list[Obj]:
    return [rule for rule in (spec.get("placement") or {}).get("apart") or () if not rule.get("preferred")]


def _at_once(spec: Obj) -> int:
    replicas: int = spec.get("replicas", 1)
    return min(replicas, int(spec.get("parallelism", replicas)))


def _first_claim(spec: Obj) -> tuple[Path, str] | None:
    """Returns where the template first names a claim, and that claim's name."""
    for index, volume in enumerate((spec.get("template") or {}).get("volumes") or ()):
        if claim := volume.get("persistentVolumeClaim"):
            return ("spec", "template", "volumes", index, "persistentVolumeClaim"), claim["claimName"]
    return None


def _values_of(placement: Obj, key: str) -> set[str] | None:
    """Returns the values of a label that a selected node can have; None for any."""
    if (value := (placement.get("nodeSelector") or {}).get(key)) is not None:
        return {value}
    values: set[str] = set()
    for term in placement.get("nodeAffinity") or ():
        lists = [set(test["values"]) for test in term["matchExpressions"] if (test["key"], test["operator"]) == (key, "In")]
        if not lists:
            return None
        values |= set.intersection(*lists)
    return values or None
