"""`veil doctor`: every condition has advice; what is down, untrusted or merely unwise is told apart, in words and exit codes."""

import asyncio
import json
import re
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import AsyncMock, Mock

import psutil
import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.diagnosis.patients import AWAY, EPOCH, HERE, NOW_S, ROOT, FakeRpc, a_node, chain, condition
from veil.cli.diagnosis import block_checks, local_checks
from veil.cli.diagnosis.doctor import exit_code
from veil.cli.diagnosis.node_checks import ADVICE, ADVICE_BY_REASON, findings, own_node
from veil.cli.main import run
from veil.client import kinds
from veil.client.blocking import unix_config
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.kubeconfig import write
from veil.cluster.members_chain.status import ChainStatus, ValidatorStatus
from veil.errors import HeadMismatch
from veil.node.conditions.disk import FREE_MIN_BYTES
from veil.node.conditions.health import Condition, NodeHealth
from veil.node.founding import report


def told(*nodes: dict[str, Any]) -> dict[str, CheckResult]:
    return {finding.check: finding for finding in findings(nodes)}


# what a node says


def test_a_node_in_a_cluster_need_not_be_dialled_or_isolate() -> None:
    unwell = [condition("Dialled", "False", "NotPublished"), condition("Isolated", "False", "NotEnforced")]
    unwell += [condition("RuntimeReady", "False", "Away"), condition("Registered")]
    machine, cluster = told(a_node("n1", *unwell)), told(a_node("n1", *unwell, condition("RoomHeld")))
    assert [found[kind].level for found in (machine, cluster) for kind in ("Dialled", "Isolated")] == [
        Level.WARN,
        Level.FAIL,
        Level.OK,
        Level.WARN,
    ]
    assert ["containerd" in found["RuntimeReady"].todo for found in (machine, cluster)] == [True, False]


def test_every_condition_of_a_node_has_advice() -> None:
    source = (ROOT / "veil" / "node" / "parts" / "conditions.py").read_text()
    named = set(re.findall(r'Condition\("(\w+)"', source))
    assert len(named) >= 9
    assert named - set(ADVICE) == set()
    verdicts = {
        reason
        for part in ("node", "features/web_sites", "features/kubernetes_member")
        for path in (ROOT / "veil" / part).rglob("*.py")
        for reason in re.findall(r'Verdict\(\s*False, "(\w+)"', path.read_text())
    }
    assert verdicts
    usual = {
        "RemovalsWait",
        "HostDiskShown",
        "NotPrepared",
        "ByNobody",
        "NearlySpent",
        "WeakeningAnnounced",
        "LimitMissing",
        "NvmlAway",
    }
    assert verdicts - usual - set(ADVICE_BY_REASON) == set(), "the usual reason's advice is its condition's"


def test_the_node_that_answered_is_the_one_with_conditions_of_its_own() -> None:
    nodes = [a_node("n1", HERE), a_node("n2", HERE, condition("Registered"))]
    assert own_node(nodes) is nodes[1]
    assert own_node(nodes[:1]) is None
    assert told(*nodes[:1])["Registered"].level is Level.FAIL


def test_a_healthy_node_has_nothing_to_do() -> None:
    own = a_node("n1", HERE, condition("Registered"), condition("FheReady", reason="InClass"), keyEpoch=EPOCH)
    found = told(own, a_node("n2", HERE))
    assert {finding.level for finding in found.values()} == {Level.OK}
    assert found["KeyEpoch"].message == "epoch 1, parameter set flooded, 2 of 3 decrypt"
    assert found["Reachable"].message == "all 1 other members are alive"
    assert exit_code(list(found.values())) == 0


def test_a_member_that_abstains_is_told_with_its_reason_and_what_to_do() -> None:
    entry = condition("FheReady", "False", "ClassUnreachable", "this member abstains: no evaluator in the class")
    found = told(a_node("n1", condition("Registered"), entry))
    assert found["FheReady"].level is Level.FAIL
    assert found["FheReady"].message == "ClassUnreachable: this member abstains: no evaluator in the class"
    assert found["FheReady"].todo == "let other members evaluate, or hold a ceremony with another committee"
    assert exit_code(list(found.values())) == 2


