"""Decides when a node counts as silent. It is pure, and compares no clock with that of another machine."""

from veil.base.types import Obj
from veil.features.kubernetes_member.marks import PodRole

LEASE_DEFAULT_S = 30.0
"""The duration that the guard assumes while it has never seen the node's Lease."""

GAP_MAX_S = 10.0
"""At most this much of the time between two reads of the Lease counts as silence.

Whatever held up the guard may have held up the node.
"""


def is_taken(lease: Obj | None) -> bool:
    """True if a guard has found the node silent, and the node has not renewed the Lease since."""
    return lease is not None and (lease.get("spec") or {}).get("holderIdentity") == PodRole.GUARD


class NodeSilence:
    """Adds up the time in which the guard saw the Lease unchanged.

    Time in which the API server was away does not count, because the node could not renew the Lease then. A guard that starts
    cannot tell the Lease's age, and waits a whole lease, unless another guard has taken it.
    """

    def __init__(self) -> None:
        self.lease_s = LEASE_DEFAULT_S
        self._renewal: str | None = None
        self._silent_s = 0.0
        self._looked_s: float | None = None

    def look(self, lease: Obj | None, now_s: float) -> bool:
        """Notes the Lease as it is at ``now_s`` (monotonic), and returns True if the node has been silent for longer."""
        spec = (lease or {}).get("spec") or {}
        self.lease_s = spec.get("leaseDurationSeconds") or self.lease_s
        if lease is not None and spec.get("renewTime") != self._renewal:
            self._renewal = spec.get("renewTime")
            self._silent_s = 0.0
        elif self._looked_s is not None:
            self._silent_s += min(now_s - self._looked_s, GAP_MAX_S)
        self._looked_s = now_s
        return is_taken(lease) or self._silent_s > self.lease_s

    def blind(self) -> None:
        """Notes that the Lease could not be read."""
        self._looked_s = None

    def unwritable(self) -> None:
        """Notes that the Lease could be read and not written. The node then gets half a lease to write it."""
        self._silent_s = min(self._silent_s, self.lease_s / 2)
