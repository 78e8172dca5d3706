"""`veil why`: every reason has words without figures; what a served object says comes out as a class and a thing to do."""

import ast
import json
import re
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.syntax import parsed
from tests.unit.cli.invocation import Veil
from veil.base.identity import Identity, peer_id_text
from veil.cli.diagnosis import why
from veil.cli.diagnosis.explanations import EXPLANATIONS, SILENT, UNKNOWN, Cause, explanation
from veil.cli.diagnosis.why import (
    MEND_FIRST,
    data_notes,
    label_notes,
    leave_notes,
    mark_notes,
    node_notes,
    of_instance,
    of_workload,
    taint_notes,
    vouch_notes,
    with_node_notes,
)
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write
from veil.model.rollout.status import withheld_status
from veil.model.wire.steering import place_of
from veil.node.founding.report import empty_report

ROOT = Path(__file__).parents[4]
SOURCES = ("veil/secrecy/placement/reasons.py", "veil/host/agent/status.py", "veil/model/rollout/status.py")
PAGE = (ROOT / "docs" / "reference" / "conditions.md").read_text()


def reasons(source: str) -> set[str]:
    tree = parsed((ROOT / source).read_text())
    values = [
        node.value.value
        for node in tree.body
        if isinstance(node, ast.Assign) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str)
    ]
    return {value for value in values if re.fullmatch(r"[A-Z][A-Za-z]+", value)}


CONDITIONS = {"Placed", "Available", "Progressing", "UnderReplicated", "DecryptionChecked", "KeysReady", "Active"}
CONDITIONS |= {"Ready", "Reconciling", "Stalled", "Unknown", "Reachable", "EntranceOpen", "BackedUp"}


def on_the_page() -> set[str]:
    """The reasons in the sections before `## Node`, whose conditions are `veil doctor`'s."""
    text = PAGE.split("## Node")[0]
    return set(re.findall(r"`([A-Z][a-z]+[A-Za-z]*)`", text)) - CONDITIONS


# the table


@pytest.mark.parametrize("source", SOURCES)
def test_every_reason_that_the_code_gives_is_explained(source: str) -> None:
    found = reasons(source)
    assert len(found) >= 8
    assert found - set(EXPLANATIONS) == set()


def test_every_reason_on_the_page_is_explained() -> None:
    assert len(on_the_page()) >= 40
    assert on_the_page() - set(EXPLANATIONS) == set()


def test_a_new_reason_would_be_noticed() -> None:
    assert {"NoNodeFits", "BrandNew"} - set(EXPLANATIONS) == {"BrandNew"}
    assert explanation("BrandNew") is UNKNOWN
    assert explanation("") is SILENT


def test_no_words_have_a_figure_and_all_say_what_to_do() -> None:
    for reason, words in EXPLANATIONS.items():
        assert not re.search(r"\d", words.meaning + words.todo.replace("hello-1-0", "").replace("--founders 2", "")), reason
        assert words.meaning.endswith("."), reason
        assert words.todo.endswith("."), reason


def test_the_classes_that_people_ask_for_are_there() -> None:
    classes = {reason: EXPLANATIONS[reason].cause for reason in EXPLANATIONS}
    assert classes["NoCandidates"] is Cause.NO_CANDIDATE
    assert classes["NoNodeFits"] is Cause.NONE_FITS
    assert classes["BudgetExhausted"] is Cause.BUDGET_SPENT
    assert classes["QuorumMissing"] is Cause.QUORUM_MISSING
    assert classes["DemandNotInEpoch"] is Cause.EPOCH_ROTATING
    assert classes["WaitingForFinality"] is Cause.CHAIN_NOT_FINAL
    assert {words.cause for words in EXPLANATIONS.values()} == set(Cause) - {Cause.UNKNOWN}


# what is found in an object


def condition(kind: str, reason: str, value: str = "False", message: str = "") -> dict[str, str]:
    return {"type": kind, "status": value, "reason": reason, "message": message}


