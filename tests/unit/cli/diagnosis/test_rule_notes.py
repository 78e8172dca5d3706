"""`veil why` explains a group that waits, replicas that wait apart, an affinity that no node matches, and a trial."""

from typing import Any

from tests.doubles.api import FakeNode, a_node, a_workload, an_instance
from tests.doubles.trials import counted
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.cli.diagnosis.rule_notes import affinity_notes, apart_notes
from veil.secrecy.placement.rules.apart import REGION_LABEL

ARCH = "kubernetes.io/arch"


def node(name: str, **labels: str) -> Obj:
    return {**a_node(name), "metadata": {"name": name, "labels": labels}, "spec": {}}


def affinity(*terms: list[tuple[str, str, list[str]]]) -> Obj:
    names = ("key", "operator", "values")
    return {"nodeAffinity": [{"matchExpressions": [dict(zip(names, one, strict=True)) for one in term]} for term in terms]}


async def why(veil: Veil, served: FakeNode, reason: str, message: str = "", **spec: Any) -> str:
    served.store.put(a_workload(**spec))
    placed = {"type": "Placed", "status": "False", "reason": reason, "message": message}
    served.store.put(an_instance("hello-1-0", "Pending", conditions=[placed]))
    return (await veil("why", "wl/hello")).out


async def test_a_group_says_how_many_places_it_needs(veil: Veil, served: FakeNode) -> None:
    out = await why(veil, served, "NoRoomForGroup", "4 places are needed at once", together=True)
    assert "all at once or not at all" in out
    assert "4 places are needed at once" in out


async def test_replicas_apart_name_their_strict_rules(veil: Veil, served: FakeNode) -> None:
    for name, region in (("a", "north"), ("b", "north"), ("c", "south")):
        served.store.put(node(name, **{REGION_LABEL: region}))
    rules = [{"by": "Region"}, {"by": "Organisation", "maxSkew": 2}, {"by": "Node", "preferred": True}]
    for reason in ("NoPlaceApart", "FewCandidates", "NoNodeFits"):
        out = await why(veil, served, reason, placement={"apart": rules})
        assert "each region may have at most one replica, and the matching nodes make 2 regions" in out
        assert "each organisation may have at most 2 more than the emptiest" in out
        assert "each node" not in out


async def test_an_affinity_names_the_test_that_no_node_passes(veil: Veil, served: FakeNode) -> None:
    served.store.put(node("a", **{ARCH: "amd64"}))
    out = await why(veil, served, "NoCandidates", placement=affinity([(ARCH, "In", ["arm64", "s390x"])]))
    assert f"no Active node has {ARCH} In [arm64, s390x] (they have amd64)" in out
    assert "matching now" not in out


def test_tests_that_different_nodes_pass_are_named_together() -> None:
    nodes, term = [node("a", disk="ssd"), node("b", gpu="yes")], [("disk", "In", ["ssd"]), ("gpu", "Exists", [])]
    assert list(affinity_notes(affinity(term), nodes)) == ["nodeAffinity: no Active node has all of disk In [ssd] and gpu Exists"]
    assert list(affinity_notes(affinity(term, term[:1]), nodes)) == []
    assert list(affinity_notes({}, nodes)) == []


async def test_a_trial_is_a_question_and_no_fault(veil: Veil, served: FakeNode) -> None:
    said = []
    for status in ({}, counted(2, 2), counted(1, 2)):
        served.store.put({**a_workload(trial=True), "status": status})
        said.append((await veil("why", "wl/hello")).out)
    assert all("only a question" in out for out in said)
    assert "not counted yet" in said[0]
    assert ["none-fits" in out for out in said] == [False, False, True]
    assert "a place for 1 of 2 replicas" in said[2]
    assert "Veil retries" not in said[2]


def test_anti_affinity_is_named_as_a_rule() -> None:
    assert list(apart_notes({"antiAffinity": True}, [a_node()])) == [
        "each node may have at most one replica, and the matching nodes make 1 node"
    ]
