"""Builds images of busybox with further layers."""

import io
import json
import tarfile
from pathlib import Path
from typing import Any

from veil.host.runtime.images.layout_writer import CONFIG_TYPE, LayoutWriter
from veil.host.runtime.images.oci import architecture, sha256

NAME = "veil.dev/layers:1"
WRITTEN_S = 1_000_000_000


def entry(name: str, kind: bytes = tarfile.REGTYPE, **fields: Any) -> tarfile.TarInfo:
    found = tarfile.TarInfo(name)
    found.type, found.mtime, found.mode = kind, WRITTEN_S, 0o755 if kind == tarfile.DIRTYPE else 0o644
    for field, value in fields.items():
        setattr(found, field, value)
    return found


def tar(*entries: tarfile.TarInfo) -> bytes:
    """Every file's content is its name."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for one in entries:
            data = one.name.encode() if one.isreg() and "/.wh." not in f"/{one.name}" else b""
            one.size = len(data)
            archive.addfile(one, io.BytesIO(data))
    return out.getvalue()


def build(archive: Path, target: Path, layers: dict[str, bytes], plain: list[bytes], **more: Any) -> None:
    """busybox with ``layers``, by media type, on top; ``plain``: what they are unpacked."""
    with tarfile.open(archive) as source:

        def read(name: str) -> bytes:
            file = source.extractfile(name)
            assert file is not None
            return file.read()

        def blob(described: dict[str, Any]) -> bytes:
            return read("blobs/" + described["digest"].replace(":", "/"))

        manifest = json.loads(blob(json.loads(read("index.json"))["manifests"][0]))
        config, own = json.loads(blob(manifest["config"])), [(layer["mediaType"], blob(layer)) for layer in manifest["layers"]]
    config["rootfs"]["diff_ids"] += map(sha256, plain)
    config["config"].update(more)
    with target.open("wb") as file, LayoutWriter(file) as writer:
        described = [writer.add(kind, io.BytesIO(data)) for kind, data in (*own, *layers.items())]
        writer.finish(
            writer.add_json(CONFIG_TYPE, config), described, platform={"os": "linux", "architecture": architecture()}, name=NAME
        )
