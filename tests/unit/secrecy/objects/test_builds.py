"""What a template's tags stand for is found out once, and goes to all replicas with the template."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.doubles.api import a_workload
from tests.unit.secrecy.access.whole_node import whole_node
from tests.unit.secrecy.objects.world import World, cluster, envelope_of, valid
from veil.base.types import Digest, Obj
from veil.host.agent.plan.builds import by_digest
from veil.model.manifest.references import Objects
from veil.model.wire.codec import decode
from veil.model.wire.objects import Body, SealedPart
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.model.wire.sealed import home_key, open_part

TAG = "registry.example/app:1"


class Registry:
    """Each question finds a newer build."""

    def __init__(self) -> None:
        self.asked = 0

    async def builds(self, namespace: str, template: Obj, contents: Objects, confidential: bool) -> dict[str, str]:
        self.asked += 1
        return {TAG: f"sha256:{self.asked:064x}"}


def workload(*, confidential: bool, note: str = "", **spec: Any) -> Obj:
    obj = a_workload(confidential=confidential, **spec)
    obj["spec"]["template"]["containers"][0] |= {"image": TAG, "args": [note]}
    return obj


async def image(world: World) -> str:
    """What a node runs by what was published."""
    envelope = envelope_of(world.first)
    if envelope.template:
        part = decode(await world.first.mesh.get(Digest(envelope.template)), SealedPart)
        body = decode(open_part(part, home_key(part, world.first.identity, b"")), Body)
    else:
        body = decode(await world.first.mesh.get(Digest(envelope.body)), Body)
    return str(by_digest(body.spec["template"], body.spec["images"])["containers"][0]["image"])


@pytest.fixture
async def world() -> AsyncIterator[World]:
    async with cluster() as started:
        yield started


@pytest.mark.parametrize("confidential", [False, True])
async def test_all_replicas_run_one_build_until_the_next_template(world: World, confidential: bool) -> None:
    registry = Registry()
    world.builds = registry.builds
    live = await world.first.writer.apply(valid(workload(confidential=confidential)), None)
    first = await image(world)
    assert first == f"{TAG}@sha256:{1:064x}"
    assert live["spec"]["template"]["containers"][0]["image"] == TAG, "people see what they wrote"
    before = envelope_of(world.first)
    live = await world.first.writer.apply(valid(workload(confidential=confidential, replicas=5)), live)
    after = envelope_of(world.first)
    assert (await image(world), registry.asked) == (first, 1), "more replicas are no reason to ask"
    assert (after.body, after.template) == (before.body, before.template), "nor a rollout"
    await world.first.writer.apply(valid(workload(confidential=confidential, note="again")), live)
    assert await image(world) == f"{TAG}@sha256:{2:064x}"


async def test_a_template_of_an_earlier_release_is_left_as_it_is(world: World) -> None:
    live = await world.first.writer.apply(valid(workload(confidential=False)), None)
    before = envelope_of(world.first)
    world.builds = Registry().builds
    await world.first.writer.apply(valid(workload(confidential=False, replicas=5)), live)
    assert envelope_of(world.first).body == before.body


def test_what_is_never_pulled_stays_what_was_loaded() -> None:
    """Also where another container of the template has the same image from its registry."""
    containers = [{"image": TAG, "imagePullPolicy": "Never"}, {"image": TAG}]
    loaded, pulled = by_digest({"containers": containers}, {TAG: "sha256:1"})["containers"]
    assert (loaded["image"], pulled["image"]) == (TAG, f"{TAG}@sha256:1")


@pytest.mark.parametrize("is_default", [True, False])
async def test_a_cluster_that_seals_by_default_pins_tags_without_a_login(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_default: bool
) -> None:
    async with whole_node(tmp_path) as whole:
        whole.world.write(lambda writer: writer.put_policy(write_policy(replace(NEW_CLUSTER, sealed_by_default=is_default))))
        monkeypatch.setattr(whole.node.replicas.hosting.builds, "of", asked := AsyncMock(return_value={}))
        await whole.node.writers.writer._sealer.with_builds(valid(workload(confidential=True)), None, None)
    assert asked.call_args.kwargs["needs_login"] is not is_default