@pytest.mark.parametrize(("value", "reason"), [("True", "BySome"), ("False", "ByNobody"), ("False", "NotPublished")])
def test_a_node_that_peers_cannot_dial_is_told_what_to_set_and_does_not_fail(value: str, reason: str) -> None:
    found = told(a_node("n1", condition("Registered"), condition("Dialled", value, reason, "n2 tried")))
    assert (found["Dialled"].level, found["Dialled"].message) == (Level.WARN, f"{reason}: n2 tried")
    assert "VEIL_LIBP2P_ANNOUNCE" in found["Dialled"].todo
    assert exit_code(list(found.values())) == 0


def test_members_that_depend_on_one_are_named_at_each_of_them() -> None:
    in_reach, helped = condition("Dialled", reason="ByPeers"), condition("Dialled", "False", "ByNobody")
    hub = list(
        findings([a_node("n1", HERE, condition("Registered"), in_reach), a_node("n2", HERE, helped), a_node("n3", HERE, helped)])
    )
    (about,) = [finding for finding in hub if finding.level is Level.WARN]
    assert about.message == "no member can dial n2, n3: other members relay their messages; without n1 they lose each other"
    end = list(
        findings([a_node("n1", HERE, in_reach), a_node("n2", HERE, condition("Registered"), helped), a_node("n3", HERE, helped)])
    )
    said = [finding.message for finding in end if finding.level is Level.WARN]
    assert said == ["ByNobody", "no member can dial n3: other members relay their messages; without n1 they lose each other"]
    old = list(findings([a_node("n1", HERE, condition("Registered"), in_reach), a_node("n2", HERE)]))
    assert {finding.level for finding in old} == {Level.OK}


def test_a_key_holder_that_has_left_is_a_warning_with_a_rotation_to_do() -> None:
    left = {"type": "KeyHolders", "status": "False", "reason": "HolderLeft", "message": "1 of 3 have left"}
    (found,) = [one for one in findings([a_node("n1", HERE, condition("Registered"), left)]) if one.level is not Level.OK]
    assert (found.check, found.level, found.message) == ("KeyHolders", Level.WARN, "HolderLeft: 1 of 3 have left")
    assert found.todo.startswith("rotate the keys")


def test_endpoints_are_not_blamed_for_a_wrong_setting() -> None:
    wrong = {"type": "ChainSynced", "status": "False", "reason": "NotSynced", "message": "ConfigInvalid: VEIL_CONTRACT_BLOCK=9"}
    (found,) = [one for one in findings([a_node("n1", HERE, condition("Registered"), wrong)]) if one.level is not Level.OK]
    assert found.todo.startswith("correct that setting")


def test_members_of_several_versions_are_named() -> None:
    own, second = a_node("n1", HERE, condition("Registered"), version="0.1.0"), a_node("n2", HERE, version="0.1.0")
    assert "Versions" not in told(own, second, a_node("n3", HERE))
    finding = told(own, second, a_node("n3", HERE, version="0.2.0"))["Versions"]
    assert (finding.level, finding.message) == (Level.WARN, "0.1.0 on n1, n2; 0.2.0 on n3")
    finding = told(own, a_node("n2", HERE, version="0.10.0"), a_node("n3", HERE, version="0.9.0"))["Versions"]
    assert finding.message == "0.1.0 on n1; 0.9.0 on n3; 0.10.0 on n2"
    assert finding.todo.startswith("nodes before 0.9.0 do not work beside 0.10.0")
    own = a_node("n1", HERE, condition("Registered"), version="0.9.0")
    assert told(own, a_node("n2", HERE, version="0.10.0"))["Versions"].todo.startswith("they work together")


@pytest.mark.parametrize("message", ["HeadMismatch: a gap", "DigestMismatch: another key", "Untrusted: another epoch"])
def test_what_is_not_what_it_claims_is_exit_code_3(message: str) -> None:
    found = told(a_node("n1", condition("Registered"), condition("ChainSynced", "False", "NotSynced", message)))
    assert exit_code(list(found.values())) == 3


async def test_the_exit_code_follows_the_errors_class_whatever_its_words() -> None:
    store = Mock(find=lambda *_: a_node("n1", condition("Registered")))
    synced = Condition("ChainSynced", "CaughtUp", "NotSynced", lambda: HeadMismatch("a gap"))
    await NodeHealth(store, lambda: "n1", [synced], lambda: "now").sync()
    (node,) = store.put.call_args.args
    node["status"]["conditions"][-1]["message"] = "other words"
    assert exit_code(list(told(node).values())) == 3


