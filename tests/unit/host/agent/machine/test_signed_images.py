"""The agent starts only what the signers of the cluster and of the node have signed."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from tests.unit.node.signatures import ANN, BOB, TableVerifier, signed_images, trust
from tests.unit.node.world import World
from veil.host.agent.status import IMAGE_NOT_SIGNED, IMAGE_NOT_VERIFIED, IMAGE_REFUSED_BY_NODE
from veil.host.signatures.signers import ImageSigner
from veil.node.allowed_images import AllowedImages

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world() -> World:
    return await World().start()


@pytest.fixture
def verifier(tmp_path: Path) -> TableVerifier:
    return TableVerifier(tmp_path / "verified")


async def rule(host: Any, world: World, verifier: TableVerifier, *own: ImageSigner) -> str:
    """Gives the agent the node's rules, and returns the digest of the Instances' image."""
    host.agent._images._policy = AllowedImages(world.projection, world.mesh, signed_images(world, verifier, *own))
    return str(await host.runtime.pull("app:1"))


async def test_an_image_starts_once_a_signer_of_the_cluster_has_signed_it(
    host: Any, world: World, verifier: TableVerifier
) -> None:
    digest = await rule(host, world, verifier)
    verifier.signed = {(digest, BOB), ("sha256:" + "0" * 64, ANN)}
    trust(world, ANN)
    host.want(host.instance())
    await host.until(lambda: host.status().reason == IMAGE_NOT_SIGNED)
    assert host.status().message.startswith(f"the cluster requires an image signed by {ANN.words}: it has no signature")
    await asyncio.sleep(120)
    assert (host.count("create"), host.agent.given_up) == (0, frozenset())
    verifier.signed.add((digest, ANN))
    await host.until(lambda: host.status().phase == "Running", 60)


async def test_a_node_that_alone_refuses_an_image_gives_the_replica_up(host: Any, world: World, verifier: TableVerifier) -> None:
    digest = await rule(host, world, verifier, BOB)
    verifier.signed = {(digest, ANN)}
    trust(world, ANN)
    host.want(wanted := host.instance())
    await host.until(lambda: host.status().reason == IMAGE_REFUSED_BY_NODE)
    assert (BOB.words in host.status().message, host.count("create"), host.agent.given_up) == (True, 0, {wanted.key})
    verifier.signed.add((digest, BOB))
    await host.until(lambda: host.status().phase == "Running", 60)
    assert not host.agent.given_up


async def test_a_registry_that_is_away_holds_up_only_what_was_never_verified(
    host: Any, world: World, verifier: TableVerifier
) -> None:
    verifier.signed, verifier.is_away = {(await rule(host, world, verifier), ANN)}, True
    trust(world, ANN)
    host.want(host.instance())
    await host.until(lambda: host.status().reason == IMAGE_NOT_VERIFIED)
    verifier.is_away = False
    await host.until(lambda: host.status().phase == "Running", 60)
    verifier.is_away = True
    await asyncio.sleep(120)
    host.machine.finish(host.id(1), 1)
    await host.until(lambda: host.count("start") == 2, 60)


async def test_a_removed_signer_counts_for_the_next_start(host: Any, world: World, verifier: TableVerifier) -> None:
    verifier.signed = {(await rule(host, world, verifier), ANN)}
    trust(world, ANN, BOB)
    host.want(host.instance())
    await host.until(lambda: host.status().phase == "Running")
    trust(world, BOB)
    await asyncio.sleep(120)
    assert host.running() == {host.id(1)}
    host.machine.finish(host.id(1), 1)
    await host.until(lambda: host.status().reason == IMAGE_NOT_SIGNED, 60)
    assert host.count("start") == 1
