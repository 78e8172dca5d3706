"""A node asks its mirrors before a registry, and gives each only its own login."""

import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from aiohttp import web

from tests.doubles.image_registry import ManifestRegistry, manifest_registry
from veil.base.durable import replace_file
from veil.base.settings.values import mirrors
from veil.base.types import Secret
from veil.errors import ImageUnavailable
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.oci import resolve
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.images.registries import Registries

TENANT, OPERATOR = RegistryLogin("tenant", Secret(b"t")), RegistryLogin("operator", Secret(b"o"))


@pytest.fixture
async def registry() -> AsyncIterator[ManifestRegistry]:
    async with manifest_registry() as server:
        yield server


@pytest.fixture
async def mirror() -> AsyncIterator[ManifestRegistry]:
    async with manifest_registry() as server:
        yield server


async def digest_of(node: Registries, image: str, *, trusted: bool) -> str:
    async with node.source(parse_reference(image), TENANT, trusted=trusted) as source:
        return (await resolve(source, image)).descriptor.digest


def logins_at(server: ManifestRegistry) -> set[str]:
    """Has the server ask for a login, and returns those that it will get."""
    seen: set[str] = set()

    def challenge(request: web.BaseRequest) -> web.Response | None:
        if "Authorization" not in request.headers:
            return web.Response(status=401, headers={"WWW-Authenticate": 'Basic realm="r"'})
        seen.add(request.headers["Authorization"])
        return None

    server.instead = challenge
    return seen


async def test_mirrors_are_asked_in_order_under_their_paths(registry: ManifestRegistry, mirror: ManifestRegistry) -> None:
    asked: list[tuple[str, str]] = []
    mirror.instead = lambda request: asked.append((request.path, request.query["ns"]))
    url, name = f"http://{mirror.address}", registry.address
    node = Registries(mirrors=mirrors(f"*={url}/rest,{name}={url}/empty/,{name}={url}/v2/a"))
    digest = mirror.push("1")
    assert await digest_of(node, f"{name}/b:1", trusted=True) == digest
    assert asked[:2] == [("/v2/empty/b/manifests/1", name), ("/v2/a/b/manifests/1", name)]


async def test_a_false_or_closed_mirror_is_passed(registry: ManifestRegistry, mirror: ManifestRegistry) -> None:
    node, digest = Registries(mirrors=mirrors(f"*=http://{mirror.address}")), registry.push("1")
    mirror.manifests[digest] = mirror.manifests[mirror.push("1", size=5)]
    assert await digest_of(node, f"{registry.address}/a/b@{digest}", trusted=True) == digest
    with pytest.raises(ImageUnavailable, match="not a public server"):
        await digest_of(node, f"{registry.address}/a/b:1", trusted=False)


async def test_each_gets_only_its_own_login(registry: ManifestRegistry, mirror: ManifestRegistry, tmp_path: Path) -> None:
    logins = {"auths": {mirror.address: {"username": "operator", "password": "o"}}}
    replace_file(tmp_path / "logins", json.dumps(logins).encode())
    node = Registries(logins=tmp_path / "logins", listed=("127.0.0.1",), mirrors=mirrors(f"*=http://{mirror.address}"))
    at_mirror, at_registry, image = logins_at(mirror), logins_at(registry), f"{registry.address}/a/b:1"
    original, mirrored = registry.push("1"), mirror.push("1", size=5)
    assert (await digest_of(node, image, trusted=False), at_mirror) == (original, set())
    assert await digest_of(node, image, trusted=True) == mirrored
    assert (at_mirror, at_registry) == ({OPERATOR.basic}, {TENANT.basic})
    assert not node.gives_to_all(parse_reference(image))


@pytest.mark.parametrize("text", ["https://m.example", "docker.io=m.example", "*=https://ann:word@m.example", "*=http://m/../a"])
def test_a_malformed_setting_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="REGISTRY=URL"):
        mirrors(text)
