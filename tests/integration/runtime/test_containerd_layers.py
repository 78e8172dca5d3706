"""Layers put one on the other as the OCI image specification's layer.md says: a running container's root, seen from outside."""

import gzip
import os
import stat
import subprocess
import tarfile
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest

from tests.integration.layered_images import NAME, WRITTEN_S, build, entry, tar
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.images.layout_writer import LAYER_TYPE
from veil.host.runtime.ports import ContainerSpec

pytestmark = pytest.mark.runtime


def zstd(data: bytes) -> bytes:
    return subprocess.run(["zstd", "-qc"], input=data, check=True, capture_output=True).stdout


LOWER = tar(
    entry("d", tarfile.DIRTYPE, mode=0o750, uid=7, gid=8),
    entry("d/gone"),
    entry("d/kept", mode=0o4711, uid=7, gid=8, uname="root", pax_headers={"SCHILY.xattr.user.note": "said"}),
    entry("d/hard", tarfile.LNKTYPE, linkname="d/kept", mode=0o4711, uid=7, gid=8),
    entry("link", tarfile.SYMTYPE, linkname="d/kept"),
    entry("fifo", tarfile.FIFOTYPE),
    entry("emptied", tarfile.DIRTYPE),
    entry("emptied/below", tarfile.DIRTYPE),
    entry("emptied/below/old"),
    entry("swap", tarfile.DIRTYPE),
    entry("swap/inside"),
    entry("removed", tarfile.DIRTYPE),
    entry("removed/inside"),
)
UPPER = tar(
    entry("d", tarfile.DIRTYPE, mode=0o700, uid=9, gid=9),
    entry("d/.wh.gone"),
    entry(".wh.removed"),
    entry("emptied/below", tarfile.DIRTYPE),
    entry("emptied/below/new"),
    entry("emptied/.wh..wh..opq"),
    entry("swap"),
)
FOREIGN = tar(entry("foreign"))


@pytest.fixture
async def runtime(
    connect_containerd: Callable[[], ContainerdRuntime], archive: Path, tmp_path: Path
) -> AsyncIterator[ContainerdRuntime]:
    layers = {
        f"{LAYER_TYPE}+gzip": gzip.compress(LOWER),
        f"{LAYER_TYPE}+zstd": zstd(UPPER),
        LAYER_TYPE.replace(".layer.", ".layer.nondistributable."): FOREIGN,
    }
    build(archive, tmp_path / "layers.tar", layers, [LOWER, UPPER, FOREIGN], Volumes={"/d": {}, "/new": {}}, User="1234:5")
    one = connect_containerd()
    await one.start_driver()
    try:
        await one.import_image(NAME, tmp_path / "layers.tar")
        yield one
    finally:
        for container in await one.list():
            await one.delete(container.id)
        await one.close()


async def root_of(runtime: ContainerdRuntime, directory: Path, **changes: Any) -> Path:
    """A running container's root, as the machine sees it."""
    spec = ContainerSpec(id="it", image=NAME, command=("sleep", "60"), stdout=directory / "o", stderr=directory / "e", **changes)
    await runtime.create(spec)
    return Path(f"/proc/{(await runtime.start('it')).pid}/root")


def names(directory: Path) -> set[str]:
    return {path.name for path in directory.iterdir()}


def owner(root: Path, path: str) -> tuple[int, int]:
    """User and group as the container has them: in a user namespace they are others outside."""
    first, found = int((root.parent / "uid_map").read_text().split()[1]), (root / path).stat()
    return found.st_uid - first, found.st_gid - first


async def test_layers_of_every_kind_on_one_another(runtime: ContainerdRuntime, tmp_path: Path) -> None:
    """Plain, gzip, zstd, and one that may not be passed on."""
    root = await root_of(runtime, tmp_path)
    assert {"bin", "d", "swap", "foreign"} <= names(root)


async def test_whiteouts(runtime: ContainerdRuntime, tmp_path: Path) -> None:
    root = await root_of(runtime, tmp_path)
    assert names(root / "d") == {"kept", "hard"}
    assert "removed" not in names(root)
    assert (names(root / "emptied"), names(root / "emptied/below")) == ({"below"}, {"new"}), (
        "all that was below, not the layer's own"
    )


async def test_what_is_there_is_replaced(runtime: ContainerdRuntime, tmp_path: Path) -> None:
    root = await root_of(runtime, tmp_path)
    assert (root / "swap").read_text() == "swap", "a file in place of a directory"
    assert (stat.S_IMODE((root / "d").stat().st_mode), owner(root, "d")) == (0o700, (9, 9)), "a directory keeps what is in it"


async def test_attributes_and_kinds_of_files(runtime: ContainerdRuntime, tmp_path: Path) -> None:
    root = await root_of(runtime, tmp_path)
    found = (root / "d/kept").stat()
    assert (stat.S_IMODE(found.st_mode), owner(root, "d/kept"), found.st_mtime) == (0o4711, (7, 8), WRITTEN_S)
    assert os.getxattr(root / "d/kept", "user.note") == b"said"
    assert (root / "d/hard").stat().st_ino == found.st_ino
    assert os.readlink(root / "link") == "d/kept"
    assert stat.S_ISFIFO((root / "fifo").stat().st_mode)


async def test_volumes_can_be_written_below_a_read_only_root(runtime: ContainerdRuntime, tmp_path: Path) -> None:
    """With what the image has there; by whoever the image runs as."""
    root = await root_of(runtime, tmp_path, read_only_root=True)
    assert names(root / "d") == {"kept", "hard"}
    assert (owner(root, "d"), owner(root, "d/kept")) == ((1234, 5), (7, 8))
    assert (await runtime.exec("it", ["sh", "-c", "touch /d/x /new/x && ! touch /x"])).exit_code == 0
