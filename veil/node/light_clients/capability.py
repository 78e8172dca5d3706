"""Lets a node with a copy of the members' chain answer small members, and runs a small member's own light client."""

from collections.abc import Mapping
from typing import NoReturn, assert_never

from veil.base import presence
from veil.base.types import PeerId
from veil.cluster.light_client.seat import SeatAnswers
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import Forbidden
from veil.model.wire.peers.light_client import CALLS_PROTOCOL, TIP_PROTOCOL
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability

SYNC_S = 10.0


class LightClientsCapability(Capability):
    """Has the seat's side or the small member's side of :mod:`veil.cluster.light_client`. On an outside chain it has neither."""

    def __init__(self, node: CoreParts) -> None:
        self._client = node.state.light_client
        self._follower = node.state.follower
        self._has_chain = presence.exists(ChainFiles(node.local.settings.directory).genesis)
        self._answers = SeatAnswers(node.state.projection, node.local.chain.endpoints.current, self._stands)

    def _stands(self) -> bool | None:
        if self._follower.standstill:
            return True
        return None if self._follower.problem or self._follower.last_read_failure() else False

    def loops(self) -> list[Periodic]:
        return [Periodic("light client", self._client.sync, SYNC_S, woken_by_registry=True)] if self._client else []

    def protocols(self) -> Mapping[str, CheckedHandler]:
        if not self._has_chain:
            return dict.fromkeys((TIP_PROTOCOL, CALLS_PROTOCOL), CheckedHandler(_refuse, _never))
        return {TIP_PROTOCOL: self._answers.serve_tip, CALLS_PROTOCOL: self._answers.serve_calls}

    async def close(self) -> None:
        if self._client:
            await self._client.close()


async def _refuse(sender: PeerId, payload: bytes) -> NoReturn:
    """Refuses the request, so that no member can spend the calls that this node's operator buys from a provider."""
    raise Forbidden("this node has no copy of the members' chain")


async def _never(request: NoReturn) -> bytes:
    assert_never(request)
