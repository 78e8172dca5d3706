"""Which image a stranger's pod gets, once the node has read its manifest from a registry on loopback."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from aiohttp import web

from tests.doubles.clocks import LoopClock
from tests.doubles.image_registry import ManifestRegistry, manifest_registry
from tests.unit.features.kubernetes_member.objects.instances import HERE, container, instance_of, pod_of, workload
from veil.features.kubernetes_member.instances import image_pins
from veil.features.kubernetes_member.instances.starts import PodSetup, PodStarts
from veil.features.kubernetes_member.instances.views import InstanceView
from veil.features.kubernetes_member.objects.planning import plan_for_pod

LISTED = ("127.0.0.1",)


@pytest.fixture
async def registry() -> AsyncIterator[ManifestRegistry]:
    async with manifest_registry() as one:
        yield one


async def pinned() -> None:
    await asyncio.gather(*(task for task in asyncio.all_tasks() if task.get_name().startswith("pin ")), return_exceptions=True)


async def started(image: str, *, own: bool = False, listed: tuple[str, ...] = LISTED) -> str:
    """Returns the image of the pod, or why there is none."""
    desired, workloads, networks = (
        instance_of(workload({"containers": [container(image=image)]}), own=own),
        AsyncMock(),
        AsyncMock(),
    )
    networks.prepare.return_value = SimpleNamespace(applied=dict, address="10.0.0.1")
    starts = PodStarts(workloads, LoopClock(), PodSetup(surroundings=replace(HERE, registry_hosts=listed), networks=networks))
    for _ in range(2):
        delay = await starts.start(desired, plan_for_pod(desired, "member"), "template", InstanceView())
        if workloads.create.called:
            return pod_of(workloads.create.call_args.args[0])["containers"][0]["image"]
        await pinned()
    assert (delay.reason, delay.hindrance) == ("ImagePullBackOff", None)
    return delay.message.removeprefix(f"image {image}: ")


async def test_a_strangers_pod_gets_the_manifest_that_the_node_has_read(registry: ManifestRegistry) -> None:
    image = f"{registry.address}/a/b:1"
    assert "does not have it" in await started(image)
    digest = registry.push("1", urls=[], annotations={"urls": "a text"})
    assert (await started(image, own=True), registry.sent) == (image, [])
    assert await started(image) == f"{image}@{digest}"


@pytest.mark.parametrize("name", ["urls", "URLs", "urlſ"])
async def test_a_manifest_with_urls_reaches_no_kubelet(registry: ManifestRegistry, name: str) -> None:
    registry.push("1", **{name: [f"http://{registry.address}/layer"]})
    assert await started(f"{registry.address}/a/b:1") == "its manifest has urls"


@pytest.mark.parametrize("manifest", [b'{"layers": [{"urls": ["u"]}], "layers": [{}]}', b'{"layers": [], "Manifests": [{}]}'])
def test_what_only_go_would_read(manifest: bytes) -> None:
    assert image_pins.leads_elsewhere(manifest)


async def test_junk_and_slowness_start_nothing(registry: ManifestRegistry, monkeypatch: pytest.MonkeyPatch) -> None:
    registry.manifests["junk"] = b'{"manifests": [{"platform": 1}]}'
    assert "its index has a malformed platform" in await started(f"{registry.address}/a/b:junk")
    registry.push("1")
    monkeypatch.setattr(image_pins, "PIN_MAX_S", 0)
    assert await started(f"{registry.address}/a/b:1") == "its manifest cannot be read"


async def test_only_a_listed_registry_may_be_out_of_reach(registry: ManifestRegistry, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.runtime.images.registry.ATTEMPTS", 1)
    monkeypatch.setattr("veil.features.kubernetes_member.objects.images.PUBLIC_REGISTRIES", {registry.address})
    registry.instead = lambda request: request.transport.abort() or web.Response()
    image = f"{registry.address}/a/b:1"
    assert await started(image) == image
    assert await started(image, listed=()) == "this node cannot reach its registry"


async def test_another_template_gets_pins_of_its_own(registry: ManifestRegistry) -> None:
    pins = image_pins.ImagePins(LISTED)
    for tag in "12":
        digest = registry.push(tag, size=int(tag))
        desired = instance_of(
            workload({"initContainers": [container("first", image=f"{registry.address}/a/b:{tag}")]}), own=False
        )
        plan = plan_for_pod(desired, "member")
        assert pins.of(desired.key, plan) is None
        await pinned()
        assert list(pins.of(desired.key, plan).values()) == [digest]
