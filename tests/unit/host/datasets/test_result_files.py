"""A program's folder of results leads nowhere else, and is read within the limits."""

import os
from pathlib import Path

import pytest

from veil.host.datasets.result_files import ENTRIES_MAX, NAME_MAX_CHARS, RESULT_MAX_BYTES, ResultFolder


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "results" / "tables").mkdir(parents=True)
    (tmp_path / "results" / "tables" / "age.csv").write_bytes(b"60")
    return tmp_path / "results"


def read(folder: Path) -> tuple[dict[str, bytes], list[str]]:
    reader = ResultFolder()
    return dict(reader.files(folder)), reader.left_out


def test_links_special_files_and_odd_names_are_left_out(folder: Path, tmp_path: Path) -> None:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "key").write_text("secret")
    (folder / "file").symlink_to(tmp_path / "outside" / "key")
    (folder / "tables" / "up").symlink_to("../../outside")
    os.mkfifo(folder / "pipe")
    odd = [b"a\nb", b"\x1b[2J", b"\xff", b"--release", b".hidden", b"a b", "\u202etxt".encode(), b"x" * NAME_MAX_CHARS]
    for name in odd:
        (folder / os.fsdecode(name)).write_text("x")
    files, left_out = read(folder)
    assert files == {"results/tables/age.csv": b"60"}
    assert len(left_out) == 3 + len(odd)
    assert all(words.isascii() and words.isprintable() for words in left_out)


def test_holes_and_hard_links_count_at_their_length(folder: Path) -> None:
    with (folder / "a").open("wb") as file:
        file.truncate(RESULT_MAX_BYTES // 2 + 1)
    (folder / "b").hardlink_to(folder / "a")
    files, left_out = read(folder)
    assert list(files) == ["results/a", "results/tables/age.csv"]
    assert left_out == [f"results/b: beyond RESULT_MAX_BYTES={RESULT_MAX_BYTES}"]


def test_many_files_end_at_the_limit(folder: Path) -> None:
    for number in range(2 * ENTRIES_MAX):
        (folder / "tables" / str(number)).touch()
    files, (words,) = read(folder)
    assert (len(files), "ENTRIES_MAX" in words) == (ENTRIES_MAX - 1, True)


def test_a_deep_tree_ends_at_the_length_of_a_name(folder: Path) -> None:
    (deep := folder.joinpath(*"d" * NAME_MAX_CHARS)).mkdir(parents=True)
    (deep / "file").touch()
    files, (words,) = read(folder)
    assert (list(files), "too long" in words) == (["results/tables/age.csv"], True)