def waiting(name: str, reason: str, message: str = "") -> dict[str, Any]:
    return an_instance(name, "Pending", conditions=[condition("Placed", reason, message=message), condition("Ready", reason)])


def running(name: str, *more: dict[str, str]) -> dict[str, Any]:
    conditions = [condition("Placed", "Appended", "True"), condition("Ready", "Running", "True"), *more]
    return an_instance(name, node="n1", conditions=conditions)


def test_an_instance_without_a_place_is_told_by_its_placed_condition() -> None:
    (finding,) = of_instance(waiting("hello-1-0", "NoNodeFits", "no eligible node has room for it"))
    assert (finding.condition, finding.cause, finding.message) == ("Placed", Cause.NONE_FITS, "no eligible node has room for it")


def test_a_placed_instance_is_told_by_its_ready_condition() -> None:
    conditions = [condition("Placed", "Appended", "True"), condition("Ready", "WaitingForFinality")]
    (finding,) = of_instance(an_instance(phase="Creating", conditions=conditions))
    assert (finding.condition, finding.cause) == ("Ready", Cause.CHAIN_NOT_FINAL)


def test_an_unchecked_decryption_is_told_besides() -> None:
    well, unchecked = of_instance(running("hello-1-0", condition("DecryptionChecked", "DecryptionUnchecked")))
    assert (well.cause, unchecked.cause) == (Cause.WELL, Cause.DECRYPTION_UNCHECKED)


def test_an_instance_that_nobody_spoke_of_is_told_as_that() -> None:
    bare = an_instance()
    bare.pop("status")
    (finding,) = of_instance(bare)
    assert explanation(finding.reason) is SILENT


def test_a_workload_tells_instances_of_one_reason_together_and_leaves_out_what_is_well() -> None:
    instances = [waiting("hello-1-0", "NoNodeFits"), waiting("hello-1-1", "NoNodeFits"), running("hello-1-2")]
    instances += [waiting("hello-1-3", "NoCandidates")]
    workload = a_workload() | {
        "status": {"conditions": [condition("Placed", "NoNodeFits"), condition("Available", "NoNodeFits")]}
    }
    found = of_workload(workload, instances)
    assert [(one.reason, one.subjects) for one in found] == [
        ("NoNodeFits", ("hello-1-0", "hello-1-1")),
        ("NoCandidates", ("hello-1-3",)),
    ]


@pytest.mark.parametrize(("reason", "todo"), [("CrashLoopBackOff", MEND_FIRST), ("ContainerCreating", "")])
def test_a_rollout_behind_a_broken_replica_is_not_told_to_wait(reason: str, todo: str) -> None:
    first = an_instance("hello-2-0", node="n1", conditions=[condition("Placed", "Appended", "True"), condition("Ready", reason)])
    workload = a_workload() | {"status": {"conditions": [condition("Placed", "Placing")]}}
    assert [(one.reason, one.todo) for one in of_workload(workload, [first])] == [("Placing", todo), (reason, "")]


def test_work_that_has_failed_is_told_once_and_work_that_is_done_is_well() -> None:
    failed = [
        condition("Available", "ReplicaFailed"),
        condition("Progressing", "ReplicaFailed"),
        condition("Complete", "NotEnded"),
    ]
    workload = a_workload() | {"status": {"conditions": [*failed, condition("Failed", "BackoffLimitExceeded", "True")]}}
    assert [one.reason for one in of_workload(workload, [])] == ["BackoffLimitExceeded"]
    done = [condition("Available", "AllSucceeded", "True"), condition("Failed", "AllSucceeded")]
    (finding,) = of_workload(a_workload() | {"status": {"conditions": done}}, [])
    assert (finding.condition, finding.cause) == ("Available", Cause.WELL)


def withheld() -> dict[str, Any]:
    workload = a_workload()
    return workload | {"status": withheld_status(workload | {"metadata": workload["metadata"] | {"generation": 1}}, "")}


