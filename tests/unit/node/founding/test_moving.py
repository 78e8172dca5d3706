"""A machine's address is in `node.env` alone, whatever the files of its founding say."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.durable import replace_file
from veil.base.settings.loading import write_settings
from veil.cli.main import run
from veil.cluster.members_chain.files import ChainAddress, ChainFiles
from veil.node.founding.answers import OperatorAnswers, members_answers, write_answers
from veil.node.founding.invitation import keep_line, kept_lines


@pytest.mark.parametrize(
    ("announced", "host"),
    [
        ("/ip4/192.0.2.2/tcp/4001", "192.0.2.2"),
        ("/dns/lab.example/tcp/4001, /ip6/2001:db8::1/tcp/4001", "lab.example"),
        ("/ip4/10.0.0.1/tcp/4001,/ip4/192.0.2.1/tcp/4001", "192.0.2.1"),
        ("mistyped", "192.0.2.1"),
    ],
)
def test_invitations_and_the_chain_follow_the_settings(tmp_path: Path, announced: str, host: str) -> None:
    write_answers(tmp_path, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "http://old.example", organisation="lab"))
    keep_line(tmp_path, replace(LINE, host="192.0.2.1"))
    replace_file(ChainFiles(tmp_path).address, b'{"host": "192.0.2.1", "port": 5003}')
    write_settings(tmp_path, {"VEIL_LIBP2P_ANNOUNCE": announced, "VEIL_CHAIN_RPC": "http://new.example"})
    assert (members_answers(tmp_path).address, members_answers(tmp_path).rpc) == (host, "http://new.example")
    assert list(kept_lines(tmp_path, 0)) == [replace(LINE, host=host)]
    assert ChainFiles(tmp_path).read_address() == ChainAddress(host, 5003)


def test_founding_at_another_address_names_the_setting(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_answers(tmp_path, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", organisation="lab"))
    write_settings(tmp_path, {})
    assert run(["found", "--address=192.0.2.2", f"--dir={tmp_path}"]) == 1
    assert "change VEIL_LIBP2P_ANNOUNCE" in capsys.readouterr().err


def test_a_joiner_accepts_its_line_with_the_inviters_new_address(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_answers(tmp_path, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", LINE))
    assert run(["join", replace(LINE, host="127.0.0.2").text, f"--dir={tmp_path}"]) == 1
    assert "give --yes" in capsys.readouterr().err
