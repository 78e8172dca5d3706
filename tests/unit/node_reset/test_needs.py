"""A reset warns of what only this machine has, by the node's own store."""

from pathlib import Path

from tests.unit.node.world import World
from tests.unit.node_reset.commands import make_node
from veil.identity import Identity
from veil.node_reset.needs import cluster_needs
from veil.store.projection import Projection
from veil.types import Address
from veil.wire.claims import home_name
from veil.wire.objects import object_id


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
