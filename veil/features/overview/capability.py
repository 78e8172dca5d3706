"""Adds the cluster's overview, and approvals by the API, to the node."""

from dataclasses import replace

from veil.api.sources import ApiSources
from veil.features.overview.cluster import ClusterOverview
from veil.features.overview.datasets import ServedDatasets
from veil.node.parts.capability import Capability, CoreParts


class OverviewCapability(Capability):
    """Answers the console's first screen."""

    def __init__(self, node: CoreParts) -> None:
        base = node.base
        state = node.state
        outlook = node.keys.budget.outlook
        self._overview = ClusterOverview(base.settings, base.chain, state.projection, state.store, outlook, base.clock)
        self._datasets = ServedDatasets(base.settings, base.clock)

    def extend_api(self, sources: ApiSources) -> ApiSources:
        return replace(sources, overview=self._overview, datasets=self._datasets)
