"""Builds the guests' image: Debian's root with the packages of `debian.txt`, and configmap-reload."""

import gzip
import hashlib
import io
import tarfile
from pathlib import Path

from tests.e2e.cluster.dev_cluster import ROOT
from veil.host.runtime.images.busybox import PackedLayer, write_image

IMAGE = "veil.dev/guests:1"

_PATH = "PATH=/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def write_guests_image(archive: Path) -> None:
    layer = io.BytesIO((ROOT / ".setup/guests.tar").read_bytes())
    with tarfile.open(fileobj=layer, mode="a") as tar:
        tar.add(ROOT / ".setup/configmap-reload/bin/configmap-reload", "./usr/local/bin/configmap-reload")
    packed = PackedLayer(f"sha256:{hashlib.sha256(layer.getbuffer()).hexdigest()}", gzip.compress(layer.getbuffer(), 1))
    write_image(archive, packed, {"Entrypoint": [], "Env": [_PATH, "LANG=C.UTF-8"]}, name=IMAGE)
