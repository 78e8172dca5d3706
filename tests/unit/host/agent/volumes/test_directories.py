"""Volumes on the fake runtime, in virtual time; memory is only noted."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from veil.errors import NotFound
from veil.host.agent.volumes.directories import MEMORY_DEFAULT_BYTES
from veil.host.agent.volumes.nfs import NfsMounts, answers
from veil.host.runtime.ports import Mount

pytestmark = pytest.mark.looptime

FILES = {"files": {"a.conf": "x = 1\n"}}


def with_volumes(host: Any, *volumes: dict[str, Any], number: int = 1, **template: Any) -> Any:
    mounts = [{"name": volume["name"], "mountPath": f"/v/{volume['name']}"} for volume in volumes]
    container = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": mounts}
    return host.instance(number, containers=[container], volumes=list(volumes), **template)


async def test_every_kind_of_volume(host: Any) -> None:
    shared = host.log_dir.with_name("shared")
    shared.mkdir()
    host.want(
        with_volumes(
            host,
            {"name": "disk", "emptyDir": {}},
            {"name": "fast", "emptyDir": {"medium": "Memory"}},
            {"name": "conf", "config": FILES},
            {"name": "key", "secret": FILES},
            {"name": "shared", "hostPath": {"path": str(shared)}},
        )
    )
    await host.until(lambda: host.status().phase == "Running")
    home = host.log_dir.with_name("volumes") / host.key().text
    assert host.machine.records[host.id()].spec.mounts[1:] == (
        Mount(source=home / "memory" / "conf", destination="/v/conf", read_only=True),
        Mount(source=home / "disk" / "disk", destination="/v/disk"),
        Mount(source=home / "memory" / "fast", destination="/v/fast"),
        Mount(source=home / "memory" / "key", destination="/v/key", read_only=True),
        Mount(source=shared, destination="/v/shared", is_granted=True),
    )
    assert host.in_memory == [(home / "memory", 1 << 20)]
    for name in ("conf", "key"):
        file = home / "memory" / name / "a.conf"
        assert (file.read_text(), file.stat().st_mode & 0o777) == ("x = 1\n", 0o444)
    assert [(home / part).stat().st_mode & 0o777 for part in ("disk/disk", "memory/fast", "memory/key", "memory")] == [
        0o777,
        0o777,
        0o755,
        0o700,
    ]


async def test_a_file_has_its_mode(host: Any) -> None:
    files = {"files": {"bin/run.sh": "#!/bin/sh\n", "key": "x"}, "defaultMode": 0o400, "modes": {"bin/run.sh": 0o755}}
    host.want(with_volumes(host, {"name": "tools", "secret": files}))
    await host.until(lambda: host.status().phase == "Running")
    home = host.log_dir.with_name("volumes") / host.key().text / "memory" / "tools"
    assert [(home / name).stat().st_mode & 0o777 for name in ("bin/run.sh", "key")] == [0o755, 0o400]


async def test_a_container_can_have_a_part_of_a_volume(host: Any) -> None:
    parts = [{"name": "disk", "mountPath": f"/{name}", "subPath": name} for name in ("a", "b")]
    container = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": parts}
    host.want(host.instance(1, containers=[container], volumes=[{"name": "disk", "emptyDir": {}}]))
    await host.until(lambda: host.status().phase == "Running")
    mounts = {mount.destination: mount.source for mount in host.machine.records[host.id()].spec.mounts}
    assert {mounts["/a"], mounts["/b"]} == set(host.bound)
    home = host.log_dir.with_name("volumes") / host.key().text
    assert sorted(path.name for path in (home / "disk" / "disk").iterdir()) == ["a", "b"]
    host.want()
    await host.until(lambda: host.gone == [host.key()], 5)
    assert not home.exists()


async def test_an_instance_without_a_memory_figure_has_a_limit_all_the_same(host: Any) -> None:
    host.want(with_volumes(host, {"name": "conf", "config": FILES}, initContainers=[]))
    wanted = with_volumes(host, {"name": "conf", "config": FILES}, number=2)
    wanted.spec["containers"][0]["name"] = "other"
    host.want(wanted)
    await host.until(lambda: host.status(2).phase == "Running")
    assert host.in_memory[-1][1] == MEMORY_DEFAULT_BYTES


async def test_a_path_that_the_node_does_not_allow(host: Any) -> None:
    shared = host.log_dir.with_name("shared")
    for number, path in enumerate((shared / "below", shared.parent, "/etc", shared), 1):
        host.want(with_volumes(host, {"name": "data", "hostPath": {"path": str(path)}}, number=number))
        await host.until(lambda number=number: host.status(number).reason == "VolumeUnavailable")
    assert host.status(4).message == "volume data: its path does not exist on this node"
    assert host.count("create") == 0
    shared.mkdir()
    await host.until(lambda: host.status(4).phase == "Running", 15)


async def test_what_was_written_stays_through_restarts_and_goes_with_the_instance(host: Any) -> None:
    wanted = with_volumes(host, {"name": "disk", "emptyDir": {}}, {"name": "conf", "config": FILES})
    host.want(wanted)
    await host.until(lambda: host.status().phase == "Running")
    home = host.log_dir.with_name("volumes") / host.key().text
    (home / "disk" / "disk" / "mine").write_text("x")
    read = (home / "memory" / "conf" / "a.conf").stat().st_ino
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().restarts == 1 and host.status().phase == "Running")
    await host.restart_agent()
    host.want(wanted)
    await asyncio.sleep(60)
    assert (home / "disk" / "disk" / "mine").read_text() == "x"
    assert (home / "memory" / "conf" / "a.conf").stat().st_ino == read, "not written again while somebody may read it"
    host.want()
    await host.until(lambda: host.gone == [host.key()], 5)
    assert host.unmounted == [home]
    assert not home.exists()


async def test_memory_is_made_and_filled_anew_after_the_machine_was_restarted(host: Any) -> None:
    wanted = with_volumes(host, {"name": "conf", "config": FILES})
    host.want(wanted)
    await host.until(lambda: host.status().phase == "Running")
    await host.agent.close()
    memory = host.log_dir.with_name("volumes") / host.key().text / "memory"
    for path in sorted(memory.rglob("*"), reverse=True):
        path.unlink() if path.is_file() else path.rmdir()
    host.machine.forget_end(host.id())
    host.agent = host.new_agent()
    await host.agent.start()
    host.want(wanted)
    await host.until(lambda: host.status().restarts == 1)
    assert (memory / "conf" / "a.conf").read_text() == "x = 1\n"
    assert len(host.in_memory) == 2


async def test_what_a_killed_agent_left_is_swept(host: Any) -> None:
    left = host.log_dir.with_name("volumes") / "v0000000000000000-g1-r0" / "disk" / "x"
    left.mkdir(parents=True)
    said = host.log_dir / "v0000000000000000-g1-r0" / "main"
    said.mkdir(parents=True)
    wanted = with_volumes(host, {"name": "disk", "emptyDir": {}})
    await asyncio.sleep(60)
    assert left.exists(), "nothing is removed before the first desired state"
    host.want(wanted)
    await host.until(lambda: not left.parent.parent.exists() and not said.exists(), 60)
    assert (host.log_dir.with_name("volumes") / host.key().text / "disk" / "disk").is_dir()


@pytest.mark.parametrize(
    "volume",
    [
        {"name": "../x", "emptyDir": {}},
        {"name": ".conf.parts", "emptyDir": {"medium": "Memory"}},
        {"name": "a", "config": {"files": {"../../x": "y"}}},
        {"name": "a"},
        {"name": "a", "emptyDir": {}, "hostPath": {"path": "/etc"}},
    ],
)
async def test_volumes_that_cannot_be(host: Any, volume: dict[str, Any]) -> None:
    host.want(with_volumes(host, volume))
    await host.until(lambda: host.status().reason == "InvalidTemplate")


@pytest.mark.parametrize(
    ("kind", "is_there"), [("", True), ("Directory", True), ("DirectoryOrCreate", True), ("File", False), ("Socket", False)]
)
async def test_a_path_is_what_it_has_to_be(host: Any, kind: str, is_there: bool) -> None:
    shared = host.log_dir.with_name("shared")
    shared.mkdir()
    host.want(with_volumes(host, {"name": "shared", "hostPath": {"path": str(shared), "type": kind}}))
    await host.until(lambda: host.status().phase == "Running" if is_there else host.status().reason == "VolumeUnavailable")


FILMS = {"name": "films", "nfs": {"server": "nas", "path": "/export/films", "readOnly": True}}


def mounting(host: Any, point: Path, *, answers: bool = True) -> None:
    """What the operator has mounted, from now on."""
    given = NfsMounts([("nas:/export/films", point)], mounted=lambda: [(point, "nfs4")], answers=lambda path: answers)
    host.agent._volumes.nfs = given
    host.agent._reconciler._plans._made.clear()


async def test_what_an_nfs_server_has_is_where_the_operator_mounted_it(host: Any, tmp_path: Path) -> None:
    mounting(host, tmp_path / "films")
    host.want(replace(with_volumes(host, FILMS), own=True), with_volumes(host, FILMS, number=2))
    await host.until(lambda: host.status().phase == "Running" and host.status(2).reason == "VolumeUnavailable")
    assert host.machine.records[host.id()].spec.mounts[-1] == Mount(
        source=tmp_path / "films", destination="/v/films", read_only=True, is_granted=True
    )
    assert host.status(2).message == "volume films: this node has not mounted nas:/export/films for this namespace"


async def test_a_silent_server_holds_up_nobody_else(host: Any, tmp_path: Path) -> None:
    mounting(host, tmp_path, answers=False)
    host.want(replace(with_volumes(host, FILMS), own=True), with_volumes(host, {"name": "disk", "emptyDir": {}}, number=2))
    await host.until(lambda: host.status().reason == "VolumeUnavailable" and host.status(2).phase == "Running")
    assert "does not answer" in host.status().message
    mounting(host, tmp_path)
    await host.until(lambda: host.status().phase == "Running", 60)


def test_what_is_not_mounted_is_no_directory_to_write_into(tmp_path: Path) -> None:
    """Its data would be on the machine's own disk, below the mount that comes later."""
    with pytest.raises(NotFound, match="nothing is mounted at"):
        NfsMounts([("nas:/films", tmp_path)]).check(tmp_path)


def test_a_file_system_that_answers(tmp_path: Path) -> None:
    assert answers(tmp_path)
    assert not answers(tmp_path / "none")


async def test_a_volume_can_be_inside_of_one_that_nobody_writes(host: Any) -> None:
    """The runtime would make the place for it, and cannot there."""
    mounts = [
        {"name": "key", "mountPath": "/etc/app"},
        {"name": "conf", "mountPath": "/etc/app/parts/more"},
        {"name": "conf", "mountPath": "/etc/app/one.conf", "subPath": "a.conf"},
        {"name": "disk", "mountPath": "/etc/application"},
    ]
    container = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": mounts}
    volumes = [{"name": "key", "secret": FILES}, {"name": "conf", "config": FILES}, {"name": "disk", "emptyDir": {}}]
    host.want(host.instance(1, containers=[container], volumes=volumes))
    await host.until(lambda: host.status().phase == "Running")
    key = host.log_dir.with_name("volumes") / host.key().text / "memory" / "key"
    assert {str(path.relative_to(key)): path.is_file() for path in key.rglob("*")} == {
        "a.conf": True,
        "one.conf": True,
        "parts": False,
        "parts/more": False,
    }
