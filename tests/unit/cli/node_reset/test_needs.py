"""A reset warns of what only this machine has, by the node's own store."""

from pathlib import Path

from tests.unit.cli.node_reset.commands import make_node
from tests.unit.node.world import World
from tests.unit.secrecy.access.questions import example_with
from veil.base.identity import Identity
from veil.base.types import Address
from veil.cli.node_reset.needs import cluster_needs
from veil.cluster.mesh.blobs import BlobStore
from veil.model.store.projection import Projection
from veil.model.store.rows import EpochRow
from veil.model.wire.claims import home_name
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import object_id


async def test_it_names_namespaces_without_another_home_and_guests_with_claims(tmp_path: Path) -> None:
    world = await World(Identity.load(make_node(tmp_path) / "peer.key")).start()
    world.projection = Projection(tmp_path / "store.db", world.chain.cluster)
    world.register(world.identity, name="clinic")
    own, other = world.identity.peer_id, world.other.peer_id
    for name, homes in {"alone": [own], "paired": [own, other], "lab": [other], "city": [other]}.items():
        await world.namespace(*homes, name=name)
    for name in ("lab", "city"):
        world.transfer(Address("0x" + "77" * 20), name)
    for name in ("paired", "lab"):
        (tmp_path / "claims" / home_name(object_id(name, "db"), "1", "")).mkdir(parents=True)
    guest, home = sorted(await cluster_needs(tmp_path))
    assert "the guest lab has claims" in guest
    assert "only home node of the namespace alone" in home
    world.register(world.other, status="Gone")
    world.projection.close()
    assert "namespace paired" in "".join(await cluster_needs(tmp_path))


async def test_it_names_a_key_share_only_on_its_holder(tmp_path: Path) -> None:
    world = World(Identity.load(make_node(tmp_path) / "peer.key"))
    world.projection = Projection(tmp_path / "store.db", world.chain.cluster)
    world.register(world.identity)
    for number, holder in enumerate((world.other, world.identity), 1):
        epoch = example_with(KeyEpoch, epoch=number, committee=(holder.peer_id,), threshold=1)
        row = EpochRow(epoch=number, digest=BlobStore(tmp_path / "blobs").put(encode(epoch)), active=True)
        world.write(lambda writer, row=row: writer.put_epoch(row))
    world.projection.close()
    (need,) = await cluster_needs(tmp_path)
    assert "1 of 1 shares of key epoch 2" in need
