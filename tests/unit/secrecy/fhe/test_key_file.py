"""An expanded key is the same words in a file and in memory, and stays in memory where the disk has no room for it."""

from pathlib import Path

import numpy as np
import pytest

from veil.secrecy.fhe.evaluation import key_file
from veil.secrecy.fhe.evaluation.key_file import ExpandedKey, key_files

ROWS = np.arange(1 << 16, dtype=np.uint64).reshape(64, -1)


def test_a_key_in_a_file_is_no_part_of_what_it_was_made_from(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_file, "DISK_LEFT_BYTES", 0)
    key = ExpandedKey(ROWS, *key_files(tmp_path, 1))
    key.rest()
    assert not np.shares_memory(key.words, ROWS)
    assert np.array_equal(key.words, ROWS.reshape(-1))
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("folder", "left_bytes"), [(".", 1 << 70), ("missing", 0)], ids=["nearly full", "not there"])
def test_a_key_stays_in_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: str, left_bytes: int) -> None:
    monkeypatch.setattr(key_file, "DISK_LEFT_BYTES", left_bytes)
    key = ExpandedKey(ROWS, next(iter(key_files(tmp_path / folder, 1)), None))
    key.rest()
    key.wake()
    assert np.shares_memory(key.words, ROWS)
    assert np.array_equal(key.words, np.arange(1 << 16))
