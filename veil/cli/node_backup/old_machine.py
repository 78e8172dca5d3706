"""Finds out whether the machine on which a backup was made still runs. Only the answer "yes" is certain."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial

from veil.base.types import PeerId
from veil.cluster.dialling.dialler import dial_directly, dial_tunnel
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.mesh.addresses import places_in, tunnel_in
from veil.cluster.mesh.own_address import SETTING
from veil.host.services.encryption import client_context, peer_of
from veil.host.services.sockets import stream

ANSWER_S = 3.0
TUNNEL_ANSWER_S = 12.0

_Dial = Callable[[], Awaitable[socket.socket]]


async def still_runs(settings: Mapping[str, str], peer: PeerId) -> bool:
    """True if the mesh answers at the address in ``settings``, and the port for workloads there proves the node's key."""
    announced = settings.get(SETTING, "").split(",")
    port = settings.get("VEIL_SERVICES_LISTEN", "").rpartition(":")[2]
    checks = []
    if (places := places_in(announced)) and port.isdecimal():
        mesh = partial(dial_directly, places[0].host, places[0].port)
        checks.append(_answers(peer, mesh, partial(dial_directly, places[0].host, int(port)), ANSWER_S))
    if tunnel := tunnel_in(announced):
        mesh = partial(dial_tunnel, tunnel, MemberService.MESH)
        checks.append(_answers(peer, mesh, partial(dial_tunnel, tunnel, MemberService.WORKLOADS), TUNNEL_ANSWER_S))
    return any(await asyncio.gather(*checks))


async def _answers(peer: PeerId, dial_mesh: _Dial, dial_workloads: _Dial, deadline_s: float) -> bool:
    with suppress(OSError):
        async with asyncio.timeout(deadline_s):
            (await dial_mesh()).close()
            services = await stream(await dial_workloads(), client_context())
            proven_peer = peer_of(services.writer)
            services.abort()
            return proven_peer == peer
    return False
