"""A new volume begins with the image's files, once."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from veil.host.runtime.containerd import driver
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.containerd.images import volume_files
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.ports import ContainerSpec, Mount

pytestmark = pytest.mark.runtime


@pytest.fixture
def volume(tmp_path: Path) -> Path:
    directory = tmp_path / "claim" / "data"
    directory.mkdir(parents=True)
    return directory


async def made(
    runtime: ContainerdRuntime, home: Path, volume: Path, destination: str = "/bin", ids: tuple[str, ...] = ("it",)
) -> list[str]:
    """What is in the volume once containers with it were made, all at once."""
    mount = Mount(source=volume, destination=destination, image_files=True)
    rest = {"stdout": home / "o", "stderr": home / "e", "image": BUSYBOX_IMAGE, "command": ("/bin/true",), "mounts": (mount,)}
    await asyncio.gather(*(runtime.create(ContainerSpec(id=id, **rest)) for id in ids))
    await asyncio.gather(*map(runtime.delete, ids))
    assert [path.name for path in volume.parent.iterdir()] == [volume.name], "nothing is left beside it"
    return sorted(path.name for path in volume.iterdir())


async def test_it_begins_with_them_and_is_its_programs_own_from_then_on(
    runtime: ContainerdRuntime, volume: Path, tmp_path: Path
) -> None:
    first = await made(runtime, tmp_path, volume)
    assert {"busybox", "sh"} <= set(first)
    assert (volume / "busybox").stat().st_mode & 0o111
    (volume / "sh").unlink()
    assert await made(runtime, tmp_path, volume) == [name for name in first if name != "sh"]


async def test_containers_that_begin_together_fill_it_once(runtime: ContainerdRuntime, volume: Path, tmp_path: Path) -> None:
    """As a web server and the program whose files it serves."""
    alone = volume.parent.with_name("alone") / "data"
    alone.mkdir(parents=True)
    assert await made(runtime, tmp_path, volume, ids=("a", "b", "c", "d")) == await made(runtime, tmp_path, alone)


async def test_a_copy_that_was_broken_off_is_made_again(runtime: ContainerdRuntime, volume: Path, tmp_path: Path) -> None:
    """Killed while files come, or while they are put in place."""
    half = volume.with_name(".data.new")
    half.mkdir()
    (half / "half").touch()
    whole = await made(runtime, tmp_path, volume)
    assert "half" not in whole
    moved = volume_files._copied(Mount(source=volume, destination="/bin"))
    moved.mkdir()
    (volume / "busybox").rename(moved / "busybox")
    assert await made(runtime, tmp_path, volume) == whole


async def test_a_garbage_collection_takes_nothing_away_from_the_copy(
    runtime: ContainerdRuntime, volume: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop, connection = asyncio.get_running_loop(), runtime._connection

    async def collect() -> None:
        created = await connection.call("leases", "Create", id="collect")
        await connection.call("leases", "Delete", id=created.lease.id, sync=True)

    def fill_after_collection(*arguments: Any) -> None:
        asyncio.run_coroutine_threadsafe(collect(), loop).result()
        volume_files.fill(*arguments)

    monkeypatch.setattr(driver, "fill", fill_after_collection)
    assert "busybox" in await made(runtime, tmp_path, volume)


@pytest.mark.parametrize("destination", ["/nowhere/here", "/bin/sh"])
async def test_what_is_no_directory_of_the_image_leaves_it_empty(
    runtime: ContainerdRuntime, volume: Path, tmp_path: Path, destination: str
) -> None:
    assert await made(runtime, tmp_path, volume, destination) == []
