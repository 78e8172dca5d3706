"""Parts of volumes that containers can write. A mount is a link here: what it leads to is what counts."""

import os
from pathlib import Path

import pytest

from veil.errors import Forbidden
from veil.host.agent.volumes.sub_paths import forget_parts, mount_part, parts_of


def link(opened: Path, point: Path) -> None:
    """As bind(2) does: what is open, wherever its name leads by now."""
    point.rmdir() if point.is_dir() else point.unlink()
    point.symlink_to(os.readlink(opened))


def test_a_part_is_made_and_mounted_once(tmp_path: Path) -> None:
    volume, point, mounted = tmp_path / "data", tmp_path / "parts" / "a", list[Path]()
    volume.mkdir()

    def bind(opened: Path, where: Path) -> None:
        mounted.append(where)
        link(opened, where)

    mount_part(volume, "mysql/5", point, bind)
    mount_part(volume, "mysql/5/", point, bind)
    assert (point.resolve(), mounted) == (volume / "mysql" / "5", [point])
    assert (volume / "mysql" / "5").stat().st_mode & 0o777 == 0o777
    (volume / "one.conf").write_text("x")
    mount_part(volume, "one.conf", tmp_path / "parts" / "b", bind)
    assert (tmp_path / "parts" / "b").read_text() == "x"


def test_links_are_not_followed(tmp_path: Path) -> None:
    """A container wrote them, and its next mount would lead to the machine's own files."""
    volume = tmp_path / "data"
    (tmp_path / "secret").mkdir()
    volume.mkdir()
    (volume / "out").symlink_to(tmp_path / "secret")
    (volume / "deep").mkdir()
    (volume / "deep" / "out").symlink_to("/etc")
    for path in ("out", "out/more", "deep/out"):
        with pytest.raises(Forbidden, match="out is a link"):
            mount_part(volume, path, tmp_path / "parts" / "a", link)
    assert list((tmp_path / "secret").iterdir()) == []


@pytest.mark.parametrize("path", ["/etc", "../x", "a/../../x", ".."])
def test_no_part_is_outside(path: str) -> None:
    with pytest.raises(ValueError, match="a subPath is invalid"):
        parts_of(path)


def test_what_is_still_mounted_is_not_removed(tmp_path: Path) -> None:
    (tmp_path / "parts" / "a").mkdir(parents=True)
    (tmp_path / "parts" / "b").touch()
    forget_parts(tmp_path / "parts")
    assert list((tmp_path / "parts").iterdir()) == []
    (tmp_path / "parts" / "a" / "rows").mkdir(parents=True)
    with pytest.raises(OSError, match="not empty"):
        forget_parts(tmp_path / "parts")
    forget_parts(tmp_path / "none")
