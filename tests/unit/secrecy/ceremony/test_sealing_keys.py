"""A member has one key for each epoch's number, which only its node reads, until it is forgotten."""

import os
import stat
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from nacl.public import PublicKey, SealedBox

from veil.base.types import Epoch, Secret
from veil.errors import StorageUnavailable
from veil.secrecy.ceremony.sealing_keys import FOLDER, SealingKeys

ONE, TWO = Epoch(1), Epoch(2)


def test_a_number_keeps_its_key_and_another_number_gets_another(tmp_path: Path) -> None:
    first, second = SealingKeys(tmp_path).make(ONE), SealingKeys(tmp_path).make(TWO)
    keys, box = SealingKeys(tmp_path), SealedBox(PublicKey(first)).encrypt(b"share")
    assert keys.make(ONE) == first != second
    assert [keys.open(Epoch(number), box) for number in (1, 2, 3)] == [Secret(b"share"), None, None]
    assert keys.open(ONE, b"") is None
    assert [stat.S_IMODE(path.stat().st_mode) for path in (tmp_path / FOLDER, keys.path(ONE))] == [0o700, 0o600]


def test_commands_at_once_report_one_key(tmp_path: Path) -> None:
    with ThreadPoolExecutor(8) as threads:
        assert len(set(threads.map(lambda _: SealingKeys(tmp_path).make(ONE), range(8)))) == 1


def test_a_forgotten_key_is_overwritten_and_gone(tmp_path: Path) -> None:
    keys = SealingKeys(tmp_path)
    keys.forget(ONE)
    box = SealedBox(PublicKey(keys.make(ONE))).encrypt(b"share")
    keys.make(TWO)
    with keys.path(ONE).open("rb") as file:
        keys.forget(ONE)
        assert set(file.read()) == {0}
    assert (keys.open(ONE, box), keys.epochs(), os.listdir(tmp_path / FOLDER)) == (None, [2], ["2.key"])


def test_a_crash_while_a_key_is_written_leaves_no_half_key(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(handle: int) -> None:
        raise OSError(28, "No space left on device")

    keys = SealingKeys(tmp_path)
    with monkeypatch.context() as patched:
        patched.setattr(os, "fsync", full)
        with pytest.raises(StorageUnavailable, match="No space"):
            keys.make(ONE)
    assert keys.epochs() == []
    keys.make(ONE)
    assert os.listdir(tmp_path / FOLDER) == ["1.key"]


def test_a_damaged_key_is_not_replaced_in_silence(tmp_path: Path) -> None:
    keys = SealingKeys(tmp_path)
    keys.make(ONE)
    keys.path(ONE).write_text("0123")
    with pytest.raises(StorageUnavailable, match="not a sealing key"):
        keys.make(ONE)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
def test_a_key_that_root_makes_belongs_to_the_nodes_user(tmp_path: Path) -> None:
    os.chown(tmp_path, 1234, 1234)
    SealingKeys(tmp_path).make(ONE)
    assert {path.stat().st_uid for path in tmp_path.rglob("*")} == {1234}
