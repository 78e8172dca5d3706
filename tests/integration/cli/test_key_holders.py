"""A member of the key committee leaves, or is removed, only once it is replaced or with --force."""

from collections.abc import AsyncIterator

import pytest

from tests.integration.cli.registry_place import Place
from veil.base.identity import Identity
from veil.base.settings.loading import load_settings
from veil.base.types import Address, Digest, Epoch, PeerId
from veil.cli.registry.registration import own_peer
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.records import EpochDigests
from veil.cluster.mesh.blobs import BlobStore
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch, prove_possession

pytestmark = pytest.mark.chain
SOME = Digest(b"d" * 32)


async def publish(place: Place, admin: RegistryChain, number: int, *committee: PeerId) -> Digest:
    """Publishes an epoch, which the node has fetched."""
    epoch = KeyEpoch(
        **dict.fromkeys(("public_key", "evaluation_keys", "encoding", "known_input"), SOME),
        epoch=number,
        mode="threshold",
        parameters="flooded",
        threshold=1,
        committee=committee,
        circuits=(),
        classes=(),
        max_decryptions=1,
        flooding_bits=1,
        shares=(),
    )
    digest = BlobStore(place.home / "blobs").put(encode(epoch))
    await admin.publish_epoch(Epoch(number), digest, EpochDigests.of(epoch))
    return digest


@pytest.fixture
async def admin(place: Place) -> AsyncIterator[RegistryChain]:
    """The administrator, once the node is a member."""
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    settings = load_settings(place.home, {})
    chain = RegistryChain(settings.rpc_urls, Address(settings.contract), place.admin_signer())
    await chain.start()
    yield chain
    await chain.close()


async def another_member(admin: RegistryChain) -> PeerId:
    other = Identity.generate()
    await admin.register_node_with_proof(other.peer_id, admin.operator, prove_possession(other, admin.cluster, admin.operator))
    await admin.approve_node(other.peer_id)
    return other.peer_id


async def test_a_holder_leaves_once_it_is_replaced(place: Place, admin: RegistryChain) -> None:
    own, other = own_peer(place.home), await another_member(admin)
    await publish(place, admin, 1, own, other)
    await place.refused(1, "holds a share of key epoch 1", "node", "leave")
    await place.refused(1, "holds a share of key epoch 1", "node", "leave", "--now")
    await place.refused(1, "--force", "node", "remove", place.peer, "--keystore", str(place.admin))
    await publish(place, admin, 2, other)
    await place.refused(1, "holds a share of key epoch 1", "node", "leave")
    await admin.activate_epoch(Epoch(2))
    await publish(place, admin, 3, own)
    await place.refused(1, "holds a share of key epoch 3", "node", "leave")
    await admin.retire_epoch(Epoch(3))
    code, out, err = await place.veil("node", "leave", "--dir", str(place.home))
    assert (code, "Leaving" in out, "warning" in err) == (0, True, False)


@pytest.mark.parametrize("how", ["forced to leave", "removed by force", "the last member", "epoch not fetched"])
async def test_a_holder_that_goes_all_the_same_is_warned(place: Place, admin: RegistryChain, how: str) -> None:
    if how != "the last member":
        await another_member(admin)
    digest = await publish(place, admin, 1, own_peer(place.home))
    if how == "epoch not fetched":
        BlobStore(place.home / "blobs").drop(digest)
    removal = ("remove", place.peer, "--keystore", str(place.admin))
    words = {"forced to leave": ("leave", "--force"), "removed by force": (*removal, "--force"), "the last member": ("leave",)}
    code, out, err = await place.veil("node", *words.get(how, removal), "--dir", str(place.home))
    assert (code, "Active" in out) == (0, False), err
    assert "warning: " in err
    assert "key epoch 1" in err