def test_a_workload_without_instances_is_told_by_its_own_conditions() -> None:
    workload = a_workload() | {"status": {"conditions": [condition("Placed", "InstancesMissing")]}}
    assert [one.reason for one in of_workload(workload, [])] == ["InstancesMissing"]
    assert [explanation(one.reason) for one in of_workload(a_workload(), [])] == [SILENT]
    workload = a_workload() | {"status": {"conditions": [condition("Placed", "AllPlaced", "True")]}}
    assert [one.cause for one in of_workload(workload, [running("hello-1-0")])] == [Cause.WELL]


def test_a_name_that_leads_nowhere_is_told_where_nothing_says_why() -> None:
    """Not beside an instance that waits."""
    well, nobody = condition("Placed", "AllPlaced", "True"), condition("Reachable", "NoneReady")
    workload = a_workload() | {"status": {"conditions": [well, nobody]}}
    assert [one.reason for one in of_workload(workload, [running("hello-1-0")])] == ["NoneReady"]
    waiting = a_workload() | {"status": {"conditions": [condition("Placed", "NoNodeFits"), nobody]}}
    assert [one.reason for one in of_workload(waiting, [])] == ["NoNodeFits"]


async def test_why_a_service_leads_nowhere(served: FakeNode, veil: Veil) -> None:
    metadata = {"name": "front", "namespace": "default"}
    conditions = [condition("Reachable", "PortNotListed"), condition("EntranceOpen", "PortsOpen", "True")]
    served.store.put({"kind": "Service", "metadata": metadata, "spec": {}, "status": {"conditions": conditions}})
    code, out, _ = await veil("why", "svc/front")
    assert code == 0
    assert "Service front (namespace default), condition Reachable:" in out
    assert "service (PortNotListed)" in out
    assert "PortsOpen" not in out


async def test_why_a_claim_speaks_of_its_backups(served: FakeNode, veil: Veil) -> None:
    annotations = {"veil.dev/backup": "daily"}
    metadata = {"name": "files", "namespace": "default", "annotations": annotations}
    served.store.put({"kind": "PersistentVolumeClaim", "metadata": metadata, "spec": {}})
    out = (await veil("why", "pvc/files")).out
    assert re.findall(r"condition (\w+):", out) == ["Bound", "BackedUp"]


async def test_why_names_the_founders_for_whom_the_first_keys_wait(served: FakeNode, veil: Veil, tmp_path: Path) -> None:
    served.store.put(waiting("hello-1-0", "EpochMissing"))
    assert "`veil key renewal on --founders 2`" in " ".join((await veil("why", "hello-1-0")).out.split())
    overview = empty_report("research", 3) | {"organisations": [{}, {}], "invitedFounders": ["city"]}
    served.give(overview=Mock(report=AsyncMock(return_value=overview)))
    await served.server.listen_unix(tmp_path / "api")
    write(tmp_path / "config", {"test": unix_config(tmp_path / "api")}, "test")
    assert "the first keys wait for city to join" in (await veil("why", "hello-1-0")).out


async def test_what_needs_the_user_comes_first(served: FakeNode, veil: Veil) -> None:
    served.store.put(a_workload() | {"status": {"conditions": [condition("Placed", "Placing")]}})
    served.store.put(waiting("hello-1-0", "NoNodeFits", ""))
    assert re.findall(r"why .*\((\w+)\)", (await veil("why", "hello")).out) == ["NoNodeFits", "Placing"]


@pytest.mark.parametrize("kind", ["pod", "statefulset"])
async def test_why_accepts_the_names_that_kubectl_shows(served: FakeNode, veil: Veil, kind: str) -> None:
    served.store.put(a_workload() | {"status": {"conditions": [condition("Placed", "NoNodeFits")]}})
    assert "NoNodeFits" in (await veil("why", f"{kind}/hello")).out


