"""Finds what both clusters have of one Pod."""

import psutil

from bench.virtual_node.clusters import ClusterPair
from veil.base.types import Obj
from veil.client.kinds import EVENTS, PODS, Resource
from veil.features.virtual_node.kinds import remote_name


def with_main(pod: Obj, **fields: object) -> Obj:
    """Returns the Pod with further fields of its container."""
    return pod | {"spec": pod["spec"] | {"containers": [pod["spec"]["containers"][0] | fields]}}


def remote_of(clusters: ClusterPair, obj: Obj, resource: Resource = PODS) -> Obj | None:
    name = remote_name(obj["metadata"]["uid"])
    return next((one for one in clusters.in_veil(resource) if one["metadata"]["name"] == name), None)


def events_of(clusters: ClusterPair, namespace: str, pod: Obj) -> str:
    with clusters.api() as api:
        events = api.list(EVENTS, namespace, fields=f"involvedObject.name={pod['metadata']['name']}")["items"]
    return "\n".join(f"{one['reason']}: {one['message']}" for one in events)


def processes_with(mark: str) -> set[int]:
    """Returns the shells whose script ends with ``mark``. All machines share this kernel, so neither API is asked."""
    return {one.pid for one in psutil.process_iter(["cmdline"]) if "".join(one.info["cmdline"] or ()).endswith(f"# {mark}")}
