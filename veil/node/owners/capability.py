"""Adds the garbage collector to the node."""

from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.node.loop import Periodic
from veil.node.owners.collector import GarbageCollector
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability

SYNC_S = 10.0
REST_S = 0.2


class OwnersCapability(Capability):
    """Collects garbage where this node acts."""

    def __init__(self, node: CoreParts) -> None:
        state = node.state
        self._collector = GarbageCollector(
            state.store,
            state.projection,
            node.writers.claims,
            acts=state.acting.acts,
            complete_view=node.writers.channel.complete_view,
        )

    def loops(self) -> list[Periodic]:
        kinds = (*ANCHORED_KINDS, "Instance")
        return [Periodic("owners", self._collector.sync, SYNC_S, rest_s=REST_S, needs_chain=True, woken_by_kinds=kinds)]
