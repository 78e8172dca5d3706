"""Makes `kubectl drain` work: it answers the list of a node's pods, and the eviction of each.

kubectl first lists the node's pods, and calls the node drained if there are none. Normally a node shows only the pods of
namespaces whose home node it is. To a client that lists the pods on this very node, it shows the others, too. It refuses the
drain of another node.

kubectl then repeats each eviction every five seconds while the answer is "too many requests", and stops at "not found". Each
request advances the node's drain (:class:`veil.node.draining.Draining`). Every eviction waits until nothing is left on the node,
including the replicas that it does not show, because only then is it drained.

Evictions also wait for the machine's validator. The list has a pod that stands for it, or kubectl would send no eviction to an
otherwise empty node.
"""

import uuid

from veil.api.kubernetes.defaults import with_defaults
from veil.api.kubernetes.pods import pod
from veil.api.ports import Drainer
from veil.api.status import Rejected
from veil.base.types import Clock, Obj
from veil.errors import Forbidden, NotFound
from veil.host.lending.drain_warnings import drain_warnings
from veil.model.rollout.names import parse_instance_name
from veil.model.store.objects import ObjectStore

ASKED_S = 15.0
"""A client that has not repeated an eviction for this long has given up."""

COMMAND_HEADER = "Kubectl-Command"
DRAIN = "kubectl drain"
"""Since 1.22, kubectl names its command in this header."""

VALIDATOR = {"namespace": "veil-system", "name": "validator"}

_NODE_SELECTOR = "spec.nodeName="


class PodEvictions:
    """Answers evictions. It remembers each pod's node, because the pod may have moved when the client repeats the request."""

    def __init__(self, store: ObjectStore, drainer: Drainer, clock: Clock) -> None:
        self._store = store
        self._drainer = drainer
        self._clock = clock
        self._leaving: dict[tuple[str, str], tuple[str, float]] = {}
        """For each pod's namespace and name: the node that it has to leave, and when the client last asked."""

    def unlisted_pods(self, fields: str, command: str, shown: list[Obj], labels: str = "") -> list[Obj]:
        """Returns the pods that a drain would remove and that ``shown`` lacks, if ``fields`` selects the pods on this node.

        Raises Forbidden for a drain of another node, whose pods are not known here, or of only the pods with some ``labels``.
        """
        node = fields.removeprefix(_NODE_SELECTOR)
        if not fields.startswith(_NODE_SELECTOR) or "," in fields:
            return []
        if node != self._drainer.name:
            if command == DRAIN:
                raise Forbidden(
                    f"this is {self._drainer.name}, which does not know all that runs on {node}",
                    hint=f"ask {node} itself: its kubeconfig, or `veil node drain`",
                )
            return []
        if labels and command == DRAIN:
            raise Forbidden(
                "a drain empties the whole node", hint="leave out --pod-selector, or use `veil node evict` for one pod"
            )
        if labels:
            return []
        leaving = self._drainer.leaving() + ([VALIDATOR] if command == DRAIN and self._drainer.validates else [])
        listed = {(obj["metadata"]["namespace"], obj["metadata"]["name"]) for obj in shown}
        return [_placeholder_pod(replica, node) for replica in leaving if (replica["namespace"], replica["name"]) not in listed]

    def ask(self, namespace: str, name: str, instance: Obj | None) -> None:
        """Answers one eviction, and goes on with the drain. ``instance`` is None for one that this node does not show.

        Always raises: Rejected with 429 while something is left, and with 404 at the end; Forbidden for another node, Conflict
        for one that is not cordoned.
        """
        now_s = self._clock.monotonic_s()
        key = (namespace, name)
        self._leaving = {pod_key: entry for pod_key, entry in self._leaving.items() if now_s - entry[1] < ASKED_S}
        if instance is None and key not in self._leaving:
            if not any((replica["namespace"], replica["name"]) == key for replica in (*self._drainer.leaving(), VALIDATOR)):
                raise NotFound.of_object("pods", name)
            self._leaving[key] = self._drainer.name, now_s
        if key in self._leaving:
            node, _ = self._leaving[key]
        else:
            node = ((instance or {}).get("status") or {}).get("node", "")
        drain = self._drainer.drain(self._store.get("Node", "", node))
        left = drain["left"]
        validator = drain.get("validator")
        if validator and validator["state"] == "Withdrawing":
            left = [*left, VALIDATOR | validator]
        if not left:
            self._leaving.pop(key, None)
            raise Rejected(404, "NotFound", f'pods "{name}" not found on {node}', warnings=tuple(drain_warnings(node, drain)))
        self._leaving[key] = node, now_s
        first_names = ", ".join(
            f"{entry['namespace']}/{entry['name']} ({entry['reason'] or entry['state']})" for entry in left[:3]
        )
        more = f" and {len(left) - 3} more" if len(left) > 3 else ""
        raise Rejected(429, "TooManyRequests", f"still on {node}: {first_names}{more}")


def _placeholder_pod(replica: Obj, node: str) -> Obj:
    """Returns a pod for a replica that this node runs but does not show.

    It names an owner, because kubectl refuses to evict a pod that no controller would create again.
    """
    namespace = replica["namespace"]
    name = replica["name"]
    parsed = parse_instance_name(name)
    uid = str(uuid.uuid5(uuid.NAMESPACE_OID, f"{node}/{namespace}/{name}"))
    workload = parsed.workload if parsed else name
    owner = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "name": workload, "uid": uid, "controller": True}
    metadata = {"name": name, "namespace": namespace, "uid": uid, "ownerReferences": [owner]}
    spec = {"workload": workload, "replica": parsed.replica if parsed else 0}
    return with_defaults(pod({"metadata": metadata, "spec": spec, "status": {"phase": "Running", "node": node}}, None))
