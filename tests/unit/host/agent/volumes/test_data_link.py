"""A volume of files has a kubelet's layout, and all of it changes in one step."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from veil.host.agent.volumes.directories import Volumes, volumes_of

RULES: dict[str, Any] = {"podRules": {}}


def fill(root: Path, files: dict[str, str], rules: dict[str, Any] = RULES) -> Path:
    volumes = Volumes(root, make_memory=lambda point, size: None)
    (volume,) = volumes_of({"volumes": [{"name": "conf", "secret": {"files": files}}], **rules}, volumes.home("web")).values()
    volumes.refresh("web", [volume])
    volumes.prepare("web", [volume], 0)
    return volume.source


def names(volume: Path) -> set[str]:
    return set(os.listdir(volume)) - {os.readlink(volume / "..data")}


def test_a_reader_never_finds_old_and_new_files_together(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    volume = fill(tmp_path, {"key": "1", "tls/cert": "1", "gone/file": "1"})
    seen = set()

    def watched(change: Callable[..., None]) -> Callable[..., None]:
        def call(*arguments: Any, **named: Any) -> None:
            change(*arguments, **named)
            seen.add((volume / "key").read_text() + (volume / "tls/cert").read_text())

        return call

    for name in ("rename", "replace", "unlink", "symlink"):
        monkeypatch.setattr(os, name, watched(getattr(os, name)))
    fill(tmp_path, {"key": "2", "tls/cert": "2", "added": "2"})
    assert (seen, names(volume)) == ({"11", "22"}, {"..data", "key", "tls", "added"})


def test_the_link_changes_only_with_the_files(tmp_path: Path) -> None:
    targets = [os.readlink(fill(tmp_path, files) / "..data") for files in ({"a": "1"}, {"a": "1"}, {"a": "2"}, {})]
    assert (targets[0] == targets[1], len(set(targets))) == (True, 3)
    assert not list(tmp_path.rglob("a")), "no earlier value stays"


def test_a_pod_that_began_with_plain_files_keeps_them_and_gets_changes(tmp_path: Path) -> None:
    files = {"key": "1", "tls/cert": "1", "gone": "1"}
    volume = fill(tmp_path, files, rules={})
    assert sorted(os.listdir(volume)) == ["gone", "key", "tls"]
    inodes = [(volume / name).lstat().st_ino for name in ("key", "tls")]
    fill(tmp_path, files)
    assert [(volume / name).lstat().st_ino for name in ("key", "tls")] == inodes
    fill(tmp_path, changed := {"key": "2", "tls/cert": "2", "added": "2"})
    assert {name: (volume / name).read_text() for name in changed} == changed
    assert (names(volume), (volume / "tls").lstat().st_ino) == ({"..data", "key", "tls", "added"}, inodes[1])


def test_links_that_a_container_left_in_an_empty_volume_lead_nowhere(tmp_path: Path) -> None:
    (outside := tmp_path / "outside").mkdir()
    (outside / "cert").write_text("kept")
    volume = fill(tmp_path / "volumes", {})
    for name in ("..data", "..data_tmp", "..2020", "tls"):
        (volume / name).symlink_to(outside)
    fill(tmp_path / "volumes", {"tls/cert": "new"})
    assert ((volume / "tls/cert").read_text(), names(volume)) == ("new", {"..data", "tls"})
    assert [(path.name, path.read_text()) for path in outside.iterdir()] == [("cert", "kept")]


@pytest.mark.parametrize("name", ["..data", "..data_tmp"])
def test_a_folder_in_the_links_place_keeps_no_old_value(tmp_path: Path, name: str) -> None:
    (fill(tmp_path, {}) / name).mkdir()
    fill(tmp_path, {"key": "old"})
    assert {path.read_text() for path in fill(tmp_path, {"key": "new"}).rglob("key")} == {"new"}
