"""Key epochs and the cluster's policy are served as the registry has them, with their contents once these are here."""

import pytest

from tests.doubles.chain.registry import FAKE_PARTS
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order, signed
from tests.unit.secrecy.objects.world import EPOCH, cluster
from veil.base.types import Epoch, Obj
from veil.model.wire.codec import encode
from veil.model.wire.images import ImageList
from veil.model.wire.nodes import CircuitInfo, KeyEpoch
from veil.model.wire.policy import ClusterPolicy, changed
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader

pytestmark = pytest.mark.looptime


def published(epoch: int, committee: tuple[bytes, ...]) -> KeyEpoch:
    circuit = CircuitInfo(name="c", profile="default", shape="rank", candidates=4, server=bytes(32), client=bytes(32))
    return KeyEpoch(
        epoch=epoch,
        mode="threshold",
        parameters="plain",
        threshold=2,
        committee=committee,
        public_key=bytes(32),
        evaluation_keys=bytes(32),
        circuits=(circuit,),
        encoding=bytes(32),
        classes=(),
        known_input=bytes(32),
        max_decryptions=9,
        flooding_bits=7,
        shares=(),
    )


async def test_dealers_are_shown_only_with_their_signatures() -> None:
    async with cluster() as world:
        node, dealers = world.first, in_order()
        reader = ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh)
        for number, signers in ((2, dealers), (3, dealers[::-1])):
            epoch, _ = signed(drafted([node.identity.peer_id], dealers, number=number), signers, node.projection.cluster)
            await node.chain.publish_epoch(Epoch(number), await node.mesh.put(encode(epoch)), FAKE_PARTS)
        await world.settle()
        await reader.sync()
        real, forged = (node.store.get("KeyEpoch", "", f"epoch-{number}")["spec"] for number in (2, 3))
        assert (real["madeBy"], len(real["dealers"]), real["block"], forged) == ("SeveralDealers", 3, 77, {"epoch": 3})


async def test_they_follow_the_registry() -> None:
    async with cluster() as world:
        node = world.first
        reader = ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh)

        async def seen(kind: str) -> dict[str, Obj]:
            await world.settle()
            await reader.sync()
            return {obj["metadata"]["name"]: obj for obj in node.store.list(kind)}

        (policy,) = (await seen("ClusterPolicy")).values()
        assert policy["spec"]["images"] == {"allowed": "Every"}
        assert policy["spec"]["profile"] == "default"
        assert [obj["spec"] for obj in (await seen("KeyEpoch")).values()] == [{"epoch": 1}], "what was published is not here"

        digest = await node.mesh.put(encode(published(2, tuple(one.identity.peer_id for one in world.nodes))))
        await node.chain.publish_epoch(Epoch(2), digest, FAKE_PARTS)
        epochs = await seen("KeyEpoch")
        assert {name: obj["status"]["phase"] for name, obj in epochs.items()} == {"epoch-1": "Active", "epoch-2": "Next"}
        assert (len(epochs["epoch-2"]["spec"]["committee"]), epochs["epoch-2"]["spec"]["threshold"]) == (3, 2)
        assert epochs["epoch-2"]["spec"]["sealsMarks"] is False
        assert "one machine had the whole secret key" in epochs["epoch-2"]["spec"]["trust"]
        await node.chain.retire_epoch(EPOCH)
        epochs = await seen("KeyEpoch")
        assert {name: obj["status"]["phase"] for name, obj in epochs.items()} == {"epoch-1": "Retired", "epoch-2": "Active"}

        before = policy["status"]["policy"]
        images = ImageList(manifests=(b"m" * 32,))
        await node.chain.set_image_root(images.root, await node.mesh.put(encode(images)))
        await node.chain.set_policy(encode(changed(ClusterPolicy(), {"finality": "safe"})))
        (policy,) = (await seen("ClusterPolicy")).values()
        assert policy["spec"]["images"] == {"allowed": "Listed", "manifests": [f"sha256:{(b'm' * 32).hex()}"]}
        assert policy["spec"]["finality"] == "safe"
        assert policy["status"]["policy"] not in ("", before), "members that say this one follow"
        await node.chain.set_policy(b"of a later version")
        (policy,) = (await seen("ClusterPolicy")).values()
        assert policy["spec"].keys() == {"images"}
