"""A backup has the services' proxy, a restore uses it, and a restore that reaches no member says what to do."""

import os
from contextlib import suppress
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.durable import replace_file
from veil.base.processes.child import PROXY
from veil.cli.founding import machine, restored_machine
from veil.cli.node_backup.archive import NodeBackup
from veil.cli.node_backup.saving import make_backup
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.status import ChainStatus
from veil.errors import Conflict, DeadlineExceeded
from veil.node.founding import services, stored_proxy, units
from veil.node.founding.answers import OperatorAnswers, key_file, write_answers

pytestmark = pytest.mark.looptime

OLD = {"HTTPS_PROXY": "http://lab:secret@old.example:3128", "NO_PROXY": ".lab.example"}
NEW = {"HTTPS_PROXY": "http://new.example:3128"}


@pytest.fixture(autouse=True)
def old(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Returns the directory of a witness. Services start nothing, and the restored chain stays at block 0."""
    monkeypatch.setattr(os, "environ", {name: value for name, value in os.environ.items() if name not in PROXY})
    monkeypatch.setattr(stored_proxy, "FILE", tmp_path / "veil-node")
    monkeypatch.setattr(units, "unit_directory", lambda unit: tmp_path / "old")
    monkeypatch.setattr(restored_machine, "still_runs", AsyncMock(return_value=False))
    for kind in (services.SystemdServices, services.DetachedServices):
        monkeypatch.setattr(kind, "check", Mock())
        monkeypatch.setattr(kind, "start", AsyncMock())
    for check in ("_lacks_for", "_taken_ports"):
        monkeypatch.setattr(machine.NewMachine, check, lambda *_: [])
    monkeypatch.setattr(machine.NewMachine, "_has_invited_block", AsyncMock(return_value=True))
    monkeypatch.setattr(machine, "has_systemd", lambda: True)
    monkeypatch.setattr(machine, "missing_programs", list)
    monkeypatch.setattr(machine, "chain_status", AsyncMock(return_value=ChainStatus(0, 0, True, 0, ())))
    monkeypatch.setattr(machine, "NOTE_S", float("inf"))
    monkeypatch.setattr(machine, "PATIENCE_S", -1.0)
    key_file(old := tmp_path / "old", "peer.key")
    write_answers(old, OperatorAnswers(CHARTER, "lab", "", 100, "", replace(LINE, kind=JoinKind.WITNESS), (), "lab"))
    replace_file(ChainFiles(old).genesis, b"genesis")
    replace_file(ChainFiles(old).address, b'{"host": ""}')
    ChainFiles(old).write_peers({"a" * 40: "city.example:4003/443"})
    return old


def store(proxy: dict[str, str]) -> None:
    stored_proxy.FILE.write_text("".join(f"{name}={value}\n" for name, value in proxy.items()))


def backup_of(old: Path, proxy: dict[str, str]) -> NodeBackup:
    store(proxy)
    backup, _ = make_backup(old, 0)
    stored_proxy.FILE.unlink()
    return NodeBackup.from_bytes(backup.to_bytes())


async def restore(old: Path, backup: NodeBackup, *, no_systemd: bool = False) -> None:
    await restored_machine.RestoredMachine(old.with_name("new"), backup, None).restore((), no_systemd=no_systemd)


@pytest.mark.parametrize(
    ("in_shell", "on_machine", "expected"), [({}, {}, OLD), (NEW, {}, NEW), ({}, NEW, NEW), ({"HTTPS_PROXY": ""}, {}, {})]
)
async def test_the_backups_proxy_is_used_unless_the_shell_or_the_machine_has_its_own(
    old: Path, capsys: pytest.CaptureFixture[str], in_shell: dict[str, str], on_machine: dict[str, str], expected: dict[str, str]
) -> None:
    backup = backup_of(old, OLD)
    store(on_machine)
    os.environ.update(in_shell)
    with pytest.raises(DeadlineExceeded) as raised:
        await restore(old, backup)
    assert stored_proxy.stored_proxy() == expected
    printed = "".join(capsys.readouterr()) + raised.value.message
    assert ("the backup's proxy" in printed, "secret" in printed) == (expected == OLD, False)


@pytest.mark.parametrize("on_machine", [OLD, NEW])
async def test_a_later_run_can_decline_the_proxy_that_an_earlier_one_stored(
    old: Path, capsys: pytest.CaptureFixture[str], on_machine: dict[str, str]
) -> None:
    backup = backup_of(old, OLD)
    store(on_machine)
    os.environ["HTTPS_PROXY"] = ""
    with suppress(DeadlineExceeded):
        await restore(old, backup)
    assert stored_proxy.stored_proxy() == on_machine | {"HTTPS_PROXY": ""}
    assert not stored_proxy.has_proxy()
    assert "too; `systemctl restart veil-chain` applies it" in capsys.readouterr().err


@pytest.mark.parametrize("case", ["another node's services", "no systemd", "one spelling has a value"])
async def test_an_empty_proxy_leaves_the_stored_one_alone(old: Path, monkeypatch: pytest.MonkeyPatch, case: str) -> None:
    backup = backup_of(old, OLD)
    with suppress(DeadlineExceeded):
        await restore(old, backup)
    os.environ.update({"https_proxy": "", "HTTPS_PROXY": OLD["HTTPS_PROXY"] * (case == "one spelling has a value")})
    monkeypatch.setattr(machine, "has_systemd", lambda: case != "no systemd")
    if case == "another node's services":
        monkeypatch.setattr(services.SystemdServices, "check", Mock(side_effect=Conflict("a machine has one node")))
    with pytest.raises((DeadlineExceeded, Conflict)):
        await restore(old, backup)
    assert stored_proxy.stored_proxy() == OLD


async def test_plain_processes_inherit_the_backups_proxy_and_no_other_variable(old: Path) -> None:
    backup = backup_of(old, OLD)
    head = replace(backup.head, proxy=backup.head.proxy | {"FOREIGN": "1"})
    with suppress(DeadlineExceeded):
        await restore(old, NodeBackup(head, backup.entries), no_systemd=True)
    assert {name: os.environ[name] for name in (*PROXY, "FOREIGN") if name in os.environ} == OLD
    assert not stored_proxy.FILE.exists()


def test_the_proxy_of_another_nodes_services_is_not_saved(old: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(units, "unit_directory", lambda unit: old.with_name("another"))
    assert backup_of(old, OLD).head.proxy == {}


def test_an_unreadable_proxy_is_named_and_the_rest_is_saved(old: Path) -> None:
    stored_proxy.FILE.mkdir()
    _, warnings = make_backup(old, 0)
    assert any("proxy is not in the backup" in warning for warning in warnings)


@pytest.mark.parametrize(
    ("proxy", "peers", "advice"), [({}, 0, "has no proxy"), (OLD, 0, "another proxy"), ({}, 1, "tries the ways to them")]
)
async def test_a_restore_that_reaches_no_member_names_the_next_step(
    old: Path, monkeypatch: pytest.MonkeyPatch, proxy: dict[str, str], peers: int, advice: str
) -> None:
    monkeypatch.setattr(machine, "chain_status", AsyncMock(return_value=ChainStatus(0, 0, True, peers, ())))
    with pytest.raises(DeadlineExceeded, match=advice) as raised:
        await restore(old, backup_of(old, proxy))
    assert all((step in raised.value.message) == (not peers) for step in ("systemctl stop veil-chain", "HTTPS_PROXY"))
