"""A new node gets a share, and an existing one keeps its terms."""

import io
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from veil.cli.main import run
from veil.errors import Refused
from veil.host.lending.shares import share_text
from veil.host.lending.stored import FILE, read_terms

HALF = "cpu=500m,memory=1Gi,disk=1Gi,gpus=0"
COMMANDS = ["node init", "found research --organisation a --address 192.0.2.1 --founders 3 --plan small --share 100 --no-systemd"]


@pytest.fixture(autouse=True)
def _small_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    """`veil found` stops once it has stored its answers."""
    for name, value in {"CPUS": "1", "MEMORY_GIB": "2", "DISK_GIB": "2"}.items():
        monkeypatch.setenv(f"VEIL_CAPACITY_{name}", value)
    monkeypatch.setattr("veil.node.lending.machine.find_gpus", lambda folders: Mock(gpus=()))
    monkeypatch.setattr("veil.cli.founding.machine.NewMachine._lacks", lambda self: ())
    monkeypatch.setattr("veil.cli.founding.machine.missing_programs", list)
    monkeypatch.setattr("veil.cli.founding.machine.install_evaluator", list)
    monkeypatch.setattr("veil.cli.founding.found._deploy", AsyncMock(side_effect=Refused("interrupted")))


def lent_after(line: str, directory: Path) -> str:
    run([*line.split(), "--dir", str(directory)])
    return share_text(read_terms(directory).share)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_script_gets_half_once(tmp_path: Path, capsys: pytest.CaptureFixture[str], command: str) -> None:
    assert lent_after(command, tmp_path) == HALF
    assert f"lends {HALF}" in capsys.readouterr().err
    assert lent_after(f"{command} --lend nothing", tmp_path) == HALF
    assert "only for a new node" in capsys.readouterr().err
    (tmp_path / FILE).unlink()  # as on a node of 0.8.0
    assert lent_after(command, tmp_path) == "whatever-is-free"


@pytest.mark.parametrize("command", COMMANDS)
def test_a_person_is_asked_until_the_share_fits(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO("much\ncpu=2\ncpu=25%\n"))
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    assert lent_after(command, tmp_path) == HALF.replace("500m", "250m")
    assert "".join(capsys.readouterr()).count(f"[{HALF}]") == 3


@pytest.mark.parametrize("command", COMMANDS)
def test_a_refused_share_leaves_nothing_behind(tmp_path: Path, command: str) -> None:
    assert run([*command.split(), "--lend", "memory=3Gi", "--dir", str(tmp_path)]) == 1
    assert not any(tmp_path.iterdir())


def test_a_kubernetes_cluster_chooses_its_share_once_it_runs(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("VEIL_RUNTIME", "kubernetes")
    assert run(["node", "init", "--lend", "50%", "--dir", str(tmp_path)]) == 1
    assert "run `veil lend` once the node runs" in capsys.readouterr().err
    assert lent_after("node init", tmp_path) == "whatever-is-free"
