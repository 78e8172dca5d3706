"""Finds out whether the machine on which a backup was made still runs. Only the answer "yes" is certain."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from veil.base.types import PeerId
from veil.cluster.mesh.addresses import parse_place, split_peer
from veil.cluster.mesh.own_address import SETTING
from veil.errors import ConfigInvalid
from veil.host.services.encryption import client_context, peer_of

ANSWER_S = 3.0


async def still_runs(settings: Mapping[str, str], peer: PeerId) -> bool:
    """True if the mesh's port is open at the address in ``settings``, and the services' port there proves the node's key."""
    with suppress(OSError, ValueError, ConfigInvalid):
        _, host, mesh_port, _ = parse_place(split_peer(settings.get(SETTING, "").split(",")[0].strip())[0])
        port = int(settings.get("VEIL_SERVICES_LISTEN", "").rpartition(":")[2])
        async with asyncio.timeout(ANSWER_S):
            _, mesh = await asyncio.open_connection(host, mesh_port)  # noqa: TID251 - the operator's own machine
            mesh.close()
            _, services = await asyncio.open_connection(host, port, ssl=client_context())  # noqa: TID251 - the same machine
            proven_peer = peer_of(services)
            services.transport.abort()
            return proven_peer == peer
    return False
