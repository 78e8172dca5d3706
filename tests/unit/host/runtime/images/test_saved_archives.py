"""Archives that are no OCI image layout yet: what `docker save` wrote before Docker 25, and compressed ones."""

import gzip
import io
import json
import tarfile
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from veil.errors import ImageUnavailable
from veil.host.runtime.images.busybox import build_busybox
from veil.host.runtime.images.layout import LayoutSource
from veil.host.runtime.images.oci import architecture, resolve, sha256
from veil.host.runtime.images.saved_archives import as_layout

CONFIG = json.dumps({"architecture": architecture(), "os": "linux", "config": {"Cmd": ["true"]}}).encode()
IMAGE = {"Config": "c.json", "RepoTags": ["r.io/app:1"], "Layers": ["a/layer.tar", "b/layer.tar", "c/layer.tar"]}
FILES = {"c.json": CONFIG, "a/layer.tar": b"first", "b/layer.tar": b"\x1f\x8bpacked"}


def saved(path: Path, images: object, files: Mapping[str, bytes] = FILES) -> Path:
    """The third layer is a link to the first, as Docker writes one that is there twice."""
    with tarfile.open(path, "w") as tar:
        link = tarfile.TarInfo("c/layer.tar")
        link.type, link.linkname = tarfile.SYMTYPE, "../a/layer.tar"
        for name, data in (*files.items(), ("manifest.json", json.dumps(images).encode())):
            member = tarfile.TarInfo(name)
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))
        tar.addfile(link)
    return path


async def contents(layout: Path) -> tuple[str, bytes, Sequence[bytes], Sequence[str]]:
    async with LayoutSource(layout) as source:
        manifest = await resolve(source, "it")
        config, *layers = [b"".join([chunk async for chunk in source.blob(one)]) for one in (manifest.config, *manifest.layers)]
        assert [sha256(layer) for layer in layers] == [layer.digest for layer in manifest.layers]
        return await source.name(), config, layers, [layer.media_type[-4:] for layer in manifest.layers]


@pytest.mark.parametrize("packed", [False, True])
async def test_of_an_older_docker(tmp_path: Path, packed: bool) -> None:
    archive = saved(tmp_path / "a.tar", [IMAGE])
    if packed:
        archive.write_bytes(gzip.compress(archive.read_bytes()))
    name, config, layers, types = await contents(as_layout(archive, tmp_path))
    assert (name, config) == ("r.io/app:1", CONFIG)
    assert layers == [b"first", b"\x1f\x8bpacked", b"first"]
    assert types == [".tar", "gzip", ".tar"]


def test_a_layout_stays_as_it_is_but_for_its_compression(tmp_path: Path) -> None:
    layout, packed = tmp_path / "l.tar", tmp_path / "l.tar.gz"
    build_busybox(layout)
    assert as_layout(layout, tmp_path) == layout
    packed.write_bytes(gzip.compress(layout.read_bytes()))
    with tarfile.open(as_layout(packed, tmp_path)) as one, tarfile.open(layout) as other:
        assert one.getnames() == other.getnames()


@pytest.mark.parametrize(
    ("images", "why"),
    [
        ([IMAGE, IMAGE | {"RepoTags": None}], "several images: r.io/app:1, one without a name"),
        ([], "no complete image"),
        ({}, "no complete image"),
        ([{"Config": "c.json"}], "no complete image"),
        ([IMAGE | {"Layers": ["none/layer.tar"]}], "none/layer.tar"),
    ],
)
def test_what_is_not_one_image_is_refused(tmp_path: Path, images: object, why: str) -> None:
    with pytest.raises(ImageUnavailable, match=why) as refused:
        as_layout(saved(tmp_path / "a.tar", images), tmp_path)
    assert "save" in refused.value.hint


@pytest.mark.parametrize("data", [b"", b"no tar", gzip.compress(b"no tar", mtime=0), gzip.compress(bytes(2048), mtime=0)[:-20]])
def test_what_is_no_archive_is_refused(tmp_path: Path, data: bytes) -> None:
    (tmp_path / "a").write_bytes(data)
    with pytest.raises(ImageUnavailable) as refused:
        as_layout(tmp_path / "a", tmp_path)
    assert "docker save" in refused.value.hint
