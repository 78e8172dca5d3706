"""Checked pads on the disk: there after a restart, two batches a node, and never a damaged one."""

import os
from pathlib import Path

import pytest

from veil.base.types import Digest, PeerId
from veil.errors import StorageUnavailable
from veil.model.store.pads import KEPT_PER_NODE, PadFiles

ONE, TWO = PeerId(b"\1" * 32), PeerId(b"\2" * 32)
PADS = [bytes([place]) * 100 for place in range(5)]


def batch(number: int) -> Digest:
    return Digest(bytes([number]) * 32)


def test_pads_are_there_after_a_restart(tmp_path: Path) -> None:
    PadFiles(tmp_path).put(1, ONE, batch(1), PADS)
    files = PadFiles(tmp_path)
    assert [files.get(ONE, batch(1), place) for place in range(6)] == [*PADS, None]
    assert files.has(ONE, batch(1))
    assert not files.has(TWO, batch(1)), "they count for who made them"
    assert files.get(TWO, batch(1), 0) is None


def test_the_last_batches_of_each_node_are_kept(tmp_path: Path) -> None:
    files = PadFiles(tmp_path)
    files.put(1, TWO, batch(9), PADS)
    dropped = [one for number in range(KEPT_PER_NODE + 2) for one in files.put(1, ONE, batch(number), PADS)]
    assert dropped == [batch(0), batch(1)]
    assert files.has(TWO, batch(9))
    assert len(list(tmp_path.iterdir())) == KEPT_PER_NODE + 1


def test_what_is_left_of_epochs_long_over_goes(tmp_path: Path) -> None:
    files = PadFiles(tmp_path)
    files.put(1, TWO, batch(1), PADS)
    assert files.put(2, ONE, batch(2), PADS) == []
    assert files.put(3, ONE, batch(3), PADS) == [batch(1)]


@pytest.mark.parametrize("place", [0, 3])
def test_a_damaged_file_is_none(tmp_path: Path, place: int) -> None:
    """Both changed and cut short, as after a crash."""
    for damage in ("changed", "cut"):
        files = PadFiles(tmp_path / damage)
        files.put(1, ONE, batch(1), PADS)
        (path,) = (tmp_path / damage).iterdir()
        content = bytearray(path.read_bytes())
        content[4 + place * 132 + 40] ^= 1
        path.write_bytes(content if damage == "changed" else content[: 4 + place * 132 + 50])
        assert files.get(ONE, batch(1), place) is None
        assert not files.has(ONE, batch(1))
        assert not path.exists()


def test_a_disk_that_takes_nothing_is_said(tmp_path: Path) -> None:
    files = PadFiles(tmp_path / "pads")
    os.rmdir(tmp_path / "pads")
    with pytest.raises(StorageUnavailable):
        files.put(1, ONE, batch(1), PADS)
    assert not files.has(ONE, batch(1))
