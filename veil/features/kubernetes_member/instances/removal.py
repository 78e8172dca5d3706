"""Removes an Instance's controller and pods in steps that never wait, and reports when nothing of it runs."""

from veil.base.types import Clock, ReplicaKey
from veil.features.kubernetes_member.instances.decisions import to_hurry
from veil.features.kubernetes_member.instances.views import InstanceView
from veil.features.kubernetes_member.instances.workloads import InstanceWorkloads

COLLECTED_S = 10.0
"""How long Kubernetes may take to collect a deleted controller of which no pod runs."""

LOOK_AGAIN_S = 5.0
"""How soon to check again on a wait that ends by the clock. The mirrors report every other step of a deletion."""


class Removal:
    """Deletes controllers and pods.

    A pod whose machine does not confirm its end is given up on, and is never deleted by force: it stays in the API for as long as
    it may run, and keeps others away from its claims.
    """

    def __init__(self, workloads: InstanceWorkloads, clock: Clock) -> None:
        self._workloads = workloads
        self._clock = clock
        self._empty_since_s: dict[ReplicaKey, float] = {}

    async def step(self, key: ReplicaKey, allowed_s: float) -> bool:
        """Continues the removal. Returns True once it is over. ``allowed_s``: the longest grace period."""
        # The mirrors may not have seen yet what was made a moment ago.
        if await self._step(key, self._workloads.of(key), allowed_s) and await self._step(
            key, await self._workloads.fresh(key), allowed_s
        ):
            self._empty_since_s.pop(key, None)
            return True
        return False

    async def _step(self, key: ReplicaKey, view: InstanceView, allowed_s: float) -> bool:
        # First, because a kubelet keeps the grace period with which it began to stop a container.
        await self._workloads.delete_pods(*to_hurry(view, allowed_s))
        controller = view.controller
        if controller is not None and not controller.is_deleted:
            await self._workloads.delete(controller)
            return False
        if controller is None:
            await self._workloads.delete_pods(pod for pod in view.pods if not pod.is_deleted)
        if any(pod.is_awaited(self._clock.now_s()) for pod in view.pods):
            self._empty_since_s.pop(key, None)
            return False
        if controller is None:
            return True
        now_s = self._clock.monotonic_s()
        if now_s - self._empty_since_s.setdefault(key, now_s) < COLLECTED_S:
            return False
        await self._workloads.abandon(controller)
        return True
