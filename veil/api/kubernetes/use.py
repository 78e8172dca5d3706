"""The API shows what Instances use in the form of Kubernetes' metrics API: `veil top` and `kubectl top pods` read it.

https://github.com/kubernetes/metrics: PodMetrics of ``metrics.k8s.io/v1beta1``. There are no NodeMetrics: what a node has in use
is confidential.
"""

from collections.abc import Mapping, Sequence
from typing import Protocol

from veil.base.types import Obj, metadata_of, rfc3339
from veil.errors import NotFound
from veil.model.rollout.pod_identity import metrics_name
from veil.model.wire.peers.use import InstanceUse

GROUP = "metrics.k8s.io"
VERSION = "v1beta1"
PREFIX = f"/apis/{GROUP}/{VERSION}"
WINDOW = "1s"


class UseSource(Protocol):
    """Measures what Instances use. Implemented by :class:`veil.node.peers.use.MeshUse`."""

    async def used(self, instances: Sequence[Obj]) -> Mapping[tuple[str, str], InstanceUse]:
        """Returns the use by namespace and name, without Instances that do not run or cannot be asked."""
        ...

    def is_own(self, instance: Obj) -> bool:
        """True if the Instance belongs to the operator of the node that is asked."""
        ...


def documents(groups: Obj) -> dict[str, Obj]:
    """Returns the discovery documents that the metrics API adds; ``groups`` is the APIGroupList."""
    served = {"groupVersion": f"{GROUP}/{VERSION}", "version": VERSION}
    group = {"name": GROUP, "versions": [served], "preferredVersion": served}
    pods = {"name": "pods", "singularName": "", "namespaced": True, "kind": "PodMetrics", "verbs": ["get", "list"]}
    return {
        "/apis": {**groups, "groups": [*groups["groups"], group]},
        f"/apis/{GROUP}": {"kind": "APIGroup", "apiVersion": "v1", **group},
        PREFIX: {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": f"{GROUP}/{VERSION}", "resources": [pods]},
    }


async def pod_metrics(source: UseSource, instances: Sequence[Obj], *, name: str, now_s: float) -> Obj:
    """Returns a PodMetricsList, or with ``name`` one PodMetrics. Raises NotFound for one that does not run."""
    used = await source.used(instances)
    items = [_metrics(instance, use, now_s) for instance in instances if (use := used.get(_key(instance)))]
    if not name:
        return {"kind": "PodMetricsList", "apiVersion": f"{GROUP}/{VERSION}", "metadata": {}, "items": items}
    if not items:
        raise NotFound.of_object(f"podmetrics.{GROUP}", name, hint=f"does it run? see `veil why {name}`")
    return items[0]


def _metrics(instance: Obj, use: InstanceUse, now_s: float) -> Obj:
    """Returns one PodMetrics. It adds a ``usage`` of the whole pod for its disk, because volumes belong to no container."""
    metadata = metadata_of(instance)
    now = rfc3339(now_s)
    labels = {"labels": metadata["labels"]} if metadata.get("labels") else {}
    disk = {"usage": {"storage": _ki(use.disk_bytes)}} if use.disk_bytes is not None else {}
    return {
        "kind": "PodMetrics",
        "apiVersion": f"{GROUP}/{VERSION}",
        "metadata": {"name": metrics_name(instance), "namespace": metadata["namespace"], "creationTimestamp": now, **labels},
        "timestamp": now,
        "window": WINDOW,
        "containers": [
            {"name": container.name, "usage": {"cpu": f"{container.cpu_milli}m", "memory": _ki(container.memory_bytes)}}
            for container in use.containers
        ],
        **disk,
    }


def _ki(size_bytes: int) -> str:
    return f"{size_bytes // 1024}Ki"


def _key(instance: Obj) -> tuple[str, str]:
    return instance["metadata"]["namespace"], instance["metadata"]["name"]
