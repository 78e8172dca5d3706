"""Remembers the manifests that registries have sent, so that a HEAD can stand for the next GET.

Docker Hub counts each GET of a manifest against a limit for the node's address, and no HEAD. The registry is still asked each
time, with the caller's login: what is kept here gives no caller an image that the registry refuses it.
"""

MANIFESTS_MAX = 128
"""How many are kept. Those that were used longest ago go first."""

MANIFEST_MAX_BYTES = 64 << 10
"""A larger one is fetched each time. An index of 16 entries has some 10 KB."""


class KnownManifests:
    """Keeps manifests and indexes with their media types, by their URLs."""

    def __init__(self) -> None:
        self._kept: dict[str, tuple[bytes, str]] = {}

    def get(self, url: str) -> tuple[bytes, str] | None:
        if (manifest := self._kept.pop(url, None)) is not None:
            self._kept[url] = manifest
        return manifest

    def put(self, url: str, raw: bytes, media_type: str) -> None:
        if len(raw) <= MANIFEST_MAX_BYTES:
            self._kept[url] = raw, media_type
        if len(self._kept) > MANIFESTS_MAX:
            del self._kept[next(iter(self._kept))]
