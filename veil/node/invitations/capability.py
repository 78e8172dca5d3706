"""Lets the node receive requests to join from the machines that it has invited."""

from functools import partial

from veil.cluster.chain.organisations.council import council_of
from veil.cluster.light_client.sources import sources_in
from veil.node.founding.reception import Reception
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability

SYNC_S = 3.0


class InvitationsCapability(Capability):
    """Opens a port for joiners while this node keeps an invitation."""

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        settings = node.local.settings
        self._reception = Reception(
            settings.directory,
            local.identity,
            partial(council_of, local.chain),
            local.clock,
            partial(sources_in, node.state.projection),
        )

    def loops(self) -> list[Periodic]:
        return [Periodic("port for joiners", self._reception.sync, SYNC_S)]

    async def close(self) -> None:
        await self._reception.close()
