"""Decides what a home node shows of a Pod with ``once``. Pure.

Such a Pod starts at most once. Programs copy its status into Kubernetes, where a Pod never goes back and its end is final. A
coordinator gives a node up after one lease, when the containers may still run. So its report only raises a doubt, and the home
node waits for the *fencing time*, after which a node that is cut off has stopped the containers itself.
"""

from veil.base.types import Obj
from veil.host.agent.plan.spec import GRACE_DEFAULT_S
from veil.model.manifest.steering import has_data
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.placement import reasons
from veil.secrecy.placement.winner.fencing import FENCE_LEASES

UNDOUBTED_MAX_S = 600.0
"""How much longer a node may be silent if no coordinator misses it: the home node itself may be cut off."""

SILENT = "its node has stopped reporting"


def patience_s(pod: Obj, lease_s: float, *, is_doubted: bool = True) -> float:
    """Returns for how long the Pod's node may be silent."""
    grace_s = pod["spec"]["template"].get("terminationGracePeriodSeconds")
    fenced_s = (1 + FENCE_LEASES) * lease_s + (grace_s if isinstance(grace_s, int) else GRACE_DEFAULT_S)
    if pod["metadata"].get("deletionTimestamp"):
        return fenced_s
    return float("inf") if has_data(pod["spec"]) else fenced_s + (0 if is_doubted else UNDOUBTED_MAX_S)


def has_begun(status: Obj) -> bool:
    """True if an Instance's status says that a container has started."""
    return bool(status.get("containers")) or status.get("phase") in ("Running", "Terminating")


def doubtful_status(status: Obj, now_s: float) -> InstanceStatus:
    """Returns the status while the node is silent."""
    return InstanceStatus(
        phase=status["phase"], reason=reasons.NODE_LOST, message=SILENT, restarts=status["restarts"], observed_s=int(now_s)
    )


def failed_status(status: Obj, reason: str, why: str, now_s: float) -> InstanceStatus:
    """Returns the final status of a Pod whose node has reported no end."""
    message = f"{why}, and it gets no other"
    return InstanceStatus(phase="Failed", reason=reason, message=message, restarts=status["restarts"], observed_s=int(now_s))
