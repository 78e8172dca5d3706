"""A post is for its readers alone, is whole or absent, and goes away with its ceremony."""

import os
from pathlib import Path

import pytest

from veil.base.types import PeerId
from veil.errors import InvalidInput, StorageUnavailable
from veil.model.wire.peers.posts import PostQuestion
from veil.secrecy.ceremony.post.shelf import KEPT_S, PostShelf

ANNA, BERT, CARL = (PeerId(bytes([number]) * 32) for number in (1, 2, 3))


def read(shelf: PostShelf, name: str, reader: PeerId, offset: int = 0, size_bytes: int = 100) -> bytes | None:
    piece = shelf.piece(PostQuestion(name=name, offset=offset, size_bytes=size_bytes), reader)
    return None if piece is None else piece.data


def test_a_post_is_for_its_readers(tmp_path: Path) -> None:
    shelf = PostShelf(tmp_path)
    for name, readers in (("two", [BERT, ANNA]), ("all", None), ("none", [])):
        shelf.put(name, b"text", readers)
    assert [read(shelf, "two", peer) for peer in (ANNA, BERT, CARL)] == [b"text", b"text", None]
    assert (read(shelf, "all", CARL), read(shelf, "none", ANNA)) == (b"text", None)
    assert all(path.stat().st_mode & 0o077 == 0 for path in (shelf.directory, *shelf.directory.iterdir()))
    shelf.drop("two")
    shelf.drop("two")
    assert (shelf.names(), read(shelf, "two", ANNA)) == (["all", "none"], None)


@pytest.mark.parametrize(("offset", "size_bytes", "data"), [(0, 2, b"te"), (3, 9, b"t"), (4, 9, b""), (2**63 - 1, 9, b"")])
def test_a_piece_ends_with_the_post(tmp_path: Path, offset: int, size_bytes: int, data: bytes) -> None:
    PostShelf(tmp_path).put("one", b"text", [ANNA])
    assert read(PostShelf(tmp_path), "one", ANNA, offset, size_bytes) == data


def test_no_name_leads_out_of_the_folder(tmp_path: Path) -> None:
    shelf = PostShelf(tmp_path)
    shelf.put("one", b"text", None)
    (shelf.directory / "one").rename(tmp_path / "outside")
    for name in ("../outside", str(tmp_path / "outside"), "..", "", "one\n"):
        assert read(shelf, name, ANNA) is None
        with pytest.raises(InvalidInput):
            shelf.drop(name)


@pytest.mark.parametrize("left_bytes", [0, 10, 65])
def test_a_post_that_was_cut_off_is_absent(tmp_path: Path, left_bytes: int) -> None:
    shelf = PostShelf(tmp_path)
    shelf.put("one", b"text", [ANNA])
    os.truncate(shelf.directory / "one", left_bytes)
    assert read(shelf, "one", ANNA) is None


def test_a_disk_that_takes_no_post_is_named(tmp_path: Path) -> None:
    with pytest.raises(StorageUnavailable, match="cannot be written"):
        PostShelf(tmp_path / "gone").put("one", b"text", None)


def test_posts_go_away_together_when_the_newest_is_old(tmp_path: Path) -> None:
    shelf = PostShelf(tmp_path)
    assert (shelf.clear_if_abandoned(KEPT_S), shelf.names(), list(tmp_path.iterdir())) == (0, [], [])
    shelf.put("hello", b"", None)
    shelf.put("later", b"", None)
    (shelf.directory / ".draft-of-a-killed-command").touch()
    for path in shelf.directory.iterdir():
        os.utime(path, (0, 1000 if path.name == "later" else 0))
    assert (shelf.clear_if_abandoned(KEPT_S + 999), shelf.names()) == (0, ["hello", "later"])
    assert (shelf.clear_if_abandoned(KEPT_S + 1000), list(tmp_path.iterdir())) == (3, [])
