from pathlib import Path

import pytest

from veil.features.gitops.fetch.scratch import PREFIX, scratch


def test_a_folder_goes_whatever_happens(tmp_path: Path) -> None:
    def breaks() -> None:
        with scratch(tmp_path / "new") as folder:
            (folder / "pack").write_bytes(b"half")
            raise RuntimeError

    with pytest.raises(RuntimeError):
        breaks()
    assert list((tmp_path / "new").iterdir()) == []


def test_what_a_killed_process_left_goes_and_what_is_in_use_stays(tmp_path: Path) -> None:
    left, strange = tmp_path / f"{PREFIX}left", tmp_path / "journal"
    for folder in (left, strange):
        folder.mkdir()
        (folder / "file").touch()
    with scratch(tmp_path) as first, scratch(tmp_path) as second:
        assert sorted(tmp_path.iterdir()) == sorted([first, second, strange])
    assert list(tmp_path.iterdir()) == [strange]
