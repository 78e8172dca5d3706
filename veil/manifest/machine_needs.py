"""Says what a template asks of its node's machine: ports, directories, its network.

It is sealed with the exact figures, which only a node that is offered the replica reads: so that node can leave the replica to
others that have, or give, what it does not.
"""

from collections.abc import Mapping
from typing import Any

from veil.wire.needs import SHARED, MachineNeeds


def needs_of(template: Mapping[str, Any]) -> MachineNeeds:
    """Returns each need once, in sorted order."""
    containers = [one for kind in ("containers", "initContainers") for one in template.get(kind) or ()]
    ports = [port for container in containers for port in container.get("ports") or () if port.get("hostPort")]
    volumes = template.get("volumes") or ()
    return MachineNeeds(
        ports=tuple(sorted({(port["hostPort"], port.get("protocol", "TCP")) for port in ports})),
        directories=tuple(sorted({str(path) for volume in volumes if (path := (volume.get("hostPath") or {}).get("path"))})),
        nfs=tuple(sorted({f"{nfs['server']}:{nfs['path']}" for volume in volumes if (nfs := volume.get("nfs"))})),
        shared=tuple(name for name in sorted(SHARED) if template.get(name)),
    )
