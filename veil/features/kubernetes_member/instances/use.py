"""Asks the cluster's metrics server what the containers of Instances use, only when a client asks."""

import logging
from collections.abc import Callable, Collection, Mapping

from veil.base.types import ObjectId, ReplicaKey
from veil.errors import RuntimeUnavailable, VeilError
from veil.features.kubernetes_member.instances.views import InstanceView
from veil.features.kubernetes_member.kinds import POD_METRICS
from veil.features.kubernetes_member.marks import PodRole
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.host.agent.machine.use import Used
from veil.host.agent.plan.keys import DesiredInstance
from veil.model.kube_rules.quantity import amount, parse_bytes
from veil.model.manifest.sidecars import lasting

log = logging.getLogger(__name__)


class PodMeter:
    """Implements :class:`.agent.ports.UseMeter`. The figures are some 15 s old, and have no processor time since the start.

    ``desired`` returns the Instances that are here, ``view`` the pods of one.
    """

    def __init__(
        self,
        namespace: NamespaceObjects,
        desired: Callable[[], Mapping[ReplicaKey, DesiredInstance]],
        view: Callable[[ReplicaKey], InstanceView],
    ) -> None:
        self._namespace = namespace
        self._desired = desired
        self._view = view
        self._has_warned = False

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        """Returns what the running containers of these workloads use, if they were measured yet. Raises RuntimeUnavailable."""
        instances = [instance for key, instance in self._desired().items() if key.object_id in objects]
        pods = {pod.name: instance for instance in instances for pod in self._view(instance.key).pods if pod.is_live}
        if not pods:
            return []
        try:
            measured = await self._namespace.list(POD_METRICS, labels=PodRole.INSTANCE.selector)
        except VeilError as error:
            if not self._has_warned:  # monitoring asks again and again
                log.warning("the cluster has no metrics server that answers (metrics.k8s.io): %s", error.message)
            self._has_warned = True
            raise RuntimeUnavailable(
                "this node does not measure what its Pods use", hint="its operator finds the reason in the node's log"
            ) from error
        return [
            Used(
                desired.key,
                container_use["name"],
                _cpu_milli(container_use["usage"]["cpu"]),
                parse_bytes(container_use["usage"]["memory"]),
                0,
            )
            for pod in measured["items"] or ()
            if (desired := pods.get(pod["metadata"]["name"])) is not None
            for container_use in pod["containers"]
            if any(container["name"] == container_use["name"] for container in lasting(desired.spec))
        ]


def _cpu_milli(quantity: str) -> int:
    """Returns a quantity of CPU in millicores. A metrics server counts in nanocores, which manifests may not use."""
    return round(amount(quantity) * 1000)
