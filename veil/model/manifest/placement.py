"""Maps a Workload's rules (together, apart, node affinity, organisations) to the envelope's fields and back. Pure."""

from collections.abc import Iterator, Mapping
from typing import TypedDict

from veil.base.types import Obj
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.values import organisations
from veil.model.manifest.values.located import Path
from veil.model.wire.datasets import DATASETS_PER_TEMPLATE_MAX
from veil.model.wire.objects import Envelope
from veil.model.wire.placement_rules import Apart, LabelTest, NodeAffinity, matches

_WITH_VALUES = ("In", "NotIn")


class PlacementRules(TypedDict, total=False):
    """Holds the fields of an envelope that need the feature PLACEMENT_RULES; ``organisations`` needs NAMED_ORGANISATIONS."""

    together: bool
    trial: bool
    apart: tuple[Apart, ...]
    node_affinity: NodeAffinity
    organisations: tuple[bytes, ...]


def rules_of(spec: Obj) -> PlacementRules:
    """Returns the envelope's fields for a valid Workload's ``spec``."""
    placement = spec.get("placement", {})
    apart = tuple(
        Apart(entry["by"], entry.get("maxSkew", 0), entry.get("preferred", False)) for entry in placement.get("apart", ())
    )
    return PlacementRules(
        together=spec.get("together", False),
        trial=spec.get("trial", False),
        apart=apart,
        node_affinity=affinity_of(placement),
        organisations=organisations.as_bytes(placement.get(organisations.FIELD, ())),
    )


def affinity_of(placement: Obj) -> NodeAffinity:
    """Returns the node affinity of a valid ``placement``."""
    return tuple(
        tuple(
            LabelTest(expression["key"], expression["operator"], tuple(expression.get("values", ())))
            for expression in term["matchExpressions"]
        )
        for term in placement.get("nodeAffinity") or ()
    )


def with_rules(spec: Obj, envelope: Envelope) -> Obj:
    """Returns ``spec`` with the rules that ``envelope`` has: the inverse of :func:`rules_of`."""
    apart = [rule(entry.by, entry.max_skew, preferred=entry.preferred) for entry in envelope.apart]
    terms = [{"matchExpressions": [_expression(test) for test in term]} for term in envelope.node_affinity]
    placement = spec["placement"] | _without_empty(
        apart=apart, nodeAffinity=terms, organisations=organisations.as_texts(envelope.listed_organisations)
    )
    return spec | _without_empty(together=envelope.together, trial=envelope.trial) | {"placement": placement}


def rule(by: str, max_skew: int = 0, *, preferred: bool = False) -> Obj:
    """Returns one entry of ``placement.apart`` in its shortest form."""
    return _without_empty(by=by, maxSkew=max_skew, preferred=preferred)


def _expression(test: LabelTest) -> Obj:
    return _without_empty(key=test.key, operator=test.operator, values=list(test.values))


def _without_empty(**fields: object) -> Obj:
    return {name: value for name, value in fields.items() if value}


def selects_node(placement: Obj, labels: Mapping[str, str]) -> bool:
    """True if a node with these ``labels`` matches the nodeSelector and the nodeAffinity of ``placement``."""
    return (placement.get("nodeSelector") or {}).items() <= labels.items() and matches(affinity_of(placement), labels)


def rules_in(spec: Obj) -> list[str]:
    """Returns the names of the fields of ``spec`` that need :data:`veil.model.wire.compatibility.PLACEMENT_RULES`."""
    placement = spec.get("placement", {})
    return [
        *(name for name in ("together", "trial") if spec.get(name)),
        *(f"placement.{name}" for name in ("apart", "nodeAffinity", organisations.FIELD) if placement.get(name)),
        *(["volumes.dataset"] if datasets_of(spec.get("template") or {}) else []),
    ]


def contradictions(spec: Obj, *, is_single: bool) -> Iterator[tuple[Path, str]]:
    """Yields the rules that a Workload's ``spec`` breaks although its schema allows it. ``is_single`` is true for a bare Pod."""
    placement = spec.get("placement", {})
    if spec.get("together") and spec.get("everyNode"):
        yield ("spec", "together"), "needs a fixed number of replicas, and these follow the nodes: remove it, or use a Deployment"
    if placement.get("apart") and spec.get("everyNode"):
        yield ("spec", "placement", "apart"), "cannot keep replicas apart that run on every node: remove it, or use a Deployment"
    if placement.get("apart") and is_single:
        yield ("spec", "placement", "apart"), "keeps the replicas of one workload apart, and a Pod has one: use a Deployment"
    if (count := len(datasets_of(spec.get("template") or {}))) > DATASETS_PER_TEMPLATE_MAX:
        limit = f"DATASETS_PER_TEMPLATE_MAX is {DATASETS_PER_TEMPLATE_MAX}"
        yield ("spec", "template", "volumes"), f"names {count} datasets, {limit}: split the work over several workloads"
    for number, term in enumerate(placement.get("nodeAffinity", ())):
        for index, expression in enumerate(term["matchExpressions"]):
            if bool(expression.get("values")) != (expression["operator"] in _WITH_VALUES):
                why = (
                    "needs at least one value"
                    if expression["operator"] in _WITH_VALUES
                    else "takes no values: remove them, or use In"
                )
                yield ("spec", "placement", "nodeAffinity", number, "matchExpressions", index), f"{expression['operator']} {why}"


def group_remarks(spec: Obj) -> Iterator[tuple[Path, str]]:
    """Yields what ``together`` does to other fields of a valid Workload's ``spec``, where its author may expect otherwise."""
    if not spec.get("together"):
        return
    if spec.get("ordered") and not spec.get("parallel"):
        setting = "podManagementPolicy: Parallel (in a Workload, parallel)"
        yield ("spec", "together"), f"starts and replaces all replicas at once, not in order: set {setting} to confirm this"
    replicas: int = spec.get("replicas", 1)
    if 0 < (parallelism := spec.get("parallelism", replicas)) < replicas:
        yield (
            ("spec", "together"),
            f"starts only the first {parallelism} of {replicas} together: set parallelism to {replicas} for all",
        )
