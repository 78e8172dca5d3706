"""After a ceremony of one dealer, `veil key ceremony` says what that means, and whose shares have no one-time key."""

import json
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest
from msgspec.structs import replace

from tests.unit.node.epochs.published import others, published
from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cli.main import run
from veil.model.wire.codec import digest
from veil.secrecy.ceremony.dealing import Dealt

COMMITTEE = others()
EPOCH, _ = published(*COMMITTEE, number=4)


def held(directory: Path, without_key: tuple[PeerId, ...], output: str, *, spare: tuple[bytes, ...] = (bytes(32),)) -> None:
    epoch = replace(EPOCH, committee=(*COMMITTEE, *spare))
    result = (Dealt(epoch, digest(epoch), (), 1, without_key), directory)
    with patch("veil.cli.registry.ceremony._ceremony", AsyncMock(return_value=result)):
        assert run(["key", "ceremony", "--threshold", "2", "--committee", "file", "-o", output, "--dir", str(directory)]) == 0


@pytest.mark.parametrize("output", ["table", "json"])
def test_members_without_a_one_time_key_are_named(tmp_path: Path, capsys: pytest.CaptureFixture[str], output: str) -> None:
    held(tmp_path, COMMITTEE[1:], output)
    out, err = capsys.readouterr()
    assert [peer_id_text(peer) in err for peer in COMMITTEE] == [False, True]
    assert "veil key classes --epoch 4" in err
    assert "one machine had the whole secret key" in out


def test_a_committee_with_all_its_keys_gets_no_warning(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    held(tmp_path, (), "json")
    out, err = capsys.readouterr()
    assert (json.loads(out)["withoutOneTimeKey"], err) == ([], "")


def test_two_of_two_is_warned_of(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    held(tmp_path, (), "json", spare=())
    assert "no decryption is checked" in capsys.readouterr().err
