"""Applies a workload, takes members away, and counts the copies of its contents."""

from tests.doubles.api import a_workload
from tests.unit.secrecy.objects.world import EPOCH, HELLO, World, envelope_of, valid
from veil.base.types import Digest
from veil.cluster.mesh.ports import PeerState


def named(world: World) -> list[Digest]:
    """What the chain names: body, resources, demand."""
    envelope, demand = envelope_of(world.first), world.first.writer.demands.find(HELLO, EPOCH)
    return [Digest(envelope.body), Digest(envelope.resources), Digest(demand.demand)]


def holders(world: World, digest: Digest) -> list[int]:
    """Counted in the members' own stores."""
    return [number for number, node in enumerate(world.nodes) if digest in node.mesh.blobs]


def condition(world: World, number: int = 0) -> tuple[str, str] | None:
    live = world.nodes[number].store.find("Workload", "default", "hello")
    found = [one for one in live.get("status", {}).get("conditions", []) if one["type"] == "UnderReplicated"]
    return (found[0]["status"], found[0]["reason"]) if found else None


async def applied(world: World) -> None:
    obj = await world.first.writer.apply(valid(a_workload()), None)
    for node in world.nodes:
        node.store.put(obj)
    await world.settle()


def lost(world: World, *numbers: int) -> None:
    for number in numbers:
        peer = world.nodes[number].identity.peer_id
        world.network.kill(peer)
        world.network.set_state(peer, PeerState.DEAD)


def back(world: World, *numbers: int) -> None:
    for number in numbers:
        peer = world.nodes[number].identity.peer_id
        world.network.revive(peer)
        world.network.set_state(peer, PeerState.ALIVE)
