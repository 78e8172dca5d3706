"""What images and containers take of the disk, where little is said of it beforehand."""

import asyncio
import gzip
import hashlib
import io
import json
import tarfile
from collections.abc import Callable
from pathlib import Path

import pytest

from veil.errors import ImageUnavailable
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.containerd.images import snapshots
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import EXAMPLES_IMAGE
from veil.host.runtime.machine.disk_use import FILE_LEAST_BYTES, tree_bytes
from veil.host.runtime.ports import ContainerSpec, ContainerState

pytestmark = pytest.mark.runtime

UNPACKED_BYTES = 400 << 20
IMAGE = "registry.example/small:1"


def a_layer_of_zeros(number: int, size_bytes: int) -> bytes:
    layer = io.BytesIO()
    with gzip.open(layer, "wb", compresslevel=1) as packed, tarfile.open(fileobj=packed, mode="w|") as tar:
        entry = tarfile.TarInfo(f"zeros-{number}")
        entry.size = size_bytes
        with open("/dev/zero", "rb") as zeros:
            tar.addfile(entry, zeros)
    return layer.getvalue()


def an_image_of_zeros(path: Path, count: int) -> Path:
    """An archive of some MiB with ``count`` layers of UNPACKED_BYTES together."""
    layers = [a_layer_of_zeros(number, UNPACKED_BYTES // count) for number in range(count)]
    blobs: dict[str, bytes] = {}

    def keep(data: bytes, kind: str) -> dict[str, object]:
        digest = hashlib.sha256(data).hexdigest()
        blobs[digest] = data
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}

    unpacked = [f"sha256:{hashlib.sha256(gzip.decompress(layer)).hexdigest()}" for layer in layers]
    config = {"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": unpacked}}
    manifest = {
        "schemaVersion": 2,
        "config": keep(json.dumps(config).encode(), "config.v1+json"),
        "layers": [keep(layer, "layer.v1.tar+gzip") for layer in layers],
    }
    index = {"schemaVersion": 2, "manifests": [keep(json.dumps(manifest).encode(), "manifest.v1+json")]}
    files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}', "index.json": json.dumps(index).encode()}
    files |= {f"blobs/sha256/{digest}": data for digest, data in blobs.items()}
    with tarfile.open(path, "w") as tar:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return path


@pytest.mark.parametrize("count", [1, 5])
async def test_an_image_that_grows_too_large_is_given_up_and_leaves_nothing(
    private: PrivateContainerd,
    connect_containerd: Callable[[], ContainerdRuntime],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    count: int,
) -> None:
    """In one layer, or in several that would all have room."""
    archive = an_image_of_zeros(tmp_path / "image.tar", count)
    assert archive.stat().st_size < UNPACKED_BYTES / 50
    monkeypatch.setattr(snapshots, "LOOK_S", 0.01)
    runtime = connect_containerd()
    runtime._image_max_bytes = UNPACKED_BYTES // 4
    await runtime.start_driver()
    try:
        before = tree_bytes(private.directory)
        with pytest.raises(ImageUnavailable, match="unpacked, the image is too large"):
            await runtime.import_image(IMAGE, archive)
        assert IMAGE not in {image.name for image in await runtime.images()}
        async with asyncio.timeout(60):  # containerd collects garbage for 2 % of the time at most
            while tree_bytes(private.directory) > before + UNPACKED_BYTES // 10:
                await asyncio.sleep(0.05)
        runtime._snapshots._image_max_bytes = 2 * UNPACKED_BYTES
        assert await runtime.image_bytes(IMAGE) == 0
        await runtime.import_image(IMAGE, archive)
        assert IMAGE in {image.name for image in await runtime.images()}
        assert UNPACKED_BYTES <= await runtime.image_bytes(IMAGE) < UNPACKED_BYTES * 1.01
        await runtime.remove_image(IMAGE)
    finally:
        await runtime.close()


async def test_empty_files_count_as_written(
    connect_containerd: Callable[[], ContainerdRuntime], archive: Path, tmp_path: Path
) -> None:
    runtime = connect_containerd()
    await runtime.start_driver()
    try:
        await runtime.import_image(EXAMPLES_IMAGE, archive)
        command = ("sh", "-c", "mkdir /many; i=0; while [ $i -lt 3000 ]; do : > /many/$i; i=$((i+1)); done")
        files = {"stdout": tmp_path / "o", "stderr": tmp_path / "e"}
        await runtime.create(ContainerSpec(id="many", image=EXAMPLES_IMAGE, command=command, **files))
        await runtime.start("many")
        while (await runtime.state("many")).state is ContainerState.RUNNING:
            pass
        assert 3000 * FILE_LEAST_BYTES <= await runtime.written_bytes("many") < 3100 * FILE_LEAST_BYTES
        await runtime.delete("many")
    finally:
        await runtime.close()
