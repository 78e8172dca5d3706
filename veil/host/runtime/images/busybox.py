"""Builds a small image from the machine's own static busybox, for containers without any registry or network.

Deterministic: the same busybox gives the same bytes and so the same digests on every node.
"""

import gzip
import io
import tarfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from veil.base import presence
from veil.base.durable import ORDINARY_MODE, replacing
from veil.base.processes import subprocesses
from veil.errors import ImageUnavailable
from veil.host.runtime.images.layout_writer import CONFIG_TYPE, LAYER_TYPE, LayoutWriter
from veil.host.runtime.images.oci import architecture, sha256
from veil.host.runtime.ports import Runtime

BUSYBOX_IMAGE = "veil.dev/busybox:1"
"""This name is on no registry: manifests that were written for development clusters use it."""
EXAMPLES_IMAGE = "docker.io/library/busybox:1.36"
"""Veil's own manifests use this name. If the built image was loaded under it, nothing is pulled for them."""
_PLACES = (Path("/bin/busybox"), Path("/usr/bin/busybox"))
_DIRECTORIES = {"bin": 0o755, "dev": 0o755, "etc": 0o755, "proc": 0o555, "root": 0o700, "sys": 0o555, "tmp": 0o1777, "var": 0o755}
_FILES = {
    "etc/passwd": b"root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n",
    "etc/group": b"root:x:0:\nnogroup:x:65534:\n",
}
_CONFIG = {"Entrypoint": ["/bin/sh"], "Env": ["PATH=/bin"], "WorkingDir": "/"}


def find_busybox() -> Path:
    """Returns the machine's own busybox, which runs without anything else. Raises ImageUnavailable."""
    busybox = next((place for place in _PLACES if presence.exists(place)), None)
    if busybox is None:
        raise ImageUnavailable("there is no busybox on this machine", hint="install the package busybox-static")
    with busybox.open("rb") as file:
        head = file.read(4096)
    if b"/lib64/ld-linux" in head or b"/lib/ld-" in head:
        raise ImageUnavailable(f"{busybox} needs shared libraries", hint="install the package busybox-static")
    return busybox


class PackedLayer(NamedTuple):
    """A gzipped layer; ``diff_id`` is the digest of what is packed."""

    diff_id: str
    gzipped: bytes


def build_busybox(path: Path) -> str:
    """Writes the image as an OCI layout tar to ``path``, and returns the name to import it under. Raises ImageUnavailable."""
    write_image(path, busybox_layer())
    return BUSYBOX_IMAGE


def busybox_layer(programs: Mapping[str, bytes] | None = None) -> PackedLayer:
    """Returns a layer with all of busybox's programs, and with further ``programs`` by their paths. Raises ImageUnavailable."""
    busybox = find_busybox()
    applets = subprocesses.run([str(busybox), "--list"], check=True, capture_output=True, text=True, timeout=10).stdout.split()
    layer = _layer(busybox.read_bytes(), sorted({*applets, "sh"} - {"busybox"}), programs or {})
    return PackedLayer(sha256(layer), gzip.compress(layer, compresslevel=6, mtime=0))


def write_image(path: Path, layer: PackedLayer, config: Mapping[str, object] | None = None, *, name: str = "") -> None:
    """Writes an image of this one layer as an OCI layout tar. ``config`` overrides busybox's default entrypoint and settings."""
    platform = {"architecture": architecture(), "os": "linux"}
    document = {**platform, "config": {**_CONFIG, **(config or {})}, "rootfs": {"type": "layers", "diff_ids": [layer.diff_id]}}
    with replacing(path, mode=ORDINARY_MODE) as file, LayoutWriter(file) as out:
        config_descriptor = out.add_json(CONFIG_TYPE, document)
        layer_descriptor = out.add(f"{LAYER_TYPE}+gzip", io.BytesIO(layer.gzipped))
        out.finish(config_descriptor, [layer_descriptor], platform=platform, name=name)


async def load_busybox(runtime: Runtime, archive: Path) -> list[str]:
    """Loads the archive of :func:`build_busybox` under each name that manifests use for it, unless an image has that name.

    Returns the names that are new.
    """
    present_names = {image.name for image in await runtime.images()}
    new = [name for name in (EXAMPLES_IMAGE, BUSYBOX_IMAGE) if name not in present_names]
    for name in new:
        await runtime.import_image(name, archive)
    return new


def _layer(program: bytes, applets: Iterable[str], programs: Mapping[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for name, mode in _DIRECTORIES.items():
            tar.addfile(_entry(name, mode, tarfile.DIRTYPE))
        for name, data in _FILES.items():
            tar.addfile(_entry(name, 0o644, tarfile.REGTYPE, size=len(data)), io.BytesIO(data))
        tar.addfile(_entry("bin/busybox", 0o755, tarfile.REGTYPE, size=len(program)), io.BytesIO(program))
        for applet in applets:
            tar.addfile(_entry(f"bin/{applet}", 0o777, tarfile.SYMTYPE, link="busybox"))
        for name, data in sorted(programs.items()):
            tar.addfile(_entry(name.strip("/"), 0o755, tarfile.REGTYPE, size=len(data)), io.BytesIO(data))
    return buffer.getvalue()


def _entry(name: str, mode: int, kind: bytes, *, size: int = 0, link: str = "") -> tarfile.TarInfo:
    entry = tarfile.TarInfo(name)
    entry.mode = mode
    entry.type = kind
    entry.size = size
    entry.linkname = link
    return entry
