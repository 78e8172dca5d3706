"""What placement sees of the cluster's policy."""

from tests.unit.node.world import World
from veil.model.wire.codec import encode
from veil.model.wire.policy import ClusterPolicy, changed


async def test_a_cluster_has_a_channel_while_its_policy_names_one() -> None:
    world = await World().start()
    assert not world.view.policy().has_channel
    for channel in (b"c" * 20, b""):
        world.write(lambda writer, named=channel: writer.put_policy(encode(changed(ClusterPolicy(), {"channel": named}))))
        assert world.view.policy().has_channel == bool(channel)
