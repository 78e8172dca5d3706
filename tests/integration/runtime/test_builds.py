"""What the tags of a template stand for, asked of a registry once for all replicas."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.runtime import FakeMachine, FakeRuntime
from tests.integration.runtime.image_registry import LOGIN, Registry, auths
from veil.base.types import SystemClock
from veil.host.agent.plan import builds as builds_module
from veil.host.agent.plan.builds import Builds, by_digest
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.ports import ContainerSpec

pytestmark = pytest.mark.runtime


def template(*images: str, login: str = "", **fields: Any) -> dict[str, Any]:
    made: dict[str, Any] = {"containers": [{"name": f"c{n}", "image": image, **fields} for n, image in enumerate(images)]}
    if login:
        made |= {
            "volumes": [{"name": "pull", "secret": {"files": {"config.json": login}}}],
            "imagePullSecrets": [{"name": "pull"}],
        }
    return made


@pytest.fixture
def runtime() -> FakeRuntime:
    """Of which only the list of its images counts here."""
    runtime = FakeRuntime(FakeMachine(SystemClock()))
    runtime.name = "containerd"
    return runtime


async def test_a_tag_stands_for_one_build_until_the_next_template(runtime: FakeRuntime, registry: Registry) -> None:
    builds, app = Builds(runtime, Registries()), f"{registry.address}/a/b"
    first = await builds.of(template(f"{app}:1", f"{app}:multi"), {}, needs_login=False, own=True)
    assert set(first) == {f"{app}:1", f"{app}:multi"}
    assert all(digest in registry.manifests for digest in first.values())
    pushed = registry.push("1", "next")
    assert await builds.of(template(f"{app}:1"), {}, needs_login=False, own=True) == {f"{app}:1": pushed} != first


async def test_data_that_stays_is_no_reason_to_ask_nobody(runtime: FakeRuntime, registry: Registry) -> None:
    app, claim = f"{registry.address}/a/b:1", {"size": "1Gi", "uid": "0" * 32}
    made = template(app) | {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    assert set(
        await Builds(runtime, Registries()).of(made, {"PersistentVolumeClaim": {"data": claim}}, needs_login=False, own=True)
    ) == {app}


async def test_nobody_is_asked_what_no_registry_can_move(runtime: FakeRuntime, registry: Registry, archive: Path) -> None:
    builds, app = Builds(runtime, Registries()), f"{registry.address}/a/b"
    await runtime.import_image(f"{app}:1", archive)
    for made in (
        template(f"{app}:1", "veil.dev/app:1", f"{app}@sha256:{'0' * 64}"),
        template(f"{app}:multi", imagePullPolicy="Never"),
    ):
        assert await builds.of(made, {}, needs_login=False, own=True) == {}
    assert registry.asked == []


async def test_a_confidential_template_is_asked_about_with_its_own_login_alone(runtime: FakeRuntime, registry: Registry) -> None:
    builds, app = Builds(runtime, Registries()), f"{registry.address}/a/b:1"
    assert await builds.of(template(app), {}, needs_login=True, own=True) == {}
    assert registry.asked == []
    registry.wants_basic = LOGIN
    assert await builds.of(template(app), {}, needs_login=False, own=True) == {}
    assert set(await builds.of(template(app, login=auths(registry)), {}, needs_login=True, own=True)) == {app}


async def test_nobody_waits_long_for_a_registry(
    runtime: FakeRuntime, registry: Registry, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(builds_module, "ASK_TIMEOUT_S", 0.2)
    registry.silent = True
    assert await Builds(runtime, Registries()).of(template(f"{registry.address}/a/b:1"), {}, needs_login=False, own=True) == {}


async def test_a_push_between_the_starts_of_two_replicas_gives_no_second_build(
    connect_containerd: Callable[[], ContainerdRuntime], registry: Registry, tmp_path: Path
) -> None:
    """On two nodes, of which the second has the tag's newer build already."""
    app, nodes, out = f"{registry.address}/a/b:1", [], tmp_path / "out"
    for number in range(2):
        nodes.append(node := connect_containerd())
        node._namespace = f"builds-{number}"
        await node.start_driver()
    try:
        admitted = template(app)
        found = await Builds(nodes[0], Registries()).of(admitted, {}, needs_login=False, own=True)
        (container,) = by_digest(admitted, found)["containers"]
        first = await nodes[0].pull(container["image"])
        newer = registry.push("1", "next")
        assert await nodes[1].pull(app) == newer
        assert await nodes[1].pull(container["image"]) == first != newer
        made = await nodes[1].create(ContainerSpec(id="a", image=container["image"], command=("true",), stdout=out, stderr=out))
        assert made.manifest == first
        await nodes[1].delete("a")
        restarted = by_digest(admitted, await Builds(nodes[1], Registries()).of(admitted, {}, needs_login=False, own=True))
        assert {await node.pull(restarted["containers"][0]["image"]) for node in nodes} == {newer}
    finally:
        for node in nodes:
            await node.close()
