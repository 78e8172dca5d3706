"""Says which of the figures that a node reserves for a container are also its limits. Pure.

As in Kubernetes, a request alone is no limit. The author's text only chooses between the reserved figure and no limit, so a
template that lies about it gets no more than one without any resources.
"""

from collections.abc import Mapping

from msgspec import structs

from veil.model.manifest.values.container_resources import parse_figure
from veil.model.wire.needs import ContainerResources

_RESOURCES = {"cpu_milli": "cpu", "memory_bytes": "memory", "disk_bytes": "ephemeral-storage"}


def limits_within(reserved: ContainerResources, written: Mapping[str, Mapping[str, str]] | None) -> ContainerResources:
    """Returns the limits of a container with the ``written`` requests and limits; 0 for none. Raises InvalidInput.

    ``written`` is None for a workload that is stored without them. Its reserved figures are then its limits.

    An init container runs in the room of the others, so its own limit can be above what is ``reserved``. It then has none:
    the guests' group would make room for any limit of a container in it.
    """
    if written is None:
        return reserved
    limits = written.get("limits", {})
    lifted = [
        field
        for field, resource in _RESOURCES.items()
        if resource not in limits or parse_figure(resource, limits[resource]) > getattr(reserved, field)
    ]
    return structs.replace(reserved, **dict.fromkeys(lifted, 0))
