"""A home node, and another node on which a replica is in trouble."""

from tests.doubles.clocks import LoopClock
from tests.unit.node.world import HELLO, World
from veil.base.identity import Identity
from veil.base.types import Generation, PeerId, ReplicaKey
from veil.model.wire.placement.rounds import Bound, InstanceStatus, Leaf
from veil.node.instances.reports import InstanceReports
from veil.node.peers.words import MeshFailureDetails
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader

KEY = ReplicaKey(HELLO, Generation(1), 0)
PLAIN = "an image cannot be fetched"
IN_FULL = "image shop.example/typo:1: not found"
TROUBLE = InstanceStatus(phase="Pending", reason="ImagePullBackOff", message=PLAIN)


class Site:
    """A node with its own words for KEY."""

    def __init__(self, world: World, identity: Identity) -> None:
        self.told = {KEY: ("ImagePullBackOff", IN_FULL)}
        self.mesh = world.network.mesh(identity.peer_id)
        self.reports = InstanceReports(world.store, world.projection, LoopClock())
        self.words = MeshFailureDetails(
            identity=identity,
            mesh=self.mesh,
            access=world.view.access,
            clock=LoopClock(),
            here=lambda: self.told,
            reports=self.reports,
        )


class Scene:
    """One replica in trouble on ``far``; ``home`` is the home node."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.home, self.far = Site(world, world.identity), Site(world, world.other)

    def say(self, status: InstanceStatus, replica: int = 0, peer: PeerId | None = None) -> None:
        leaf = Leaf(
            salt=bytes(32),
            object_id=HELLO,
            generation=1,
            replica=replica,
            round=bytes(16),
            epoch=1,
            transcript=bytes(32),
            peer=peer or self.world.other.peer_id,
            checked=True,
        )
        self.home.reports.report(*KEY[:2], replica, status, Bound(leaf=leaf, shard=1, sequence=1, root=bytes(32), proof=()))

    @property
    def message(self) -> str:
        (instance,) = self.world.store.list("Instance")
        return str(instance["status"]["message"])


async def troubled() -> Scene:
    world = await World().start()
    await world.workload()
    await world.namespace(world.identity.peer_id)
    scene = Scene(world)
    await ChainReader(
        world.store, world.projection, Contents(scene.home.mesh, world.identity, world.projection), scene.home.mesh
    ).sync()
    scene.say(TROUBLE)
    return scene
