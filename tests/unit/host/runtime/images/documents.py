"""Makes the documents of an OCI image, and a source that serves them."""

import json
from collections.abc import AsyncIterator
from typing import Any

from veil.host.runtime.images.oci import (
    CONFIG_TYPES,
    MANIFEST_TYPES,
    Descriptor,
    sha256,
)

BLOB = {"mediaType": CONFIG_TYPES[0], "digest": "sha256:" + "0" * 64, "size": 3}


class Documents:
    """A source that has documents and no blobs."""

    def __init__(self, root: Any, media_type: str = MANIFEST_TYPES[0], **others: bytes) -> None:
        self._root = root if isinstance(root, bytes) else json.dumps(root).encode()
        self._media_type = media_type
        self._others = list(others.values())

    async def root(self) -> tuple[bytes, str]:
        return self._root, self._media_type

    async def document(self, descriptor: Descriptor) -> bytes:
        return next((data for data in self._others if sha256(data) == descriptor.digest), b"{}")

    async def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        raise AssertionError
        yield b""


def manifest(**changes: Any) -> dict[str, Any]:
    return {"schemaVersion": 2, "config": BLOB, "layers": [BLOB], **changes}


def entry(data: bytes, arch: str) -> dict[str, Any]:
    platform = {"os": "linux", "architecture": arch}
    return {"mediaType": MANIFEST_TYPES[0], "digest": sha256(data), "size": len(data), "platform": platform}
