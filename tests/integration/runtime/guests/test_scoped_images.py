"""An image of one namespace shares nothing with others in the same containerd."""

import json
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest

from tests.doubles.image_archives import layer_with, write_archive
from veil.errors import DigestMismatch, ImageUnavailable
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.containerd.images import content
from veil.host.runtime.images.busybox import PackedLayer, busybox_layer
from veil.host.runtime.images.layout import LayoutSource
from veil.host.runtime.images.oci import Descriptor, resolve, sha256
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.images.reference import in_scope, without_scope
from veil.host.runtime.ports import ContainerSpec

pytestmark = pytest.mark.runtime

Fetch = Callable[..., Awaitable[tuple[str, list[str]]]]


class Home(LayoutSource):
    """Gives an archive's manifest, and notes which blobs were read."""

    def __init__(self, archive: Path, read: list[str], spoilt: str) -> None:
        super().__init__(archive)
        self.read, self.spoilt = read, spoilt

    async def root(self) -> tuple[bytes, str]:
        (entry,) = json.loads((await super().root())[0])["manifests"]
        return await self.document(Descriptor("", entry["digest"], entry["size"])), ""

    async def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        self.read.append(descriptor.digest)
        async for chunk in super().blob(descriptor):
            yield chunk[::-1] if descriptor.digest == self.spoilt else chunk


@pytest.fixture
def read() -> list[str]:
    return []


@pytest.fixture
def fetch(runtime: ContainerdRuntime, tmp_path: Path, read: list[str]) -> Fetch:
    async def pull(*layers: PackedLayer, scope: str = "clinic", spoilt: str = "") -> tuple[str, list[str]]:
        """Returns the image's name, and the layers that were fetched."""
        read.clear()
        async with Home(write_archive(tmp_path / "a.tar", *layers, command=["/bin/sleep", "600"]), read, spoilt) as home:
            runtime.home_source = lambda reference: home
            digest = (await resolve(home, "app")).descriptor.digest
            name = f"example.org/app:1@{digest}#{scope}"
            assert await runtime.pull(name, trusted=False) == digest
        return name, read[1:]

    return pull


def new_layer(size_bytes: int = 16) -> PackedLayer:
    return layer_with(secrets.token_bytes(size_bytes))


async def test_it_runs_counts_and_is_collected(runtime: ContainerdRuntime, fetch: Fetch, tmp_path: Path) -> None:
    name, _ = await fetch(busybox_layer(), layer_with(b"okapi"))
    made = await runtime.create(ContainerSpec(id="it", image=name, stdout=tmp_path / "o", stderr=tmp_path / "e"))
    await runtime.start("it")
    assert (await runtime.exec("it", ["/bin/cat", "/file"])).output == b"okapi"
    assert name == f"example.org/app:1@{made.manifest}#clinic"
    await runtime.delete("it")
    assert name in [image.name for image in await runtime.images() if image.pulled]
    assert await runtime.image_bytes(name) > 500_000
    layers = (await runtime._images.get(name)).layers
    await runtime.remove_image(name)
    assert [await runtime._snapshots.exists(layer) for layer in layers] == [False, False]


async def test_others_find_it_by_no_name_and_no_digest(
    runtime: ContainerdRuntime, fetch: Fetch, read: list[str], tmp_path: Path
) -> None:
    name, _ = await fetch(secret := new_layer())
    for other in ("example.org/app:1", without_scope(name), in_scope(name, "lab", ""), in_scope(name, "clinic", ".7")):
        with pytest.raises(ImageUnavailable, match="is not on this node"):
            await runtime.pull(other, None, PullPolicy.NEVER, trusted=False)
    digests = (*read, without_scope(name).partition("@")[2])
    assert [await content.has(runtime._connection, digest) for digest in digests] == [False, False, False]
    claimed = PackedLayer(secret.diff_id, new_layer().gzipped)
    with pytest.raises(DigestMismatch):
        await fetch(claimed, scope="lab")
    with pytest.raises(DigestMismatch):
        await runtime.import_image("example.org/claims:1", write_archive(tmp_path / "b.tar", claimed))


async def test_only_the_namespaces_own_layers_are_spared(runtime: ContainerdRuntime, fetch: Fetch, tmp_path: Path) -> None:
    base, top = new_layer(), new_layer()
    await runtime.import_image("example.org/owners:1", write_archive(tmp_path / "b.tar", base))
    with pytest.raises(DigestMismatch):
        await fetch(base, spoilt=sha256(base.gzipped))
    assert (await fetch(base))[1] == (await fetch(base, scope="lab"))[1] == [sha256(base.gzipped)]
    assert (await fetch(base, top))[1] == [sha256(top.gzipped)]


async def test_a_false_or_large_image_leaves_nothing(runtime: ContainerdRuntime, fetch: Fetch, read: list[str]) -> None:
    before, runtime.guests_image_bytes = await runtime.images(), lambda: 100_000
    with pytest.raises(ImageUnavailable, match="too large"):
        await fetch(new_layer(100_000))
    assert not read
    with pytest.raises(ImageUnavailable, match="too large"):
        await fetch(layer_with(bytes(200_000)))
    with pytest.raises(DigestMismatch):
        await fetch(good := new_layer(), bad := new_layer(), spoilt=sha256(bad.gzipped))
    assert await runtime.images() == before
    assert (await fetch(good))[1] == [sha256(good.gzipped)]
