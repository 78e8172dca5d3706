"""`kubectl drain` asks by evictions that pods leave their node.

It lists the node's pods first, and calls the node drained where there are none. A node shows the pods of namespaces whose home
node it is: to who asks for those on itself it names the others, too, and it sends away who wants to drain another node.

Then it asks for each pod again every five seconds while the answer is "too many requests", and takes "not found" for the end.
Each time the node is told to go on with its drain (:class:`veil.node.draining.Draining`).
All are told to wait until nothing is left there, also of what this node does not show: only then is it true that it is drained.
They also wait for the machine's validator. `kubectl drain` gets a pod in its place, or on an empty node it would ask nothing.
"""

import uuid

from veil.api.kubernetes.defaults import with_defaults
from veil.api.kubernetes.pods import pod
from veil.api.ports import Drainer
from veil.api.status import Rejected
from veil.errors import Forbidden, NotFound
from veil.lending.drain_warnings import drain_warnings
from veil.rollout.names import parse_instance_name
from veil.store.objects import ObjectStore
from veil.types import Clock, Obj

ASKED_S = 15.0
"""Who has not asked again for so long has given up."""

COMMAND_HEADER, DRAIN = "Kubectl-Command", "kubectl drain"
"""What kubectl says of itself since 1.22."""

VALIDATOR = {"namespace": "veil-system", "name": "validator"}

_ON = "spec.nodeName="


class PodEvictions:
    """Remembers which pod is to leave which node: it may be on another one when it is asked for again."""

    def __init__(self, store: ObjectStore, drainer: Drainer, clock: Clock) -> None:
        self._store = store
        self._drainer = drainer
        self._clock = clock
        self._leaving: dict[tuple[str, str], tuple[str, float]] = {}

    def also_there(self, fields: str, command: str, shown: list[Obj], labels: str = "") -> list[Obj]:
        """Returns the pods that are to leave this node with a drain, besides those ``shown``, for a client that selects by
        ``fields``.

        Raises Forbidden for a drain of another node, whose pods are not known here, or of the pods with some ``labels``.
        """
        node = fields.removeprefix(_ON)
        if not fields.startswith(_ON) or "," in fields:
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
        known = {(one["metadata"]["namespace"], one["metadata"]["name"]) for one in shown}
        return [_pod(one, node) for one in leaving if (one["namespace"], one["name"]) not in known]

    def ask(self, namespace: str, name: str, instance: Obj | None) -> None:
        """Answers one eviction, and goes on with the drain. ``instance`` is None for one that this node does not show.

        Always raises: Rejected with 429 while something is left, and with 404 at the end; Forbidden for another node, Conflict
        for one that is not cordoned.
        """
        now_s, key = self._clock.monotonic_s(), (namespace, name)
        self._leaving = {one: leaving for one, leaving in self._leaving.items() if now_s - leaving[1] < ASKED_S}
        if instance is None and key not in self._leaving:
            if not any((one["namespace"], one["name"]) == key for one in (*self._drainer.leaving(), VALIDATOR)):
                raise NotFound.of_object("pods", name)
            self._leaving[key] = self._drainer.name, now_s
        node = self._leaving.get(key, (((instance or {}).get("status") or {}).get("node", ""), 0.0))[0]
        drain = self._drainer.drain(self._store.get("Node", "", node))
        left, validator = drain["left"], drain.get("validator")
        if validator and validator["state"] == "Withdrawing":
            left = [*left, VALIDATOR | validator]
        if not left:
            self._leaving.pop(key, None)
            raise Rejected(404, "NotFound", f'pods "{name}" not found on {node}', warnings=tuple(drain_warnings(node, drain)))
        self._leaving[key] = node, now_s
        named = ", ".join(f"{one['namespace']}/{one['name']} ({one['reason'] or one['state']})" for one in left[:3])
        more = f" and {len(left) - 3} more" if len(left) > 3 else ""
        raise Rejected(429, "TooManyRequests", f"still on {node}: {named}{more}")


def _pod(one: Obj, node: str) -> Obj:
    """Of a replica that this node runs for others. It says who owns it: kubectl evicts no pods that nobody would make again."""
    parsed = parse_instance_name(one["name"])
    uid = str(uuid.uuid5(uuid.NAMESPACE_OID, f"{node}/{one['namespace']}/{one['name']}"))
    workload = parsed.workload if parsed else one["name"]
    owner = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "name": workload, "uid": uid, "controller": True}
    metadata = {"name": one["name"], "namespace": one["namespace"], "uid": uid, "ownerReferences": [owner]}
    spec = {"workload": workload, "replica": parsed.replica if parsed else 0}
    return with_defaults(pod({"metadata": metadata, "spec": spec, "status": {"phase": "Running", "node": node}}, None))
