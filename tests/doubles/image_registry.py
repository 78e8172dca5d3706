"""A registry on loopback that has manifests only, and notes each request."""

import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from aiohttp import test_utils, web

from veil.host.runtime.images.oci import architecture, sha256

BLOB = {"digest": sha256(b"blob"), "size": 4}


class ManifestRegistry:
    """``instead`` may answer a request in the registry's place."""

    def __init__(self) -> None:
        self.address = ""
        self.manifests: dict[str, bytes] = {}
        self.sent: list[str] = []
        """The manifests that a GET has fetched: what Docker Hub counts."""
        self.instead: Callable[[web.BaseRequest], web.Response | None] = lambda request: None

    def push(self, tag: str, **layer: Any) -> str:
        """Stores an index under ``tag``, and returns the digest of its one manifest."""
        manifest = json.dumps({"config": BLOB, "layers": [BLOB | layer]}).encode()
        entry = {"digest": sha256(manifest), "size": len(manifest), "platform": {"architecture": architecture()}}
        self.manifests |= {sha256(manifest): manifest, tag: json.dumps({"manifests": [entry]}).encode()}
        return sha256(manifest)

    async def answer(self, request: web.BaseRequest) -> web.Response:
        if (answer := self.instead(request)) is not None:
            return answer
        if (name := request.path.removeprefix("/v2/a/b/manifests/")) not in self.manifests:
            return web.Response(status=404)
        self.sent += [name] if request.method == "GET" else []
        return web.Response(body=self.manifests[name], headers={"Docker-Content-Digest": sha256(self.manifests[name])})


@asynccontextmanager
async def manifest_registry() -> AsyncIterator[ManifestRegistry]:
    registry = ManifestRegistry()
    async with test_utils.RawTestServer(registry.answer) as server:
        registry.address = f"127.0.0.1:{server.port}"
        yield registry
