"""Adds the cluster's overview, and approvals by the API, to the node."""

from veil.api.extension import ApiExtension
from veil.features.overview.cluster import ClusterOverview
from veil.features.overview.datasets import ServedDatasets
from veil.node.ports.capability import Capability
from veil.node.ports.council import CouncilVote
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import KeyOutlook


class OverviewCapability(Capability):
    """Answers the console's first screen."""

    def __init__(self, node: FeaturePorts) -> None:
        outlook = node.granted(KeyOutlook).read
        self._overview = ClusterOverview(
            node.settings, node.granted(CouncilVote), node.projection, node.store, outlook, node.clock
        )
        self._datasets = ServedDatasets(node.settings, node.clock)

    def api(self) -> ApiExtension:
        return ApiExtension(overview=self._overview, datasets=self._datasets)


CAPABILITY = OverviewCapability
