"""Says when coordinators sign leaves ahead of the log, and when the log may therefore lack some.

With a state channel that is not on standby, they sign ahead at all times, so the log may always lack leaves. A channel on standby
is used only while this node itself finds that the chain stands. At other times the log is the whole truth, and all rules are
those of a cluster without a channel.
"""

from collections.abc import Callable

from veil.base.types import Clock
from veil.secrecy.placement.ports import ClusterView

SETTLE_LEASES = 3
"""How many leases coordinators have to append what was signed: one to meet again, one to listen, and one to spare."""


def always_signs(view: ClusterView) -> bool:
    """True if the cluster's state channel is in use also while blocks come."""
    policy = view.policy()
    return policy.has_channel and not policy.channel_standby


class SigningTimes:
    """Follows the chain's standstills. A node that has just started may have missed one."""

    def __init__(self, view: ClusterView, clock: Clock, chain_stands: Callable[[], bool], *, lease_s: float) -> None:
        self._view = view
        self._clock = clock
        self._chain_stands = chain_stands
        self._settle_s = SETTLE_LEASES * lease_s
        self._stood_s = clock.monotonic_s()
        self.stands = False
        """True if the chain stood at the last :meth:`refresh`."""

    def refresh(self) -> bool:
        """Asks whether the chain stands, and returns True if that has changed."""
        stood = self.stands
        self.stands = self._chain_stands()
        if stood or self.stands:
            self._stood_s = self._clock.monotonic_s()
        return stood != self.stands

    def signs(self) -> bool:
        """True if new leaves are bound by signatures."""
        return self._view.policy().has_channel if self.stands else always_signs(self._view)

    def log_may_lack(self) -> bool:
        """True if a node may hold a replica by signatures alone."""
        has_stood = self._clock.monotonic_s() < self._stood_s + self._settle_s
        return self._view.policy().has_channel if has_stood else always_signs(self._view)