def test_members_that_are_away_are_named_and_no_failure_of_this_node() -> None:
    own = a_node("n1", HERE, condition("Registered"))
    found = list(findings([own, a_node("n2", AWAY), a_node("n3", HERE), a_node("n4", AWAY, phase="Gone")]))
    away = [finding for finding in found if finding.check == "Reachable"]
    assert [(finding.level, finding.message) for finding in away] == [(Level.WARN, "n2 is not reached (SwimDown)")]
    assert exit_code(found) == 0


def test_a_node_that_members_marked_down_is_named() -> None:
    marked = condition("Eligible", "False", "MarkedDown", "members marked it down")
    own = a_node("n1", HERE, marked, condition("Registered", "False", "MarkedDown", "others marked this node down"))
    found = list(findings([own, a_node("n2", HERE, marked), a_node("n3", HERE, condition("Eligible", "False", "Cordoned"))]))
    about = [(finding.check, finding.level, finding.message) for finding in found if "down" in finding.message]
    assert about == [
        ("Registered", Level.FAIL, "MarkedDown: others marked this node down"),
        ("Eligible", Level.WARN, "n2 is marked down on chain"),
    ]


@pytest.mark.parametrize(
    ("changed", "said"),
    [
        ({"parameters": "plain"}, "too little flooding"),
        ({"mode": "designated"}, "nobody checks a designated node"),
        ({"threshold": 3}, "goes unnoticed"),
    ],
)
def test_an_epoch_that_promises_less_is_a_warning(changed: dict[str, Any], said: str) -> None:
    finding = told(a_node("n1", condition("Registered"), keyEpoch=EPOCH | changed))["KeyEpoch"]
    assert (finding.level, said in finding.todo) == (Level.WARN, True)


@pytest.mark.parametrize("reported", [{"sealsMarks": False}, {}], ids=["this release", "a node before 0.5.0"])
def test_an_epoch_that_shows_the_order_is_a_warning(reported: dict[str, bool]) -> None:
    epoch = {name: value for name, value in EPOCH.items() if name != "sealsMarks"} | reported
    found = told(a_node("n1", condition("Registered"), keyEpoch=epoch))
    finding = found["SealedMarks"]
    assert (finding.level, "the order of all nodes" in finding.message, "rotate the keys" in finding.todo) == (
        Level.WARN,
        True,
        True,
    )
    assert exit_code(list(found.values())) == 0


@pytest.mark.parametrize(
    ("dealers", "operators", "level", "said"),
    [
        ([], "aaa", Level.OK, "one machine had the whole secret key"),
        ([], "aab", Level.WARN, "one machine had the whole secret key"),
        (["p0", "p2"], "aab", Level.OK, "made by n0, n2: a threshold of the members can decrypt"),
        (["p0", "p1"], "aab", Level.WARN, "not all members of different organisations"),
        (["p0", "stranger"], "abc", Level.WARN, "made by n0, stranger, which are not all members"),
    ],
)
def test_the_dealers_of_the_epoch_are_judged(dealers: list[str], operators: str, level: Level, said: str) -> None:
    nodes = [a_node(f"n{index}", HERE, peerID=f"p{index}", operator=operator) for index, operator in enumerate(operators)]
    nodes[0]["status"] |= {"conditions": [condition("Registered")], "keyEpoch": EPOCH}
    if dealers:
        nodes[0]["status"]["keyEpoch"] = EPOCH | {"dealers": dealers, "runs": 16}
    found = told(*nodes, a_node("waits", phase="Pending", peerID="stranger", operator="z"))
    assert (found["KeyDealers"].level, said in found["KeyDealers"].message) == (level, True)
    assert exit_code(list(found.values())) == 0


# what the directory says


def local(directory: Path) -> dict[str, CheckResult]:
    return {finding.check: finding for finding in local_checks.findings(directory, NOW_S)}


def test_a_directory_that_is_none_says_which_settings_are_missing(tmp_path: Path) -> None:
    found = local(tmp_path)
    assert list(found) == ["settings"]
    assert "VEIL_CHAIN_RPC" in found["settings"].message


def test_a_line_of_the_settings_without_effect_is_named(directory: Path) -> None:
    with (directory / "node.env").open("a") as file:
        file.write("VEIL_LOG_FORMAT: json\n")
    found = local(directory)["settings"]
    assert (found.level, "node.env:5: " in found.message) == (Level.WARN, True)


