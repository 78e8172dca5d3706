"""What a node reports of the first replica of `hello`."""

from tests.unit.node.world import HELLO, World
from veil.base.types import Obj, ObjectId
from veil.model.wire.placement.rounds import Bound, InstanceStatus, Leaf

RUNNING = InstanceStatus(phase="Running", ready=True, restarts=2, started_s=1_700_000_000, observed_s=1_700_000_005)


def yes(of: ObjectId) -> bool:
    return True


def no(of: ObjectId) -> bool:
    return False


def bound(peer: bytes) -> Bound:
    leaf = Leaf(
        salt=b"s" * 32,
        object_id=HELLO,
        generation=1,
        replica=0,
        round=b"r" * 16,
        epoch=1,
        transcript=b"t" * 32,
        peer=peer,
        checked=True,
    )
    return Bound(leaf=leaf, shard=3, sequence=7, root=b"o" * 32, proof=())


def first(world: World) -> Obj:
    return world.store.get("Instance", "default", "hello-1-0")
