"""Changes the Secret `login`, and what the honest node sees of a machine."""

import base64

from veil.api.kinds import SECRET
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, object_id
from veil.model.wire.peers.updates import ObjectKeys
from veil.model.wire.presence import Presence
from veil.node.instances.updated_objects import sealed_spec_of
from veil.secrecy.access.table import Content

LOGIN = object_id("default", "login")


async def rotate(world, word, generation):
    """Returns the keys that open the new value."""
    await world.apply(SECRET, "login", {"data": {"word": base64.b64encode(word).decode()}}, generation)
    return ObjectKeys(((sealed_spec_of(world.world.projection.object(KINDS["Secret"], LOGIN)), world.signs[Content.SEALED][-1]),))


def see(world, machine, state, version="0.9.0"):
    world.world.mesh.see(machine.peer, state, metadata=encode(Presence(version, "ByPeers")))