def test_keys_that_are_missing_open_or_another_nodes_are_found(directory: Path) -> None:
    assert local(directory)["keys"].level is Level.OK
    (directory / "peer.key").chmod(0o644)
    assert "chmod 600" in local(directory)["keys"].todo
    (directory / "peer.key").chmod(0o600)
    with (directory / "node.env").open("a") as file:
        file.write("VEIL_NODE_PEERID=12D3KooWother\n")
    assert (local(directory)["keys"].level, local(directory)["keys"].untrusted) == (Level.FAIL, True)
    (directory / "operator.key").unlink()
    assert "operator.key is missing" in local(directory)["keys"].message


def test_the_operators_key_is_looked_for_where_the_settings_say(
    directory: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (directory / "operator.key").rename(tmp_path / "mine")
    monkeypatch.setenv("VEIL_OPERATOR_KEYSTORE", str(tmp_path / "mine"))
    assert local(directory)["keys"].level is Level.OK
    (tmp_path / "mine").unlink()
    assert f"{tmp_path / 'mine'} is missing" in local(directory)["keys"].message
    monkeypatch.setenv("VEIL_OPERATOR_KEYSTORE", "http://127.0.0.1:1#0x" + "11" * 20)
    assert local(directory)["keys"].level is Level.OK


def test_a_journal_that_is_damaged_or_has_no_room_is_found(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert local(directory)["journal"].level is Level.OK

    class Usage(NamedTuple):
        free: int

    with monkeypatch.context() as patched:
        patched.setattr(local_checks.shutil, "disk_usage", lambda path: Usage(FREE_MIN_BYTES - 1))
        assert "FREE_MIN_BYTES" in local(directory)["journal"].message
    (directory / "journal.db").write_bytes(b"no database at all" * 400)
    assert (local(directory)["journal"].level, local(directory)["journal"].untrusted) == (Level.FAIL, True)
    (directory / "journal.db").unlink()
    assert local(directory)["journal"].level is Level.WARN


def test_a_journal_on_a_network_file_system_is_a_warning(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    part = type(psutil.disk_partitions(all=True)[0])
    mounts = [part("server:/x", str(directory.resolve()), "nfs4", ""), part("/dev/sda1", "/", "ext4", "")]
    monkeypatch.setattr(psutil, "disk_partitions", lambda all: mounts)
    found = local(directory)["journal"]
    assert (found.level, "nfs4" in found.message, "VEIL_DIR" in found.todo) == (Level.WARN, True, True)
    mounts.pop(0)
    assert local(directory)["journal"].level is Level.OK


async def test_the_chain_is_asked_directly(directory: Path) -> None:
    found = await chain(directory, FakeRpc())
    assert {name: finding.level for name, finding in found.items()} == dict.fromkeys(
        ("chain", "contract", "finality", "clock"), Level.OK
    )
    finality = (await chain(directory, FakeRpc(final=False)))["finality"]
    assert (finality.level, "no finalized block" in finality.message) == (Level.FAIL, True)
    assert "VEIL_FINALITY=latest" in finality.todo
    assert (await chain(directory, FakeRpc(away=True)))["chain"].todo == "start the chain"
    missing = (await chain(directory, FakeRpc(code="0x")))["contract"]
    assert (missing.level, missing.untrusted) == (Level.FAIL, True)


@pytest.mark.parametrize(("age_s", "said"), [(61, "61 s old"), (-121, "clock is behind")])
async def test_a_block_that_is_old_or_from_the_future_is_told(directory: Path, age_s: float, said: str) -> None:
    finding = (await chain(directory, FakeRpc(age_s)))["clock"]
    assert (finding.level, said in finding.message) == (Level.WARN if age_s > 0 else Level.FAIL, True)


def test_a_runtime_that_takes_no_connections_is_told(directory: Path) -> None:
    assert local(directory)["runtime"].level is Level.FAIL


# the verb


class Ran(NamedTuple):
    code: int
    out: str
    err: str


Veil = Callable[..., Awaitable[Ran]]


@pytest.fixture
def veil(served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Veil:
    path = tmp_path / "config"
    write(path, {"test": unix_config(served.socket)}, "test")
    monkeypatch.setenv("VEIL_KUBECONFIG", str(path))
    monkeypatch.delenv("VEIL_DIR", raising=False)

    async def call(*arguments: str) -> Ran:
        capsys.readouterr()
        code = await asyncio.to_thread(run, arguments)
        return Ran(code, *capsys.readouterr())

    return call


async def test_doctor_prints_a_table_with_what_to_do(veil: Veil, served: FakeNode) -> None:
    served.store.put(a_node("n1", HERE, condition("Registered"), keyEpoch=EPOCH))
    served.store.put(a_node("n2", AWAY))
    code, out, err = await veil("doctor")
    assert (code, err) == (0, "")
    assert out.splitlines()[0].split() == ["CHECK", "STATE", "WHAT"]
    assert f"do: {ADVICE['Reachable']}" in out
    assert out.splitlines()[-1] == "5 ok, 1 to look at, 0 failed"
    served.store.put(a_node("n1", HERE, condition("Registered"), condition("RuntimeReady", "False", "Away", "no socket")))
    code, out, _ = await veil("doctor", "-o", "json")
    said = json.loads(out)
    assert (code, said["exitCode"]) == (2, 2)
    assert {check["check"]: check["state"] for check in said["checks"]}["RuntimeReady"] == "fail"


@pytest.mark.parametrize(("is_overdue", "code", "state"), [(False, 0, "ok"), (True, 2, "fail")])
async def test_doctor_fails_while_the_members_chain_stands(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_overdue: bool, code: int, state: str
) -> None:
    validators = tuple(ValidatorStatus(b"", name, name != "lab", False, name != "lab") for name in ("clinic", "lab", "uni"))
    status = ChainStatus(7, 500, False, 1, validators, is_overdue=is_overdue, warnings=(("the disk fills", "free it"),))
    monkeypatch.setattr(report, "chain_status", AsyncMock(return_value=status))
    overview = report.empty_report("ours", 3)
    await report.add_chain(tmp_path, overview)
    served.give(overview=Mock(report=AsyncMock(return_value=overview)))
    await served.server.listen_unix(tmp_path / "api")
    write(tmp_path / "config", {"test": unix_config(tmp_path / "api")}, "test")
    served.store.put(a_node("n1", HERE, condition("Registered"), keyEpoch=EPOCH))
    ran = await veil("doctor", "-o", "json")
    (check,) = [check for check in json.loads(ran.out)["checks"] if check["check"] == "blocks"]
    assert (ran.code, check["state"]) == (code, state)
    assert check["message"].endswith("no signature of lab")
    assert "the disk fills" in ran.out
    assert "you: the disk fills: free it" in overview["next"]


@pytest.mark.parametrize(
    ("is_divided", "signs", "warning"), [(True, True, ""), (True, False, "lab/2 holds a part"), (False, True, "only the seat")]
)
async def test_doctor_says_what_a_second_machine_costs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_divided: bool, signs: bool, warning: str
) -> None:
    status = ChainStatus(7, 5, False, 1, (ValidatorStatus(b"", "lab", signs, False, signs, 30, 2),), is_divided=is_divided)
    monkeypatch.setattr(report, "chain_status", AsyncMock(return_value=status))
    overview = report.empty_report("ours", 3) | {"smallMembers": ["kiosk"]}
    overview["organisations"] = [{"name": "lab", "nodes": ["lab", "gpu"]}, {"name": "city", "nodes": ["city", "kiosk"]}]
    await report.add_chain(tmp_path, overview)
    messages = [check.message for check in block_checks.findings(overview) if check.level is Level.WARN]
    assert [message[: len(warning)] for message in messages] == [warning] * bool(warning)
    assert not any("city" in message for message in messages)


async def test_doctor_of_a_node_that_does_not_answer_still_looks_at_its_directory(
    veil: Veil, served: FakeNode, directory: Path
) -> None:
    await served.server.close()
    code, out, _ = await veil("doctor")
    assert (code, "does not answer" in out) == (2, True)
    code, out, _ = await veil("doctor", "--dir", str(directory), "-o", "json")
    states = {check["check"]: check["state"] for check in json.loads(out)["checks"]}
    assert code == 2
    assert states.pop("guests' view") in ("ok", "warn"), "by the machine's kernel and runc"
    assert states.pop("disk") in ("ok", "warn"), "by the machine's disk"
    assert states == {
        "settings": "ok",
        "keys": "ok",
        "journal": "ok",
        "contents": "ok",
        "chain": "fail",
        "runtime": "fail",
        "routes": "ok",
        "evaluator": "ok",
        "gitops": "ok",
        "api": "fail",
    }


async def test_a_node_of_the_first_release_is_looked_at(veil: Veil, served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """It has no KeyEpochs."""
    monkeypatch.setattr(kinds, "KEYEPOCHS", replace(kinds.KEYEPOCHS, plural="unheards"))
    served.store.put(a_node("n1", HERE, condition("Registered"), keyEpoch=EPOCH))
    code, out, _ = await veil("doctor")
    assert (code, "0 failed" in out) == (0, True), out
