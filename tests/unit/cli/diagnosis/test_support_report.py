"""`veil doctor --report` has what a supporter needs, and nothing that was planted in the node."""

import json
import platform
import re
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.diagnosis.patients import EPOCH, HERE, ROOT, a_node, condition
from tests.unit.cli.invocation import Veil
from veil import __version__
from veil.cli.diagnosis.cluster_facts import ClusterFacts
from veil.cli.diagnosis.support_report import WITHHELD, support_report
from veil.client.command_line.check_results import CheckResult, Level
from veil.node.founding.report import empty_report

PLANTED = "planted"


async def plant(served: FakeNode, directory: Path) -> None:
    """Puts the word into every text that the doctor reads, and into the files beside them."""
    failing = condition("FheReady", "False", "EvaluatorMissing", "planted-token") | {"errorClass": "HeadMismatch"}
    odd = condition("plantedType", "False", "plantedReason", "planted/planted-workload") | {"errorClass": "plantedError"}
    served.store.put(a_node("planted-node", HERE, condition("Registered"), failing, odd, keyEpoch=EPOCH, version="0.10.0"))
    served.store.put(a_node("planted-partner", phase="plantedPhase", version="0.9.0+planted", operator="0xplanted"))
    metadata = {"name": "planted-secret", "namespace": "default"}
    served.store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Secret", "metadata": metadata, "stringData": {"a": PLANTED}})
    overview = empty_report("planted-cluster", 3) | {"next": [PLANTED]}
    overview["organisations"] = [{"name": "planted-clinic", "nodes": ["planted-node"]}]
    overview["keys"] = {"epoch": 1, "threshold": 2, "members": PLANTED, "parameters": PLANTED}
    validators = [{"name": "planted-clinic", "signs": True}, {"name": "planted-lab", "signs": False}]
    warnings = [{"message": PLANTED, "hint": PLANTED}]
    overview["chain"] = {"block": 7, "stopped": False, "validators": validators, "warnings": warnings}
    served.give(overview=Mock(report=AsyncMock(return_value=overview)))
    await served.server.listen_unix(directory / "api.sock")
    with (directory / "node.env").open("a") as file:
        file.write("VEIL_NODE_LABELS=site=planted\nVEIL_RUNTIMES=runc,planted=/planted\nVEIL_PRESET=wan\nVEIL_NODE_COST=987\n")
    (directory / "node.log").write_text(PLANTED)


async def test_nothing_that_was_planted_is_in_the_report(
    veil: Veil, served: FakeNode, directory: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await plant(served, directory)
    monkeypatch.setenv("VEIL_CHAIN_RPC", "http://127.0.0.1:1/planted-api-key")
    monkeypatch.setattr(platform, "release", lambda: "6.12.3-planted")
    ran = await veil("doctor", "--dir", str(directory), "--report", str(tmp_path / "report"), "-o", "json")
    assert ran.code == json.loads(ran.out)["exitCode"] == 3
    assert all(f"planted-{name}" in ran.out for name in ("token", "workload", "lab")), "the doctor has read them"
    text = (tmp_path / "report").read_text()
    keys = [(directory / name).read_text().strip() for name in ("peer.key", "operator.key")]
    assert [word for word in (PLANTED, *keys, str(tmp_path), "12D3", "0x", "127.0.0.1", "987") if word in text] == []

    report = json.loads(text)
    assert (report["veil"], report["kernel"]) == (__version__, "6.12.3")
    failed = {"check": "FheReady", "state": "fail", "untrusted": True, "reason": "EvaluatorMissing", "errorClass": "HeadMismatch"}
    assert failed in report["checks"]
    assert [check["check"] for check in report["checks"]].count(WITHHELD) == 1
    assert (report["settings"]["VEIL_PRESET"], report["settings"]["VEIL_NODE_COST"]) == ("wan", WITHHELD)
    assert report["cluster"]["chain"] == {"block": 7, "stopped": False, "validators": 2, "signing": 1}
    assert {"phase": WITHHELD, "version": "0.9.0"} in report["cluster"]["nodes"]


async def test_a_node_with_wrong_settings_gets_a_report_too(veil: Veil, tmp_path: Path) -> None:
    (tmp_path / "broken").mkdir()
    (tmp_path / "broken" / "node.env").write_text("VEIL_RUNTIME=planted\nVEIL_PLANTED=1\nplanted line\n")
    assert (await veil("doctor", "--dir", str(tmp_path / "broken"), "--report", str(tmp_path / "report"))).code == 2
    text = (tmp_path / "report").read_text()
    assert PLANTED not in text.lower()
    assert json.loads(text)["checks"][0] == {"check": "settings", "state": "fail", "untrusted": False}


async def test_a_file_that_cannot_be_written_is_named(veil: Veil, tmp_path: Path) -> None:
    ran = await veil("doctor", "--report", str(tmp_path / "missing" / "report"))
    assert (ran.code, "missing/report: No such file" in ran.err) == (2, True)


def test_the_report_knows_every_check_by_name() -> None:
    sources = "".join(path.read_text() for path in (ROOT / "veil").rglob("*checks.py"))
    results = [CheckResult(name, Level.OK, "") for name in re.findall(r'CheckResult\(\s*"([^"]+)"', sources)]
    assert len(results) > 50
    reported = support_report(results, ClusterFacts(), None)["checks"]
    assert {result.check for result, check in zip(results, reported, strict=True) if check["check"] == WITHHELD} == set()
