"""`veil doctor` knows a founded cluster and a joining machine, and gives a founder no administrator's step."""

import json
import os
import re
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest
from msgspec.structs import replace

from tests.doubles.api import FakeNode
from tests.unit.cli.diagnosis.patients import HERE, FakeRpc, a_node, chain, condition
from tests.unit.cli.invocation import Veil
from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.durable import replace_file
from veil.base.identity import Identity, peer_id_in, peer_id_text
from veil.base.processes.child import PROXY
from veil.cli.diagnosis.founded.advice import for_founders
from veil.cli.diagnosis.node_checks import findings
from veil.client import kubeconfig
from veil.client.blocking import unix_config
from veil.client.command_line.check_results import CheckResult, Level
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.rules.genesis import ConsensusStart, Genesis
from veil.cluster.members_chain.status import ChainStatus
from veil.cluster.members_chain.watch.verdict import ChainVerdict
from veil.node.founding import report, stored_proxy, units, ways
from veil.node.founding.answers import OperatorAnswers, key_file, write_answers

GENESIS = Genesis("test", 5, 0, "0x" + "11" * 20, (), ConsensusStart((b"a" * 32, b"b" * 32)))

JOINING = OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", LINE)
MEMBER = replace(JOINING, organisation="lab")
NOT_FOR_FOUNDERS = re.compile(r"veil dev|administrator|KEY_ADMIN|proposer|ceremony|rotate the keys|VEIL_CHAIN_RPC")


async def checks(veil: Veil, *options: str) -> dict[str, dict[str, str]]:
    return {check["check"]: check for check in json.loads((await veil("doctor", "-o", "json", *options)).out)["checks"]}


@pytest.fixture(autouse=True)
def dial(monkeypatch: pytest.MonkeyPatch) -> AsyncMock:
    monkeypatch.setattr(ways, "dial", silent := AsyncMock(side_effect=TimeoutError("it is silent")))
    return silent


