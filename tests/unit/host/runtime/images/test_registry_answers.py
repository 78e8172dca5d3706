"""What the client makes of a registry's answers, and how many counted requests it needs."""

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager

import pytest
from aiohttp import web

from tests.doubles.image_registry import ManifestRegistry, manifest_registry
from veil.errors import DigestMismatch, ImageUnavailable
from veil.host.runtime.images.known_manifests import MANIFEST_MAX_BYTES, MANIFESTS_MAX, KnownManifests
from veil.host.runtime.images.oci import MAX_MANIFEST_BYTES, Descriptor, resolve, sha256
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.images.registry import ANSWER_MAX_BYTES, RegistrySource, _challenges
from veil.host.signatures.stored import signatures_of

TOKEN = b'{"token": null, "access_token": "t"}'


@pytest.fixture
async def registry() -> AsyncIterator[ManifestRegistry]:
    async with manifest_registry() as one:
        yield one


def source_of(registry: ManifestRegistry, node: Registries | None = None) -> AbstractAsyncContextManager[RegistrySource]:
    return (node or Registries()).source(parse_reference(f"{registry.address}/a/b:latest"), None, trusted=True)


async def latest(registry: ManifestRegistry, node: Registries | None = None) -> str:
    async with source_of(registry, node) as source:
        return (await resolve(source, "latest")).descriptor.digest


def want_token(registry: ManifestRegistry, body: bytes) -> None:
    def answer(request: web.BaseRequest) -> web.Response | None:
        if request.path == "/token":
            return web.Response(body=body)
        challenge = {"WWW-Authenticate": f'Bearer realm="http://{registry.address}/token"'}
        return None if request.headers.get("Authorization") == "Bearer t" else web.Response(status=401, headers=challenge)

    registry.instead = answer


async def test_the_answer_with_a_token_is_bounded(registry: ManifestRegistry) -> None:
    digest = registry.push("latest")
    want_token(registry, TOKEN.ljust(ANSWER_MAX_BYTES))
    assert await latest(registry) == digest
    want_token(registry, TOKEN.ljust(ANSWER_MAX_BYTES + 1))
    with pytest.raises(ImageUnavailable, match=f"over {ANSWER_MAX_BYTES} bytes"):
        await latest(registry)


@pytest.mark.parametrize(
    "body", [b"", b"[]", b"{}", b'{"token": 1}', b'{"token": "a\\nb"}', b'{"token": "\xff"}', b'{"a":' + b"[" * 50_000], ids=len
)
async def test_junk_in_place_of_a_token(registry: ManifestRegistry, body: bytes) -> None:
    want_token(registry, body)
    with pytest.raises(ImageUnavailable, match="no token"):
        await latest(registry)


async def test_manifests_and_blobs_are_bounded(registry: ManifestRegistry) -> None:
    registry.instead = lambda request: web.Response(body=bytes(MAX_MANIFEST_BYTES + 1))
    async with source_of(registry) as source:
        with pytest.raises(ImageUnavailable, match="a manifest of over"):
            await source.root()
        with pytest.raises(DigestMismatch, match="longer than its 4 bytes"):
            await anext(source.blob(Descriptor("", sha256(b"blob"), 4)))


@pytest.mark.parametrize("location", ["https://[", "https://127.0.0.1:port/", "https://127.1:{port}/"])
async def test_a_redirect_to_what_is_no_server(registry: ManifestRegistry, location: str) -> None:
    headers = {"Location": location.format(port=registry.address.partition(":")[2])}
    registry.instead = lambda request: web.Response(status=307, headers=headers)
    with pytest.raises(ImageUnavailable, match=r"not a URL|neither a host name"):
        await latest(registry)


async def test_a_server_that_the_registry_redirects_to_cannot_ask_for_the_login(registry: ManifestRegistry) -> None:
    async with manifest_registry() as other:
        digest = other.push("latest")
        want_token(other, TOKEN)
        assert await latest(other) == digest
        registry.instead = lambda request: web.Response(status=307, headers={"Location": f"http://{other.address}{request.path}"})
        asked: list[str] = []
        answer = other.instead
        other.instead = lambda request: asked.append(request.path) or answer(request)
        with pytest.raises(ImageUnavailable):
            await latest(registry)
        assert asked
        assert "/token" not in asked


def test_a_long_challenge_is_read_in_one_pass() -> None:
    """A pattern that starts again at each letter would need hours."""
    assert _challenges(["Bearer a=b " + "x" * 2_000_000]) == {"bearer": {"a": "b"}}


async def test_a_tag_is_fetched_again_only_when_it_has_moved(registry: ManifestRegistry) -> None:
    node, first = Registries(), registry.push("latest")
    want_token(registry, TOKEN)
    assert [await latest(registry, node) for _ in range(3)] == [first] * 3
    second = registry.push("latest", size=5)
    assert await latest(registry, node) == second
    assert registry.sent == ["latest", first, "latest", second]


async def test_checks_of_an_unsigned_image_fetch_its_manifests_once(registry: ManifestRegistry) -> None:
    node, digest = Registries(), registry.push("latest")
    for _ in range(3):
        async with source_of(registry, node) as source:
            assert [one.bundles async for one in signatures_of(source, "latest", digest)] == [(), ()]
    assert registry.sent == ["latest", digest]


async def test_a_known_manifest_needs_the_registrys_word(registry: ManifestRegistry) -> None:
    node, digest = Registries(), registry.push("latest")
    await latest(registry, node)
    registry.instead = lambda request: web.Response(status=405) if request.method == "HEAD" else None
    assert await latest(registry, node) == digest
    registry.instead = lambda request: web.json_response({"errors": [{"code": "DENIED"}]}, status=403)
    with pytest.raises(ImageUnavailable, match="DENIED"):
        await latest(registry, node)


def test_known_manifests_are_bounded() -> None:
    known = KnownManifests()
    for number in range(MANIFESTS_MAX + 1):
        known.put(str(number), b"{}", "")
        known.get("0")
    known.put("large", bytes(MANIFEST_MAX_BYTES + 1), "")
    assert [url for url in ("0", "1", "2", "large") if known.get(url)] == ["0", "2"]
