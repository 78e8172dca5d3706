"""A home node opens a sealed part, and lends its key, only for the object that it was made for."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from tests.unit.node.world import HELLO, World
from veil.base.identity import seal
from veil.base.types import Digest
from veil.errors import Untrusted
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import SealedPart, object_id
from veil.secrecy.objects.contents import Contents

pytestmark = pytest.mark.looptime

THIEF = object_id("other", "hello")

COPIES: dict[str, Callable[[SealedPart, SealedPart], SealedPart]] = {
    "the part itself": lambda theirs, own: theirs,
    "under another name": lambda theirs, own: replace(theirs, object_id=THIEF),
    "its key beside another box": lambda theirs, own: replace(own, homes=theirs.homes),
    "its box under another nonce": lambda theirs, own: replace(theirs, object_id=THIEF, box=bytes(24) + theirs.box[24:]),
    "something else that is sealed to the node": lambda theirs, own: replace(
        own, homes=tuple((home, seal(home, b"a share of an epoch's key")) for home, _ in own.homes)
    ),
}


@pytest.mark.parametrize("copy", COPIES)
async def test_a_namespace_that_names_anothers_home_node_gets_nothing_of_what_it_copies(copy: str) -> None:
    world = World()
    await world.start()
    contents, envelope = Contents(world.mesh, world.identity, world.projection), await world.workload()
    assert await contents.resources(envelope) is not None
    theirs = decode(await world.mesh.get(Digest(envelope.resources)), SealedPart)
    assert theirs.object_id == HELLO
    copied = await world.mesh.put(encode(COPIES[copy](theirs, world.part(THIEF, world.identity.peer_id))))
    stolen = replace(envelope, namespace="other", resources=copied)
    with pytest.raises(Untrusted):
        await contents.key(stolen, copied)
    with pytest.raises(Untrusted):
        await contents.resources(stolen)