def test_what_this_node_is_not_told_is_said_once() -> None:
    (finding,) = of_workload(withheld(), [])
    assert (finding.reason, finding.cause) == ("Withheld", Cause.WITHHELD)
    assert "veil namespace rights grant" in explanation(finding.reason).todo


async def test_waiting_for_what_this_node_is_not_told_says_so(served: FakeNode, veil: Veil) -> None:
    served.store.put(withheld())
    code, _, err = await veil("wait", "wl/hello", "--for=condition=Available", "--timeout=100ms")
    assert code == 2
    assert "this node cannot see whether Workload hello is Available (Withheld: its status is known only to" in err
    assert "hint: `veil why workload/hello` shows why" in err


# what the surroundings add


def a_node(name: str, phase: str = "Active", labels: dict[str, str] | None = None, *conditions: dict[str, str]) -> dict[str, Any]:
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels or {}},
        "spec": {},
        "status": {"phase": phase, "conditions": list(conditions)},
    }


def test_labels_that_no_active_node_has_are_named() -> None:
    nodes = [a_node("n1", labels={"disk": "ssd"}), a_node("n2", "Cordoned", {"zone": "b"})]
    assert list(label_notes({"disk": "ssd", "zone": "b"}, nodes)) == ["no Active node has the label zone=b"]
    assert list(label_notes({"disk": "ssd"}, nodes)) == ["Active and matching now: n1"]
    assert list(label_notes({"disk": "ssd"}, nodes[1:])) == ["no node is Active"]


@pytest.mark.parametrize("target", ["hello", "hello-1-0"])
async def test_a_replica_that_may_hold_up_a_drain_is_named(served: FakeNode, veil: Veil, target: str) -> None:
    served.store.put(a_workload())
    served.store.put(running("hello-1-0"))
    served.store.put(running("other-1-0"))
    served.store.put(a_node("n1"))
    assert "cordoned" not in (await veil("why", target)).out
    served.store.put(a_node("n1", "Cordoned") | {"spec": {"unschedulable": True}})
    assert re.findall(r"(\S+) runs on n1, which is cordoned", (await veil("why", target)).out) == ["hello-1-0"]


def test_where_the_data_of_a_replica_is_is_said() -> None:
    peer = Identity.generate().peer_id
    node = a_node("n1", "Active", {}, condition("Reachable", "SwimDown"))
    node["status"]["peerID"] = peer_id_text(peer)
    workload = {"status": {"data": ["", place_of(peer), "00000000"]}}
    told = [list(data_notes(workload, replica, [node])) for replica in range(4)]
    assert told[0] == told[3] == []
    assert told[1] == ["its data is on n1, which is not reached from here (SwimDown): no other node can run it"]
    assert "is on a node that has left" in told[2][0]
    (apart,) = data_notes({"status": {"data": ["apart"]}}, 0, [node])
    assert "are on different nodes" in apart
    node["status"]["phase"] = "Cordoned"
    assert "`veil node uncordon n1`" in list(data_notes(workload, 1, [node]))[-1]


def test_a_runtime_class_that_no_active_node_offers_is_named() -> None:
    (note,) = label_notes({"veil.dev/runtime.gvisor": "yes"}, [a_node("n1", labels={"veil.dev/runtime.runc": "yes"})])
    assert note.startswith("no Active node offers the runtime class gvisor: ")


def test_members_that_are_not_reached_and_keys_that_are_missing_are_named() -> None:
    nodes = [
        a_node(
            "n1",
            "Active",
            {},
            condition("Reachable", "SwimAlive", "True"),
            condition("KeysReady", "EpochIncomplete", message="x"),
        ),
        a_node("n2", "Active", {}, condition("Reachable", "SwimDown")),
        a_node("n3", "Gone", {}, condition("Reachable", "SwimDown")),
    ]
    assert list(node_notes(nodes)) == [
        "n1: KeysReady is False (EpochIncomplete): x",
        "n2 is not reached from here (SwimDown)",
    ]


