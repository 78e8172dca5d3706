"""Reads from the operator's settings what this node offers to the workloads of every namespace."""

from veil.base.settings.node import NodeSettings
from veil.host.agent.machine.consent import Consent
from veil.host.agent.plan.runtime_classes import RuntimeClasses
from veil.host.runtime.images.oci import architecture
from veil.model.wire.offers import NodeOffers


def offers_of(settings: NodeSettings, consent: Consent, classes: RuntimeClasses) -> NodeOffers:
    """Returns the offers that the node publishes in the registry.

    All nodes of a development cluster are one person's, so any account may ask them.
    """
    return NodeOffers(
        network=consent.network,
        pid=consent.pid,
        ipc=consent.ipc,
        nfs=bool(settings.nfs_mounts),
        ask_freely=settings.preset == "dev",
        ports=tuple(sorted({(port_range[0], port_range[-1]) for port_range in consent.ports})),
        runtime_classes=tuple(sorted(runtime_class.name for runtime_class in classes.offered)),
        architecture=architecture(),
    )
