"""Finds out whether the machine on which a backup was made still runs. Only the answer "yes" is certain."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from veil.base.types import PeerId
from veil.cluster.dialling.dialler import dial
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.mesh.addresses import places_in, tunnel_in
from veil.cluster.mesh.own_address import SETTING
from veil.host.services.encryption import client_context, peer_of
from veil.host.services.sockets import stream

ANSWER_S = 3.0
TUNNEL_ANSWER_S = 12.0


async def still_runs(settings: Mapping[str, str], peer: PeerId) -> bool:
    """True if the mesh answers at the address in ``settings``, and the port for workloads there proves the node's key."""
    announced = settings.get(SETTING, "").split(",")
    with suppress(OSError, ValueError, IndexError):
        first = places_in(announced)[0]
        address = tunnel_in(announced) or first.machine
        port = int(settings.get("VEIL_SERVICES_LISTEN", "").rpartition(":")[2])
        async with asyncio.timeout(TUNNEL_ANSWER_S if address.tunnel_port else ANSWER_S):
            (await dial(address, MemberService.MESH, first.port)).close()
            services = await stream(await dial(address, MemberService.WORKLOADS, port), client_context())
            proven_peer = peer_of(services.writer)
            services.abort()
            return proven_peer == peer
    return False
