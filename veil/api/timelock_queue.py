"""The API shows the registry's scheduled changes and when they take effect. Until then, a member that disagrees can leave."""

from typing import Protocol

from veil.base.types import Obj
from veil.client.kinds import CLUSTERPOLICIES
from veil.secrecy.objects.agreed import POLICY_NAME

PATH = CLUSTERPOLICIES.path(name=POLICY_NAME, subresource="scheduled")


class ScheduleSource(Protocol):
    """Reads the timelock's queue. Implemented by :class:`veil.node.timelock_queue.TimelockQueue`."""

    async def scheduled(self) -> list[Obj]:
        """Returns the scheduled changes, the soonest first. Raises ChainUnavailable, Untrusted."""
        ...


async def listed(source: ScheduleSource) -> Obj:
    items = await source.scheduled()
    return {"kind": "ScheduledChangeList", "apiVersion": CLUSTERPOLICIES.api_version, "metadata": {}, "items": items}