@pytest.fixture
def usual(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, veil: Veil) -> Path:
    """Returns the usual directory of a machine without a kubeconfig."""
    monkeypatch.delenv("VEIL_KUBECONFIG")
    monkeypatch.delenv("VEIL_DIR", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(units, "DEFAULT_DIRECTORY", tmp_path / "usual")
    return tmp_path / "usual"


async def test_a_joining_machine_is_found_without_options(veil: Veil, usual: Path) -> None:
    assert "--dir DIR" in (await checks(veil))["api"]["todo"]
    write_answers(usual, JOINING)
    code, out, _ = await veil("doctor")
    assert (code, "no member of research yet" in out, NOT_FOR_FOUNDERS.findall(out)) == (2, True, [])
    assert "to the inviter: joining, the chain, the mesh, workloads: it is silent" in out
    assert list(await checks(veil, "--dir", str(usual))) == ["founding", "way"]
    assert "founding" not in (await veil("--kubeconfig", str(usual / "another"), "doctor")).out


@pytest.mark.parametrize(
    ("answers", "in_shell", "tried"), [(JOINING, "", "stored"), (JOINING, "shell", "shell"), (MEMBER, "shell", "stored")]
)
async def test_the_ways_are_tried_with_the_services_proxy_unless_a_joiner_tries_another(
    veil: Veil, usual: Path, dial: AsyncMock, monkeypatch: pytest.MonkeyPatch, answers: OperatorAnswers, in_shell: str, tried: str
) -> None:
    write_answers(usual, answers)
    monkeypatch.setattr(units, "unit_directory", lambda unit: usual)
    monkeypatch.setattr(stored_proxy, "FILE", file := usual.with_name("veil-node"))
    file.write_text("HTTPS_PROXY=stored\n")
    own = {name: value for name, value in os.environ.items() if name not in PROXY}
    monkeypatch.setattr(os, "environ", own | {"HTTPS_PROXY": in_shell})
    proxies = set()

    def note_proxy(*_: object, **__: object) -> None:
        proxies.add(os.environ["HTTPS_PROXY"])
        raise TimeoutError

    dial.side_effect = note_proxy
    await checks(veil, "--dir", str(usual))
    assert proxies == {tried}


async def test_a_member_whose_services_are_down_is_sent_to_them(veil: Veil, directory: Path) -> None:
    write_answers(directory, MEMBER)
    results = await checks(veil, "--dir", str(directory))
    assert ("veil join" in results["founding"]["todo"], results["founding"]["state"]) == (True, "warn")
    assert ("veil-chain" in results["chain"]["todo"], "veil-node" in results["api"]["todo"]) == (True, True)
    assert NOT_FOR_FOUNDERS.findall(json.dumps(results)) == []
    (directory / "kubeconfig").touch()
    assert "founding" not in await checks(veil, "--dir", str(directory))


async def test_a_witness_needs_only_its_chain(veil: Veil, usual: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_answers(usual, replace(MEMBER, line=replace(LINE, kind=JoinKind.WITNESS)))
    assert {name: check["state"] for name, check in (await checks(veil)).items()} == {"chain": "fail", "way": "warn"}
    monkeypatch.setattr(report, "chain_status", AsyncMock(return_value=ChainStatus(7, 5, False, 3, ())))
    assert {name: check["state"] for name, check in (await checks(veil)).items()} == {"blocks": "ok", "way": "warn"}


async def test_each_reachable_member_is_tried_and_a_machine_without_any_way_fails(
    veil: Veil, served: FakeNode, directory: Path, dial: AsyncMock
) -> None:
    write_answers(directory, replace(MEMBER, address=""))
    await served.server.listen_unix(directory / "api.sock")
    served.store.put(a_node("lab", HERE, condition("Registered"), condition("Dialled", "True", "NotPublished")))
    published = {
        "clinic": ("ByPeers", "/dns/clinic.example/tcp/4001", "/dns/clinic.example/tcp/443/https"),
        "behind-nat": ("ByNobody", "/ip4/10.0.0.7/tcp/4001"),
        "liar": ("ByPeers", "/ip4/169.254.169.254/tcp/80"),
    }
    for name, (reason, *addresses) in published.items():
        node = a_node(name, condition("Dialled", "True", reason))
        node["status"] |= {"addresses": addresses, "peerID": peer_id_text(Identity.generate().peer_id)}
        served.store.put(node)
    results = await checks(veil, "--dir", str(directory))
    assert {str(call.args[0]) for call in dial.call_args_list} == {"clinic.example:443"}
    assert (results["way"]["state"], results["Dialled"]["state"]) == ("fail", "ok")


@pytest.mark.parametrize("machine", ["the node's", "another member's", "a laptop"])
async def test_without_options_the_ways_are_tried_or_their_command_is_named(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, machine: str
) -> None:
    monkeypatch.delenv("VEIL_DIR", raising=False)
    monkeypatch.setattr(units, "DEFAULT_DIRECTORY", usual := tmp_path / "usual")
    peer = Identity.generate().peer_id
    if machine != "a laptop":
        own_peer = peer_id_in(key_file(usual, "peer.key"))
        peer = own_peer if machine == "the node's" else peer
        write_answers(usual, MEMBER)
    served.give(overview=Mock(report=AsyncMock(return_value=report.empty_report("research", 3))))
    await served.server.listen_unix(socket := tmp_path / "own.sock")
    Path(os.environ["VEIL_KUBECONFIG"]).write_text(kubeconfig.dump({"research": unix_config(socket)}, "research"))
    served.store.put(a_node("lab", HERE, condition("Registered"), peerID=peer_id_text(peer)))
    other_peer = peer_id_text(Identity.generate().peer_id)
    served.store.put(a_node("clinic", HERE, peerID=other_peer, addresses=["/dns/clinic.example/tcp/4001"]))
    _, out, err = await veil("doctor")
    is_here = machine == "the node's"
    assert ("to clinic: " in out, f"`veil doctor --dir {usual}`" in err) == (is_here, not is_here)


@pytest.mark.parametrize(
    ("founders", "advice"), [(3, "wait for city to join"), (2, "are making the first keys"), (0, "holds a key ceremony")]
)
async def test_missing_keys_are_explained_by_the_kind_of_cluster(
    veil: Veil, served: FakeNode, directory: Path, founders: int, advice: str
) -> None:
    overview = report.empty_report("research", founders) | {"invitedFounders": ["city"]}
    overview["organisations"] = [{"name": "clinic"}, {"name": "lab"}]
    served.give(overview=Mock(report=AsyncMock(return_value=overview)))
    await served.server.listen_unix(directory / "api.sock")
    served.store.put(a_node("n1", HERE, condition("Registered"), condition("KeysReady", "False", "EpochIncomplete")))
    keys = (await checks(veil, "--dir", str(directory)))["KeysReady"]
    assert (keys["state"], advice in keys["todo"]) == ("fail", True)


@pytest.mark.parametrize(
    "entry",
    [
        condition("KeysReady", "False", "EpochNotAccepted"),
        condition("KeyHolders", "False", "HolderLeft"),
        condition("BudgetLeft", "False", "NearlySpent"),
        condition("FheReady", "False", "JournalLost"),
        condition("LimitsKept", "False", "WeakeningAnnounced"),
        condition("LimitsKept", "True", "NoNotice", "an administrator can weaken the policy's limits at once"),
        condition("KeysRenewed", "False", "KeyAdminNeeded", "a holder of KEY_ADMIN runs `veil key activate 2`"),
    ],
    ids=lambda entry: entry["reason"],
)
def test_a_founder_gets_no_administrators_step(entry: dict[str, str]) -> None:
    (result,) = [result for result in findings([a_node("n1", condition("Registered"), entry)]) if result.level is not Level.OK]
    assert NOT_FOR_FOUNDERS.search(result.todo)
    worded = for_founders(result, {})
    assert (worded.level, NOT_FOR_FOUNDERS.findall(worded.message + worded.todo)) == (result.level, [])


def test_a_kubernetes_clusters_administrator_stays_one() -> None:
    result = CheckResult("RightsGiven", Level.FAIL, "", "have an administrator add the right")
    assert for_founders(result, {}) == result


@pytest.mark.parametrize(
    ("age_s", "peer_ahead_s", "warning"), [(1700, 0, ""), (-30, 0, ""), (-31, 0, "31 s ahead"), (1, 298, "298 s ahead")]
)
async def test_the_clock_has_the_chains_tolerance(directory: Path, age_s: int, peer_ahead_s: int, warning: str) -> None:
    files = ChainFiles(directory)
    replace_file(files.genesis, GENESIS.to_bytes())
    replace_file(files.verdict(GENESIS), msgspec.json.encode(ChainVerdict("", peer_ahead_s=peer_ahead_s)))
    clock = (await chain(directory, FakeRpc(age_s)))["clock"]
    assert (clock.level, warning in clock.message) == (Level.WARN if warning else Level.OK, True)
