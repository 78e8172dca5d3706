"""A namespace with a silent registry holds up no other's verification."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.node.shared_node import replica
from tests.unit.node.signatures import ANN, TableVerifier, signed_images
from tests.unit.node.world import World
from veil.host.agent.machine.image_pulls import ImageRequest
from veil.host.signatures.verifier import AT_ONCE, VERIFY_MAX_S, SignatureVerdict

pytestmark = pytest.mark.looptime


class SlowVerifier(TableVerifier):
    async def _ask_registry(self, image, signers) -> SignatureVerdict:
        return await asyncio.sleep(3600 if "slow" in image.image else 1, SignatureVerdict(ANN))


async def test_namespaces_take_turns_also_for_the_same_image(tmp_path: Path) -> None:
    images = signed_images(World(), SlowVerifier(tmp_path), ANN)

    def said(namespace: str, image: str) -> str:
        request, key = ImageRequest(f"ghcr.io/a/{image}", None, None, None), replica(namespace, "web").key
        refusal = images.refusal(request, "sha256:" + "a" * 64, key, lambda: None)
        return refusal.message if refusal else ""

    for image in (*(f"slow{number}" for number in range(AT_ONCE)), "web"):
        said("greedy", image)
    assert "are being verified" in said("modest", "web")
    await asyncio.sleep(1.5)
    assert said("modest", "web") == ""
    await asyncio.sleep(VERIFY_MAX_S)
    assert "not verified within 120 s" in said("greedy", "slow0")
    await images.verifier.close()
