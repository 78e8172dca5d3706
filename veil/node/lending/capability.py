"""Adds `veil lend`, and the deadlines of guests, to the node."""

from collections.abc import Sequence
from dataclasses import replace

from veil.api.sources import ApiSources
from veil.node.lending.desk import LendingDesk
from veil.node.lending.reclaiming import MEASURE_S, PERIOD_S, LendingNode, Reclaiming
from veil.node.loop import IDLE_S, Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.machine_hosting import MachineHosting
from veil.node.ports.capability import Capability


class LendingCapability(Capability):
    """Keeps the operator in charge of what the node lends."""

    def __init__(self, node: CoreParts) -> None:
        state = node.state
        replicas = node.replicas
        slots = node.replicas.hosting.slots
        parts = LendingNode(
            guests=state.guests,
            placement=replicas.placement,
            draining=replicas.draining,
            meter=replicas.hosting.meter,
            used_disk_bytes=replicas.hosting.agent.crowding_bytes if isinstance(replicas.hosting, MachineHosting) else dict,
            busy_slots=lambda: slots.busy if slots is not None else (),
            quota=None if isinstance(replicas.hosting, MachineHosting) else replicas.hosting.capacity.total,
        )
        self._reclaiming = Reclaiming(parts)
        self._desk = LendingDesk(
            node.local.settings,
            state.viewpoint,
            state.guests,
            self._reclaiming,
            lambda: state.follower.caught_up,
            quota=parts.quota,
        )

    def loops(self) -> Sequence[Periodic]:
        return (
            Periodic("notices to guests", self._reclaiming.sync, PERIOD_S, idle_s=IDLE_S),
            Periodic("memory of guests", self._reclaiming.measure, MEASURE_S, needs_chain=True, idle_s=IDLE_S),
        )

    def extend_api(self, sources: ApiSources) -> ApiSources:
        return replace(sources, lending=self._desk)
