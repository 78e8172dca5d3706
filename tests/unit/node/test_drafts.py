"""Drafts of the image list: the call that somebody else signs, and the list behind it. The chain answers from here."""

from typing import Any
from unittest.mock import Mock

import pytest
from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from tests.unit.node.world import World
from veil.api.drafts import ImageChange, SettingsChange, respond
from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.chain.records import role_id
from veil.cluster.chain.reverts import REVERTED
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import Forbidden, InvalidInput, Unavailable
from veil.model.store.rows import ImagesRow
from veil.model.wire.codec import encode, sha256
from veil.model.wire.images import ImageList
from veil.model.wire.policy import ClusterPolicy, changed, write_policy
from veil.node.drafts import PolicyDrafts

pytestmark = pytest.mark.unit
REGISTRY, SOMEBODY = Address("0x" + "55" * 20), Address("0x" + "ab" * 20)
GOOD, OTHER = b"\1" * 32, b"\2" * 32


def text(manifest: bytes) -> str:
    return f"sha256:{manifest.hex()}"


@pytest.fixture
async def world() -> World:
    return await World().start()


@pytest.fixture
def chain() -> RegistryChain:
    return RegistryChain("http://chain.invalid", REGISTRY, LocalSigner.generate())


async def test_a_draft_has_the_call_and_the_list_is_here_for_others(world: World, chain: RegistryChain) -> None:
    drafts = PolicyDrafts(chain, world.projection, world.mesh)
    found = await drafts.draft(ImageChange(allow=(f"app:1@{text(OTHER)}", text(GOOD))), None)
    wanted = ImageList(manifests=(GOOD, OTHER))
    assert found["spec"] == {"images": {"allowed": "Listed", "manifests": [text(GOOD), text(OTHER)]}}
    assert await world.mesh.get(sha256(encode(wanted))) == encode(wanted)
    assert found["call"]["data"] == "0x" + chain.encode("setImageRoot", wanted.root, sha256(encode(wanted))).hex()
    assert found["call"]["to"] == found["safe"]["transactions"][0]["to"] == REGISTRY
    assert "setImageRoot" in found["call"]["text"]


async def test_it_changes_what_the_registry_allows_now(world: World, chain: RegistryChain) -> None:
    drafts = PolicyDrafts(chain, world.projection, world.mesh)
    there = ImageList(manifests=(GOOD,))
    world.write(lambda writer: writer.put_images(ImagesRow(root=there.root, images=sha256(encode(there)))))
    with pytest.raises(Unavailable, match="no "):
        await drafts.draft(ImageChange(allow=(text(OTHER),)), None)
    await world.far.put(encode(there))
    more = await drafts.draft(ImageChange(allow=(text(OTHER),)), None)
    assert more["spec"]["images"]["manifests"] == [text(GOOD), text(OTHER)]
    with pytest.raises(InvalidInput, match="every image"):
        await drafts.draft(ImageChange(refuse=(text(GOOD),)), None)
    assert (await drafts.draft(ImageChange(every=True), None))["spec"] == {"images": {"allowed": "Every"}}


async def test_settings_are_changed_and_the_rest_stays(world: World, chain: RegistryChain) -> None:
    drafts = PolicyDrafts(chain, world.projection, world.mesh)
    found = await drafts.draft(SettingsChange(profile="precise", min_candidates=4), None)
    assert (found["spec"]["profile"], found["spec"]["minCandidates"], found["spec"]["replicasPerHour"]) == ("precise", 4, 8)
    wanted = write_policy(changed(ClusterPolicy(), {"profile": "precise", "min_candidates": 4}))
    assert found["call"]["data"] == "0x" + chain.encode("setClusterPolicy", wanted).hex()
    for wrong in (SettingsChange(min_candidates=0), SettingsChange(transcript_retention_s=-1), SettingsChange()):
        with pytest.raises(InvalidInput):
            await drafts.draft(wrong, None)


async def test_who_may_not_sign_is_told_before_the_wallet_opens(world: World, chain: RegistryChain) -> None:
    selector = keccak(b"AccessControlUnauthorizedAccount(address,bytes32)")[:4]
    revert = selector + abi_encode(["address", "bytes32"], [SOMEBODY, role_id("POLICY_ADMIN")])

    async def call(kind: Any, method: str, asked: dict[str, str], block: str) -> str:
        assert (method, asked["from"].lower()) == ("eth_call", SOMEBODY)
        raise RpcRefused(method, REVERTED, "execution reverted", revert)

    chain.endpoints = Mock(current=lambda: Mock(call=call))
    drafts = PolicyDrafts(chain, world.projection, world.mesh)
    with pytest.raises(Forbidden, match="POLICY_ADMIN"):
        await drafts.draft(ImageChange(allow=(text(GOOD),)), SOMEBODY)
    with pytest.raises(InvalidInput, match="not an account"):
        await drafts.draft(ImageChange(allow=(text(GOOD),)), Address("somebody"))


@pytest.mark.parametrize(
    "body", [{}, {"images": {"alow": []}}, {"images": {"allow": "sha256:"}}, {"images": {}, "settings": {}}, []]
)
async def test_what_is_no_draft_is_refused_with_the_form(body: Any) -> None:
    with pytest.raises(InvalidInput, match="invalid policy draft") as refused:
        await respond(Mock(), body)
    assert "allow" in refused.value.hint
