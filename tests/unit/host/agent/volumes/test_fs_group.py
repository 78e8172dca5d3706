"""A claim goes to its Pod's fsGroup, whatever is in it and whatever another Pod does meanwhile."""

import os
import stat
from collections.abc import Callable
from itertools import count, islice
from pathlib import Path
from typing import Any

import pytest

from veil.host.agent.volumes import fs_group
from veil.host.agent.volumes.directories import volumes_of
from veil.host.agent.volumes.fs_group import GroupedClaim, give_to_group
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.mounts import bind, unmount

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files to any group")

GROUP = 1000680000
RULES = {"podRules": {}, "securityContext": {"fsGroup": GROUP}}


def owned(path: Path) -> tuple[int, int]:
    status = path.lstat()
    return status.st_gid, stat.S_IMODE(status.st_mode)


def tree(root: Path, *files: str) -> Path:
    for file in files:
        (root / file).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        (root / file).touch(mode=0o600)
    return root


def give(directory: Path, *, trusts_root: bool = False) -> int:
    return sum(give_to_group(GroupedClaim(directory, GROUP, trusts_root)))


def test_all_in_a_claim_is_changed_and_nothing_that_its_links_and_mounts_lead_to(tmp_path: Path) -> None:
    many = [f"many/{number:0100}/file" for number in range(100)]
    claim = tree(tmp_path / "claim", "folder/file", "point/covered", "odd\udcff", *many)
    outside = tree(tmp_path / "outside", "file")
    (claim / "to-file").symlink_to(outside / "file")
    (claim / "to-folder").symlink_to(outside)
    os.mkfifo(claim / "pipe", 0o400)
    bind(outside, claim / "point")
    try:
        give(claim)
    finally:
        unmount(claim / "point")
    assert {owned(claim / name) for name in ("folder/file", "odd\udcff", "pipe", *many)} == {(GROUP, 0o660)}
    assert (owned(claim / "folder"), owned(claim / "to-file")) == ((GROUP, 0o2770), (GROUP, 0o777))
    assert (owned(outside), owned(outside / "file")) == ((0, 0o700), (0, 0o600))


def test_a_deep_tree_takes_two_descriptors(tmp_path: Path) -> None:
    folder = os.open(tmp_path, os.O_RDONLY)
    for _ in range(3000):
        os.mkdir("deep", dir_fd=folder)
        folder, outer = os.open("deep", os.O_RDONLY, dir_fd=folder), folder
        os.close(outer)
    before = len(os.listdir("/proc/self/fd"))
    most = max(len(os.listdir("/proc/self/fd")) for _ in give_to_group(GroupedClaim(tmp_path, GROUP)))
    group = os.fstat(folder).st_gid
    os.close(folder)
    remove_tree(tmp_path / "deep")
    assert (group, most - before <= 2) == (GROUP, True)


def test_no_pod_leads_the_walk_down_for_ever(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.agent.volumes.fs_group.NESTED_MAX", 2)
    (tmp_path / "a/b/c").mkdir(parents=True)
    with pytest.raises(OSError, match="NESTED_MAX"):
        list(give_to_group(GroupedClaim(tmp_path, GROUP)))


def test_no_pod_has_the_walk_begin_again_for_ever(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.agent.volumes.fs_group._walk", lambda root, group: iter(()))  # it always loses its way
    with pytest.raises(OSError, match="keeps moving"):
        list(give_to_group(GroupedClaim(tmp_path, GROUP)))


def move_up(claim: Path) -> None:
    (claim / "a/b/c").rename(claim / "a/moved")


def replace_by_link(claim: Path) -> None:
    remove_tree(claim / "a/b")
    (claim / "a/b").symlink_to(claim.parent)


@pytest.mark.parametrize("change", [move_up, replace_by_link])
def test_another_pod_can_change_the_files_at_any_step(tmp_path: Path, change: Callable[[Path], None]) -> None:
    for step in count(1):
        claim = tree(tmp_path / str(step) / "claim", "a/b/c/d/file", "a/file", "file")
        walk = give_to_group(GroupedClaim(claim, GROUP))
        if sum(islice(walk, step)) < step:
            break
        change(claim)
        sum(walk)
        assert [owned(path)[0] for path in (claim.parent, claim, claim / "file", claim / "a/file")] == [0, GROUP, GROUP, GROUP]
    assert step > 7


def test_on_root_mismatch_skips_only_a_claim_whose_change_was_completed(tmp_path: Path) -> None:
    claim = tree(tmp_path, "a", "b", "c")
    assert sum(islice(give_to_group(GroupedClaim(claim, GROUP)), 3)) == 3
    assert (give(claim, trusts_root=True), give(claim, trusts_root=True), give(claim)) == (3, 0, 3)


def test_what_is_the_operators_or_read_only_has_no_group(tmp_path: Path) -> None:
    volumes = [
        {"name": "claim", "claim": {"size": "1Mi"}},
        {"name": "empty", "emptyDir": {}},
        {"name": "read", "claim": {"size": "1Mi", "readOnly": True}},
        {"name": "path", "hostPath": {"path": "/srv"}},
        {"name": "nfs", "nfs": {"server": "nas", "path": "/films"}},
        {"name": "set", "dataset": {"name": "scans"}},
    ]
    for template, grouped in ((RULES, ["claim", "empty"]), ({"securityContext": {"fsGroup": GROUP}}, [])):
        made = volumes_of({"volumes": volumes, **template}, tmp_path)
        assert [name for name, volume in made.items() if volume.file_group is not None] == grouped


@pytest.mark.looptime
async def test_a_large_claim_holds_up_only_its_own_pod_and_is_changed_once(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fs_group, "STEP_ENTRIES", 2)
    main = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    large = host.instance(1, containers=[main], volumes=[{"name": "data", "claim": {"size": "1Gi"}}], **RULES)
    home = host.agent._volumes.claims(large.key.object_id, large.uid, large.line)
    files = list(tree(home / "data-0", *map(str, range(200))).iterdir())
    host.want(large, host.instance(2))
    await host.until(lambda: len(host.running()) == 2)
    assert [id for call, id in host.machine.calls if call == "start"] == [host.id(2), host.id(1)]
    assert set(map(owned, files)) == {(GROUP, 0o660)}
    files[0].chmod(0o600)
    await host.restart_agent()
    host.want(large)
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().restarts == 1 and host.status().phase == "Running")
    assert owned(files[0]) == (GROUP, 0o600)
