"""Writes small images as archives."""

import gzip
import io
import tarfile
from collections.abc import Sequence
from pathlib import Path

from veil.host.runtime.images.busybox import PackedLayer
from veil.host.runtime.images.layout_writer import CONFIG_TYPE, LAYER_TYPE, LayoutWriter
from veil.host.runtime.images.oci import architecture, sha256


def layer_with(content: bytes) -> PackedLayer:
    """Returns a layer with the one file ``/file``."""
    with tarfile.open(fileobj=(buffer := io.BytesIO()), mode="w") as tar:
        member = tarfile.TarInfo("file")
        member.size = len(content)
        tar.addfile(member, io.BytesIO(content))
    return PackedLayer(sha256(buffer.getvalue()), gzip.compress(buffer.getvalue(), mtime=0))


def write_archive(path: Path, *layers: PackedLayer, name: str = "", command: Sequence[str] = ()) -> Path:
    platform = {"architecture": architecture(), "os": "linux"}
    config = {**platform, "config": {"Cmd": command}, "rootfs": {"diff_ids": [layer.diff_id for layer in layers]}}
    with path.open("wb") as file, LayoutWriter(file) as out:
        packed = [out.add(f"{LAYER_TYPE}+gzip", io.BytesIO(layer.gzipped)) for layer in layers]
        out.finish(out.add_json(CONFIG_TYPE, config), packed, platform=platform, name=name)
    return path
