"""Adds autoscaling to the node."""

from collections.abc import Mapping

from veil.api.extension import ApiExtension
from veil.cluster.mesh.serving import CheckedHandler
from veil.features.autoscaling.api import autoscaling_api
from veil.features.autoscaling.node.autoscalers import SYNC_S, Autoscalers
from veil.features.autoscaling.node.statuses import AUTOSCALERS, STATUSES_S, AutoscalerStatuses
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import MeasuredUse


class AutoscalingCapability(Capability):
    """Scales workloads where this node acts, and shows the autoscalers' statuses on all home nodes."""

    def __init__(self, node: FeaturePorts) -> None:
        clock = node.clock
        self._settings = node.settings
        self._statuses = AutoscalerStatuses(
            mesh=node.mesh,
            access=node.view.access,
            store=node.store,
            events=node.events,
            acting=node.acting,
            clock=clock,
        )
        self._autoscalers = Autoscalers(
            node.store, node.view, clock, statuses=self._statuses, use=node.granted(MeasuredUse).source, apply=node.writer.apply
        )
        self._api = autoscaling_api(node.store)

    def loops(self) -> list[Periodic]:
        return [
            Periodic("autoscalers", self._autoscalers.sync, SYNC_S[self._settings.preset], needs_chain=True),
            Periodic("statuses of autoscalers", self._statuses.sync, STATUSES_S, needs_chain=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {AUTOSCALERS: self._statuses.serve}

    def api(self) -> ApiExtension:
        return self._api


CAPABILITY = AutoscalingCapability
