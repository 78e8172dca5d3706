"""The founding commands refuse what is wrong before they store or start anything."""

import io
import textwrap
from ipaddress import ip_address
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.cli.main import run
from veil.node.founding.answers import OperatorAnswers, write_answers

FOUND = "found research --no-systemd --organisation clinic"


@pytest.fixture(autouse=True)
def _open_ways(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.cli.founding.machine.try_ways", AsyncMock(return_value=[]))


@pytest.mark.parametrize(
    ("line", "said"),
    [
        (FOUND, "--address is missing"),
        (f"{FOUND} --address host:4001", "one of the node's own"),
        (f"{FOUND} --address host:65536", "neither an IP address nor a host name"),
        (f"{FOUND} --address=", "has to be reachable"),
        (f"{FOUND} --address 192.0.2.1", "none.sock"),
        (f"{FOUND} --address 127.0.0.1", "no other machine reaches"),
        (f"{FOUND} --address {'x' * 64}.example", "does not resolve"),
        ("found Research", "cannot be a cluster's name"),
        ("found research --organisation St.Mary", "cannot be the name of an organisation"),
        ("join {line} --address 192.0.2.1", "give --yes"),
        ("join {line} --rpc http://127.0.0.1:0", "run their own chain"),
        ("join {expired}", "expired at 1970"),
        ("invite lab", "was not made by"),
        ("invite lab --node --witness", "at most one"),
        ("status", "there is no node"),
    ],
)
def test_nothing_is_left(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, line: str, said: str
) -> None:
    monkeypatch.setenv("VEIL_CONTAINERD_SOCKET", str(tmp_path / "none.sock"))
    words = line.format(line=LINE.text, expired=replace(LINE, expiry_s=1).text).split()
    assert run([*words, "--dir", str(tmp_path / "node")]) == 1
    assert said in capsys.readouterr().err
    assert not any(tmp_path.iterdir())


def test_a_line_is_pasted_in_pieces_and_a_processor_without_avx2_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(textwrap.fill(replace(LINE, processor=b"ours").text) + "\n"))
    monkeypatch.setattr("veil.cli.founding.questions.is_attended", lambda: True)
    monkeypatch.setattr("veil.cli.founding.machine.NewMachine._lacks", lambda self: ())
    monkeypatch.setattr("veil.secrecy.fhe.kernel.instruction_sets.of_processor", list)
    assert run(["join", "--yes", "--no-systemd", "--share=50", "--address=192.0.2.1", f"--dir={tmp_path}"]) == 2
    assert "lacks AVX2" in capsys.readouterr().err
    assert not any(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("address", "is_warned_of"), [("192.0.2.1", False), ("192.0.2.2", True), ("127.86.0.1", False), ("lab.example", False)]
)
def test_an_address_that_the_machine_does_not_have_is_warned_of(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, address: str, is_warned_of: bool
) -> None:
    monkeypatch.setattr("veil.cli.founding.machine.NewMachine._lacks", lambda self: ())
    monkeypatch.setattr("veil.cli.founding.machine.machine_addresses", lambda: [ip_address("192.0.2.1")])
    monkeypatch.setattr("veil.secrecy.fhe.kernel.instruction_sets.of_processor", list)  # ends the command after the checks
    line = replace(LINE, processor=b"ours").text
    assert run(["join", line, "--yes", "--no-systemd", f"--address={address}", f"--dir={tmp_path}"]) == 2
    assert (f"no interface of this machine has {address}" in capsys.readouterr().err) == is_warned_of


def test_a_begun_machine_keeps_its_invitation_and_its_answers(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_answers(tmp_path, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", LINE))
    for line, said in {
        f"join {replace(LINE, chain_id=1).text}": "another INVITATION",
        "join --share 50": "another --share",
        "found": "has joined research",
        "approve city": "no member yet",
    }.items():
        assert run([*line.split(), "--dir", str(tmp_path)]) == 1
        assert said in capsys.readouterr().err


def test_a_repeated_command_refuses_a_limit_that_the_node_would_not_get(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    write_answers(tmp_path, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", LINE, organisation="lab"))
    (tmp_path / "node.env").write_text("VEIL_NODE_NAME=lab\n")
    monkeypatch.setenv("VEIL_NODE_NAME", "lab")
    monkeypatch.setenv("VEIL_ALLOWED_OWNERS", LINE.registry)
    assert run(["join", "--no-systemd", "--dir", str(tmp_path)]) == 1
    refusal = capsys.readouterr().err
    assert "VEIL_ALLOWED_OWNERS differs" in refusal
    assert "VEIL_NODE_NAME" not in refusal
