"""Collects what the features add to a node. The command does this, because the node imports no feature."""

from veil.base.settings.node import NodeSettings
from veil.features import modules_named
from veil.node.ports.feature import Features


def features_for(settings: NodeSettings) -> Features:
    """Imports the node's side of each feature."""
    capabilities = {module.__name__.split(".")[-2]: module.CAPABILITY for module in modules_named("capability")}
    if settings.runtime != "kubernetes":
        return Features(capabilities=capabilities)
    (hosting,) = modules_named("hosting")  # its 50 modules would weigh on every machine's node
    return Features(capabilities=capabilities, open_runtime=hosting.open_runtime)
