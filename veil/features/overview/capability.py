"""Adds the cluster's overview, and approvals by the API, to the node."""

from dataclasses import replace

from veil.api.sources import ApiSources
from veil.features.overview.cluster import ClusterOverview
from veil.features.overview.datasets import ServedDatasets
from veil.node.parts.capability import Capability, CoreParts


class OverviewCapability(Capability):
    """Answers the console's first screen."""

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        state = node.state
        outlook = node.keys.budget.outlook
        self._overview = ClusterOverview(local.settings, local.chain, state.projection, state.store, outlook, local.clock)
        self._datasets = ServedDatasets(local.settings, local.clock)

    def extend_api(self, sources: ApiSources) -> ApiSources:
        return replace(sources, overview=self._overview, datasets=self._datasets)