def test_a_key_holder_that_has_left_is_replaced_and_not_brought_back() -> None:
    _, unchecked = of_instance(running("hello-1-0", condition("DecryptionChecked", "DecryptionUnchecked")))
    assert with_node_notes(unchecked, [a_node("n1", "Active", {}, condition("KeyHolders", "AllMembers", "True"))]) == unchecked
    found = with_node_notes(unchecked, [a_node("n1", "Active", {}, condition("KeyHolders", "HolderLeft", message="c left"))])
    assert found.notes == ("n1: KeyHolders is False (HolderLeft): c left",)
    for shown in ("\n".join(why._text(found, "default")), why._as_json(found, "default")["todo"]):
        assert ("rotate the keys" in shown, "Bring" in shown) == (True, False)


def test_taints_that_are_not_tolerated_are_named() -> None:
    nodes = [a_node("n1"), a_node("n2"), a_node("n3", "Cordoned")]
    for node in nodes[1:]:
        node["spec"]["taints"] = {"dedicated": "db", "zone": "b"}
    assert list(taint_notes({"zone": "b"}, nodes)) == ["n2 has taints that are not tolerated: dedicated=db"]
    assert list(taint_notes({"zone": "b", "dedicated": "db"}, nodes)) == []


def test_nodes_that_are_marked_down_are_named() -> None:
    marked = a_node("n2", "Active", {}, condition("Eligible", "MarkedDown"))
    assert list(mark_notes([a_node("n1"), marked, a_node("n3", "Cordoned", {}, condition("Eligible", "Cordoned"))])) == [
        "n2 is marked down"
    ]


def test_nodes_that_nobody_vouches_for_are_named() -> None:
    nodes = [a_node("n1"), a_node("n2"), a_node("n3"), a_node("n4", "Cordoned")]
    for node, by in zip(nodes, ("0xadmin", "0xn2", "", ""), strict=True):
        node["status"] |= {"operator": f"0x{node['metadata']['name']}", **({"labelsVouchedBy": by} if by else {})}
    assert list(vouch_notes(nodes)) == [f"no vote or administrator vouches for the labels of {name}" for name in ("n2", "n3")]


def test_who_gives_leave_to_ask_few_nodes_is_named() -> None:
    nodes = [a_node("n1", labels={"disk": "ssd"}), a_node("n2", labels={"disk": "ssd"}), a_node("n3")]
    nodes.append(a_node("lender", labels={"disk": "ssd", "veil.dev/ask-freely": "yes"}))
    for node in nodes:
        node["status"]["operator"] = f"0x{node['metadata']['name']}"
    first, *rest = leave_notes({"nodeSelector": {"disk": "ssd"}}, "0xn1", nodes)
    assert first == "n2 is operated by 0xn2"
    assert rest == [
        "a node with a share (`veil lend 50%`) needs no permission, and hides its load",
        "an operator permits it with VEIL_NODE_LABELS=veil.dev/ask-freely.0xn1=yes, or for all with veil.dev/ask-freely=yes",
        "a vote or an administrator permits it on all nodes: `veil registry role grant ASK_FREELY 0xn1`",
    ]


# the verb


async def test_why_says_class_reason_meaning_and_what_to_do(veil: Veil, served: FakeNode) -> None:
    workload = a_workload(placement={"nodeSelector": {"disk": "ssd"}})
    served.store.put({**workload, "metadata": {**workload["metadata"], "generation": 1}})
    served.store.put(a_node("n1"))
    served.store.put(waiting("hello-1-0", "NoCandidates", "no Active node has the labels"))
    for words in (["hello-1-0"], ["wl/hello"], ["hello"]):
        code, out, err = await veil("why", *words)
        assert (code, err) == (0, "")
        assert "no-candidate (NoCandidates)" in out
        assert EXPLANATIONS["NoCandidates"].todo in out
        assert "no Active node has the label disk=ssd" in out
    (said,) = json.loads((await veil("why", "hello-1-0", "-o", "json")).out)
    assert (said["class"], said["reason"], said["names"]) == ("no-candidate", "NoCandidates", ["hello-1-0"])
    assert said["notes"] == ["no Active node has the label disk=ssd"]


