"""Adds to `veil why` what public facts say about a workload's rules: node affinity, replicas kept apart, and trials. Pure."""

from collections.abc import Iterator, Mapping

from veil.base.types import Obj
from veil.model.manifest.placement import affinity_of, selects_node
from veil.model.manifest.validation.crowding import crowdings, most_selected
from veil.model.wire.placement_rules import LabelTest, matches

_REGION_LABEL = "topology.kubernetes.io/region"

LACKS_A_PLACE = ("NoNodeFits", "NoRoomForGroup", "NoPlaceApart", "DataStays")


def way_out(workload: Obj, reason: str) -> str:
    """Returns the advice for one of LACKS_A_PLACE if a further node cannot help the workload; empty if it can."""
    if conflicts := crowdings(workload):
        return f"Change the workload: no further node can help, because {conflicts[0].message}."
    if reason != "DataStays" and most_selected((workload.get("spec") or {}).get("placement") or {}, "Node"):
        return "It selects its nodes by name. Select others, ask for less, or ask their operators for room and permission."
    return ""


def affinity_notes(placement: Obj, nodes: list[Obj]) -> Iterator[str]:
    """Yields why each term of the nodeAffinity matches no Active node, unless some node matches."""
    affinity = affinity_of(placement)
    labels = [_labels(node) for node in _active(nodes)]
    if not labels or any(matches(affinity, node_labels) for node_labels in labels):
        return
    for term in affinity:
        failed_tests = [test for test in term if not any(matches(((test,),), node_labels) for node_labels in labels)]
        for test in failed_tests:
            values = ", ".join(sorted({node_labels[test.key] for node_labels in labels if test.key in node_labels}))
            actual = f"they have {values}" if values else "none has the label"
            yield f"nodeAffinity: no Active node has {_describe_test(test)} ({actual})"
        if not failed_tests:
            yield f"nodeAffinity: no Active node has all of {' and '.join(map(_describe_test, term))}"


def apart_notes(placement: Obj, nodes: list[Obj]) -> Iterator[str]:
    """Yields each strict rule that keeps replicas apart, and over how many regions or nodes it can spread them."""
    matching = [_labels(node) for node in _active(nodes) if selects_node(placement, _labels(node))]
    domains = {"Region": len({labels.get(_REGION_LABEL, "") for labels in matching}), "Node": len(matching)}
    rules = [*([{"by": "Node"}] if placement.get("antiAffinity") else []), *(placement.get("apart") or ())]
    for rule in (rule for rule in rules if not rule.get("preferred")):
        noun = rule["by"].lower()
        skew = rule.get("maxSkew", 0)
        count = domains.get(rule["by"])
        allows = f"at most {skew} more than the emptiest" if skew else "at most one replica"
        count_note = "" if count is None else f", and the matching nodes make {count} {noun}{'' if count == 1 else 's'}"
        yield f"each {noun} may have {allows}{count_note}"


def trial_message(workload: Obj) -> str:
    """Returns what has come of a trial so far."""
    outcome = (workload.get("status") or {}).get("trial")
    if not outcome:
        return "its places are not counted yet"
    return f"there was a place for {outcome['places']} of {outcome['replicas']} replicas ({outcome['reason']})"


def _active(nodes: list[Obj]) -> list[Obj]:
    return [node for node in nodes if (node.get("status") or {}).get("phase") == "Active"]


def _labels(node: Obj) -> Mapping[str, str]:
    labels: Mapping[str, str] = node["metadata"].get("labels") or {}
    return labels


def _describe_test(test: LabelTest) -> str:
    return f"{test.key} {test.operator}" + (f" [{', '.join(test.values)}]" if test.values else "")
