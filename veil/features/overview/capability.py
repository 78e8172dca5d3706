"""Adds the cluster's overview, and approvals by the API, to the node."""

from veil.api.extension import ApiExtension
from veil.features.overview.cluster import ClusterOverview
from veil.features.overview.datasets import ServedDatasets
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability


class OverviewCapability(Capability):
    """Answers the console's first screen."""

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        state = node.state
        outlook = node.keys.budget.outlook
        self._overview = ClusterOverview(local.settings, local.chain, state.projection, state.store, outlook, local.clock)
        self._datasets = ServedDatasets(local.settings, local.clock)

    def api(self) -> ApiExtension:
        return ApiExtension(overview=self._overview, datasets=self._datasets)