async def test_why_says_what_keeps_this_cluster_from_offering_its_room(veil: Veil, served: FakeNode) -> None:
    unwell = [condition("RoomHeld", "NotHeld", message="no quota"), condition("Guarded", "GuardAway")]
    served.store.put(a_node("n1") | {"status": {"conditions": unwell}})
    served.store.put(waiting("hello-1-0", "NoNodeFits"))
    (said,) = json.loads((await veil("why", "hello-1-0", "-o", "json")).out)
    assert said["notes"] == ["n1: RoomHeld is False (NotHeld): no quota"]


async def test_why_says_how_far_the_renewal_of_the_keys_is(veil: Veil, served: FakeNode) -> None:
    assert "reports nothing about a renewal" in (await veil("why", "keys")).err
    served.store.put(a_node("n1") | {"status": {"conditions": [condition("KeysRenewed", "RenewalWaits", message="n2 is away")]}})
    out = (await veil("why", "keys")).out
    assert all(text in out for text in ("Node n1, condition KeysRenewed:", "n2 is away", EXPLANATIONS["RenewalWaits"].todo))
    served.store.put(waiting("keys-1-0", "BudgetExhausted"))
    workload = a_workload()
    served.store.put({**workload, "metadata": {**workload["metadata"], "name": "keys", "generation": 1}})
    (said,) = json.loads((await veil("why", "keys", "-o", "json")).out)
    assert (said["reason"], said["notes"]) == ("BudgetExhausted", ["n1: KeysRenewed is False (RenewalWaits): n2 is away"])


def test_every_trouble_of_a_node_in_a_cluster_is_explained() -> None:
    member = ROOT / "veil" / "features" / "kubernetes_member"
    hosting, trial = ((member / name).read_text() for name in ("hosting.py", "network/trial.py"))
    found = {*re.findall(r'Condition\("\w+", "\w+", "(\w+)"', hosting), *re.findall(r'Verdict\(\s*False,\s*"(\w+)"', trial)}
    assert len(found) >= 7
    assert found - set(EXPLANATIONS) == set()


async def test_why_explains_a_reason_from_a_log_without_a_node(veil: Veil, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VEIL_KUBECONFIG", "/nonexistent")
    code, out, _ = await veil("why", "--reason", "candidateomitted")
    assert (code, EXPLANATIONS["CandidateOmitted"].meaning in out) == (0, True)
    code, _, err = await veil("why", "--reason", "Nonsense")
    assert (code, "hint: one of: AllAvailable" in err) == (1, True)


async def test_what_a_workload_names_and_nobody_applied_is_said(veil: Veil, served: FakeNode) -> None:
    workload = a_workload(confidential=True)
    named = {"name": "files", "persistentVolumeClaim": {"claimName": "files"}}
    workload["spec"]["template"]["volumes"] = [named, {"name": "conf", "configMap": {"name": "conf", "optional": True}}]
    served.store.put(workload)
    served.store.put(waiting("hello-1-0", "ObjectMissing"))
    (said,) = json.loads((await veil("why", "wl/hello", "-o", "json")).out)
    assert said["notes"] == [
        "there is no PersistentVolumeClaim files in namespace default: if it was deleted, `veil undelete pvc/files` takes it back"
    ]


async def test_why_of_what_is_not_there_is_exit_code_1_and_of_a_node_that_is_away_2(veil: Veil, served: FakeNode) -> None:
    assert (await veil("why")).code == 1
    assert (await veil("why", "nothere")).code == 1
    assert (await veil("why", "wl/nothere")).code == 1
    assert (await veil("why", "node/n1")).code == 1
    await served.server.close()
    assert (await veil("why", "hello-1-0")).code == 2
