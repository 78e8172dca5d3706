"""Kubernetes' Endpoints and EndpointSlices show which pods are behind a Service; they are made of Services and Instances.

Each address is one by which Instances on this node reach that replica, at the Service's own ports. A watch of either reports
changes of the Service alone: clients that need to know who is ready watch pods.
"""

import uuid
from collections.abc import Iterator

from veil.api.kubernetes.revisions import instances_of, labels_by_generation
from veil.base.types import Obj
from veil.host.services.addresses import usual
from veil.model.manifest.network.replica_choices import LabelsByGeneration
from veil.model.manifest.network.services import Listed, listed
from veil.model.store.objects import ObjectStore

DISCOVERY_VERSION = "discovery.k8s.io/v1"
SERVICE_NAME = "kubernetes.io/service-name"
"""The label of an EndpointSlice by which `kubectl describe service` finds it."""


def endpoints(service: Obj, store: ObjectStore) -> Obj:
    """Returns the Endpoints of ``service``: the ready pods behind it, and those that are not ready."""
    behind = _listed(service, store)
    by_readiness: dict[bool, list[Obj]] = {True: [], False: []}
    for address, instance in _replicas(service, behind, store):
        node = {"nodeName": name} if (name := (instance.get("status") or {}).get("node")) else {}
        by_readiness[_is_ready(instance)].append({"ip": address, **node, "targetRef": _reference(instance)})
    by_field = {"addresses": by_readiness[True], "notReadyAddresses": by_readiness[False]}
    subset = {name: addresses for name, addresses in by_field.items() if addresses}
    subsets = [{**subset, "ports": _ports(behind)}] if subset else []
    return {"apiVersion": "v1", "kind": "Endpoints", "metadata": _metadata(service, "Endpoints"), "subsets": subsets}


def endpoint_slice(service: Obj, store: ObjectStore) -> Obj:
    """Returns the pods behind ``service`` in the newer form, as one EndpointSlice."""
    behind = _listed(service, store)
    metadata = _metadata(service, "EndpointSlice")
    places = [
        {
            "addresses": [address],
            "conditions": {"ready": ready, "serving": ready, "terminating": False},
            "nodeName": (instance.get("status") or {}).get("node", ""),
            "targetRef": _reference(instance),
        }
        for address, instance in _replicas(service, behind, store)
        for ready in [_is_ready(instance)]
    ]
    labels = {**(metadata.get("labels") or {}), SERVICE_NAME: metadata["name"]}
    return {
        "apiVersion": DISCOVERY_VERSION,
        "kind": "EndpointSlice",
        "metadata": {**metadata, "labels": labels},
        "addressType": "IPv4",
        "endpoints": places,
        "ports": _ports(behind),
    }


def _listed(service: Obj, store: ObjectStore) -> Listed:
    def labels(workload: Obj) -> LabelsByGeneration:
        return labels_by_generation(workload, (pod["spec"]["generation"] for pod in instances_of(workload, store)), store)

    namespace = service["metadata"]["namespace"]
    name = service["metadata"]["name"]
    services = listed(store.list("Workload", namespace), [service], labels)
    return next((entry for entry in services if entry.name == name), Listed(name, (), ()))


def _replicas(service: Obj, behind: Listed, store: ObjectStore) -> Iterator[tuple[str, Obj]]:
    """Yields the address and the newest Instance of each replica."""
    metadata = service["metadata"]
    choices = {backend.workload: backend.choice for backend in behind.workloads}
    newest: dict[str, Obj] = {}
    for instance in store.list("Instance", metadata["namespace"]) if choices else ():
        spec = instance["spec"]
        phase = (instance.get("status") or {}).get("phase")
        is_selected = spec["workload"] in choices and choices[spec["workload"]].includes(spec["generation"], spec["replica"])
        if is_selected and phase not in ("Terminating", "Succeeded", "Failed"):
            replica = f"{spec['workload']}-{spec['replica']}"
            if replica not in newest or newest[replica]["spec"]["generation"] < spec["generation"]:
                newest[replica] = instance
    for replica, instance in sorted(newest.items()):
        yield usual(f"{metadata['namespace']}/{metadata['name']}/{replica}"), instance


def _is_ready(instance: Obj) -> bool:
    return bool((instance.get("status") or {}).get("ready"))


def _ports(behind: Listed) -> list[Obj]:
    names: dict[tuple[str, int], str] = {(named_port.protocol, named_port.port): named_port.name for named_port in behind.called}
    known = [("TCP", port) for port in behind.ports] + [("UDP", port) for port in behind.udp_ports]
    return [{"name": names.get((protocol, port), ""), "port": port, "protocol": protocol} for protocol, port in known]


def _reference(instance: Obj) -> Obj:
    metadata = instance["metadata"]
    return {"kind": "Pod", "namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata.get("uid", "")}


def _metadata(service: Obj, kind: str) -> Obj:
    """Returns the Service's metadata for its view ``kind``, with a uid of its own and without annotations."""
    metadata = service["metadata"]
    kept = {
        key: metadata[key] for key in ("name", "namespace", "labels", "creationTimestamp", "resourceVersion") if key in metadata
    }
    return {**kept, "uid": str(uuid.uuid5(uuid.NAMESPACE_OID, f"{metadata.get('uid', '')}/{kind}"))}
