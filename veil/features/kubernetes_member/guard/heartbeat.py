"""Shows the guard that the node is alive."""

import asyncio
import logging
import math
from datetime import UTC, datetime

from veil.base.types import Clock
from veil.errors import Forbidden, VeilError
from veil.features.kubernetes_member.kinds import LEASES
from veil.features.kubernetes_member.marks import LEASE_NAME, PodRole
from veil.features.kubernetes_member.namespace import NamespaceObjects

log = logging.getLogger(__name__)

PERIOD_S = 3.0
"""How often the node renews its Lease. The shortest lease has 20 s, so several renewals in a row may fail."""

ANSWER_S = 5.0
"""A renewal that takes longer is sent again, on another connection."""


class LeaseHeartbeat:
    """Renews the node's Lease.

    Call :meth:`sync` from the event loop in which placement ends replicas, so that a node that hangs is a silent one.
    """

    def __init__(self, namespace: NamespaceObjects, clock: Clock, lease_s: float) -> None:
        self._namespace = namespace
        self._clock = clock
        self._lease_s = lease_s
        self._renewed_s = -math.inf
        self._is_failing = False

    @property
    def is_heard(self) -> bool:
        """True if the last renewal is at most half a lease old. Otherwise the guard may soon stop whatever the node accepts."""
        return self._clock.monotonic_s() - self._renewed_s <= self._lease_s / 2

    async def sync(self) -> None:
        """Renews the Lease once. It raises nothing, because the guard would take a growing pause after failures for silence."""
        sent_s = self._clock.monotonic_s()
        spec = {
            "holderIdentity": PodRole.NODE.value,
            "leaseDurationSeconds": math.ceil(self._lease_s),
            "renewTime": datetime.fromtimestamp(self._clock.now_s(), UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
        }
        try:
            async with asyncio.timeout(ANSWER_S):
                await self._namespace.apply(LEASES, {"metadata": {"name": LEASE_NAME}, "spec": spec})
        except (VeilError, TimeoutError) as error:
            if not self._is_failing:
                cause = "the cluster refuses it: run `veil doctor`" if isinstance(error, Forbidden) else "the API server is away"
                log.warning("the node cannot renew the Lease that its guard watches: %s", cause)
            self._is_failing = True
        else:
            self._renewed_s = sent_s
            self._is_failing = False
