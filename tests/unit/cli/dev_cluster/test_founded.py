"""The verbs of `veil dev` on a founded cluster, as far as they need no node. tests/e2e/founded has the rest."""

import asyncio
import json
from pathlib import Path

import pytest

from veil.cli.dev_cluster import needed
from veil.cli.dev_cluster.layout import ORGANISATIONS, ClusterRecord, Layout, NodeRecord, ProcessRecord
from veil.cli.dev_cluster.processes import is_alive, record_of
from veil.cli.dev_cluster.settings import address_of
from veil.cli.founding.machine import _address_faults
from veil.cli.main import run
from veil.cli.nodes.init import first_settings
from veil.cluster.members_chain.files import ChainAddress
from veil.host.runtime.machine.detached import spawn

Output = pytest.CaptureFixture[str]


@pytest.fixture
def layout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, started: list[ProcessRecord]) -> Layout:
    """Its services are only in their own records, as when `veil dev up` was killed."""
    monkeypatch.setenv("HOME", str(tmp_path))
    layout, log = Layout(tmp_path / "c"), tmp_path / "log"
    for name in ORGANISATIONS:
        (layout.node(name) / "chain").mkdir(parents=True)
        (layout.node(name) / "founding").touch()
        for service in ("chain", "node"):
            record, variables = layout.node(name) / f"{service}.process", {"PATH": "/usr/bin:/bin"}
            process = asyncio.run(spawn(["sleep", "600"], record=record, env=variables, cwd=tmp_path, stdout=log, stderr=log))
            started.append(record_of(f"{name}/{service}", process.pid))
    nodes = [NodeRecord(name=name, peer_id="", operator="", directory=str(layout.node(name))) for name in ORGANISATIONS]
    layout.save(ClusterRecord(runtime="process", nodes=nodes))
    layout.kubeconfig.touch()
    return layout


def test_one_machine_stops_with_its_validator(layout: Layout, started: list[ProcessRecord], capsys: Output) -> None:
    assert run(["dev", "stop", "lab", "--dir", str(layout.root)]) == 0
    assert [process.role for process in started if not is_alive(process)] == ["lab/chain", "lab/node"]
    assert run(["dev", "status", "--dir", str(layout.root), "-o", "json"]) == 0
    status = json.loads(capsys.readouterr().out)
    assert [sorted(node["pids"]) for node in status["nodes"]] == [["chain", "node"], [], ["chain", "node"]]
    assert status["organisations"][1]["kubeconfig"] == str(layout.node("lab") / "kubeconfig")
    assert status["chain"]["kind"] == "members"


@pytest.mark.parametrize("verb", ["stop", "down"])
def test_all_services_end(layout: Layout, started: list[ProcessRecord], verb: str) -> None:
    assert run(["dev", verb, "--dir", str(layout.root)]) == 0
    assert not any(map(is_alive, started))


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--chain members", "needs --founded"),
        ("--founded --nodes 4", "leave out --nodes"),
        ("--founded --parameters plain", "leave out --parameters"),
        ("--founded", "give --chain anvil"),
    ],
)
def test_a_refusal_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Output, options: str, advice: str
) -> None:
    monkeypatch.setattr(needed, "missing_programs", lambda: ["geth"])
    monkeypatch.setattr(Layout, "check", lambda *_: None)
    monkeypatch.setenv("PATH", "")
    assert run(["dev", "up", "--runtime", "process", *options.split(), "--dir", str(tmp_path / "c")]) != 0
    assert advice in capsys.readouterr().err
    assert not (tmp_path / "c").exists()


def test_only_a_development_machine_listens_at_its_address_alone(tmp_path: Path) -> None:
    own = address_of(Layout(tmp_path), 1)
    for address, host, rpc_host in ((own, own, own), ("203.0.113.7", "0.0.0.0", "127.0.0.1")):
        settings = first_settings(address)
        assert (settings["VEIL_LIBP2P_LISTEN"], settings["VEIL_SERVICES_LISTEN"]) == (f"/ip4/{host}/tcp/4001", f"{host}:4002")
        assert ChainAddress(address).rpc_url == f"http://{rpc_host}:4005"
    assert [len(list(_address_faults(address))) for address in (own, "127.0.0.2")] == [0, 1]
