"""Remembers the manifests that registries have sent, so that a HEAD can stand for the next GET.

Docker Hub counts each GET of a manifest against a limit for the node's address, and no HEAD. The registry is still asked each
time, with the caller's login: what is kept here gives no caller an image that the registry refuses it.
"""

from veil.base.bounded_dict import BoundedDict

MANIFESTS_MAX = 128
"""How many are kept. Those that were used longest ago go first."""

MANIFEST_MAX_BYTES = 64 << 10
"""A larger one is fetched each time. An index of 16 entries has some 10 KB."""


class KnownManifests:
    """Keeps manifests and indexes with their media types, by their URLs."""

    def __init__(self) -> None:
        self._manifests = BoundedDict[str, tuple[bytes, str]](MANIFESTS_MAX)

    def get(self, url: str) -> tuple[bytes, str] | None:
        if url in self._manifests:
            self._manifests.move_to_end(url)
        return self._manifests.get(url)

    def put(self, url: str, raw: bytes, media_type: str) -> None:
        if len(raw) <= MANIFEST_MAX_BYTES:
            self._manifests[url] = raw, media_type
