"""Writes one image as an OCI image layout in a tar. The same image gives the same bytes.

Source: the OCI image layout specification 1.0.
"""

import hashlib
import io
import json
import tarfile
from collections.abc import Mapping, Sequence
from types import TracebackType
from typing import IO

from veil.host.runtime.images.oci import MANIFEST_TYPES

CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"
NAME = "io.containerd.image.name"
"""The annotation that containerd and Docker look for."""

_CHUNK_BYTES = 1 << 20

Described = Mapping[str, object]


class LayoutWriter:
    """Writes one image. Use it in ``with``: config and layers first, then :meth:`finish`."""

    def __init__(self, file: IO[bytes]) -> None:
        self._tar = tarfile.open(fileobj=file, mode="w")  # noqa: SIM115
        self._written: set[str] = set()

    def __enter__(self) -> LayoutWriter:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self._tar.close()

    def add(self, media_type: str, file: IO[bytes]) -> Described:
        """Adds all of ``file``, which can be read twice, and returns the descriptor by which others name it."""
        file.seek(0)
        hashed = hashlib.sha256()
        size = 0
        while chunk := file.read(_CHUNK_BYTES):
            hashed.update(chunk)
            size += len(chunk)
        digest = hashed.hexdigest()
        file.seek(0)
        if digest not in self._written:
            self._written.add(digest)
            self._put(f"blobs/sha256/{digest}", file, size)
        return {"mediaType": media_type, "digest": f"sha256:{digest}", "size": size}

    def add_json(self, media_type: str, document: object) -> Described:
        return self.add(media_type, io.BytesIO(_json(document)))

    def finish(self, config: Described, layers: Sequence[Described], *, platform: Mapping[str, str], name: str = "") -> None:
        """Writes the manifest and the index; ``name`` is what the image is called."""
        manifest = {"schemaVersion": 2, "mediaType": MANIFEST_TYPES[0], "config": config, "layers": layers}
        entry = {**self.add_json(MANIFEST_TYPES[0], manifest), "platform": platform}
        if name:
            entry["annotations"] = {NAME: name}
        for member, document in (
            ("index.json", {"schemaVersion": 2, "manifests": [entry]}),
            ("oci-layout", {"imageLayoutVersion": "1.0.0"}),
        ):
            data = _json(document)
            self._put(member, io.BytesIO(data), len(data))

    def _put(self, name: str, file: IO[bytes], size: int) -> None:
        member = tarfile.TarInfo(name)
        member.size = size
        self._tar.addfile(member, file)


def _json(document: object) -> bytes:
    return json.dumps(document, sort_keys=True, separators=(",", ":")).encode()
