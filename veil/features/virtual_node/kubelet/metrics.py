"""Writes a kubelet's /metrics/resource for the metrics server. The Node's use is the sum of its own Pods. Pure.

Veil reports how many cores a container uses now, and the metrics server wants a counter of seconds. So each counter grows by the
present use for the time since the last request.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime

from veil.base.types import Obj
from veil.features.virtual_node.kinds import remote_name
from veil.model.kube_rules.quantity import amount

_FIRST_S = 0.001
"""The least value of a counter. The metrics server treats a counter at 0 as missing."""


class UseCounters:
    """Remembers the counters of the containers that ran at the last request."""

    def __init__(self, now_s: float) -> None:
        self._at_s = now_s
        self._node_s = _FIRST_S
        self._containers_s: dict[tuple[str, float], float] = {}

    def exposition(self, pods: Iterable[Obj], used: Iterable[Obj], now_s: float) -> str:
        """Returns the text for the Node's ``pods``, from the PodMetrics of Veil."""
        before = self._containers_s
        self._containers_s = {}
        samples: dict[str, float] = {}
        node_bytes = 0
        passed_s = max(0.0, now_s - self._at_s)
        for labels, began_s, usage in _running(pods, used):
            cores = float(amount(usage["cpu"]))
            size_bytes = int(amount(usage["memory"]))
            run = (labels, began_s)
            counter_s = before[run] + cores * passed_s if run in before else max(_FIRST_S, cores * (now_s - began_s))
            samples[f"container_cpu_usage_seconds_total{labels}"] = counter_s
            self._containers_s[run] = counter_s
            samples[f"container_memory_working_set_bytes{labels}"] = size_bytes
            samples[f"container_start_time_seconds{labels}"] = began_s
            self._node_s += cores * passed_s
            node_bytes += size_bytes
        self._at_s = now_s
        samples |= {"node_cpu_usage_seconds_total": self._node_s, "node_memory_working_set_bytes": node_bytes}
        return "".join(f"{name} {value} {int(now_s * 1000)}\n" for name, value in sorted(samples.items()))


def _running(pods: Iterable[Obj], used: Iterable[Obj]) -> Iterator[tuple[str, float, Obj]]:
    """Yields the labels, start and use of each container. The labels have only names that Kubernetes has validated."""
    usages = {(pod["metadata"]["name"], container["name"]): container["usage"] for pod in used for container in pod["containers"]}
    for pod in pods:
        metadata = pod["metadata"]
        status = pod["status"]
        for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
            began = container["state"].get("running", {}).get("startedAt")
            if began and (usage := usages.get((remote_name(metadata["uid"]), container["name"]))):
                labels = f'{{container="{container["name"]}",namespace="{metadata["namespace"]}",pod="{metadata["name"]}"}}'
                yield labels, datetime.fromisoformat(began).timestamp(), usage
