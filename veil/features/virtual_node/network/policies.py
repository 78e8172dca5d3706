"""Reads what the cluster's NetworkPolicies, Pods and Services mean for a stand-in. Pure."""

from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network, collapse_addresses

from veil.base.outbound.inside import CLOSED
from veil.base.types import Obj
from veil.features.virtual_node.network.link import service_key
from veil.host.uplink.frames import TCP, UDP, FlowTarget
from veil.model.kube_rules.selectors import selects

STAND_IN = "veil.dev/stand-in"
"""A stand-in, its Secret and its NetworkPolicy have this label, with the uid of their Pod."""

_PROTOCOLS = {"TCP": TCP, "UDP": UDP}


def labels_for(pod: Obj, policies: Iterable[Obj]) -> dict[str, str]:
    """Returns the stand-in's labels: enough that each policy treats it as the Pod, and no more, so few other selectors match."""
    metadata = pod["metadata"]
    selected_keys = {
        key
        for policy in policies
        for selector in _selectors(policy, metadata["namespace"])
        for key in (*selector.get("matchLabels", ()), *(expression["key"] for expression in selector.get("matchExpressions", ())))
    }
    return {key: value for key, value in metadata.get("labels", {}).items() if key in selected_keys} | {STAND_IN: metadata["uid"]}


def _selectors(policy: Obj, namespace: str) -> Iterator[Obj]:
    spec = policy["spec"]
    is_here = policy["metadata"]["namespace"] == namespace
    if is_here:
        yield spec.get("podSelector", {})
    for rule in (*spec.get("ingress", ()), *spec.get("egress", ())):
        for peer in (*rule.get("from", ()), *rule.get("to", ())):
            if is_here or "namespaceSelector" in peer:
                yield peer.get("podSelector", {})


def limits_egress(policies: Iterable[Obj], namespace: str, labels: Mapping[str, str]) -> bool:
    """True if an egress policy of the cluster's users selects a pod with these labels."""
    return any(
        policy["metadata"]["namespace"] == namespace
        and STAND_IN not in policy["metadata"].get("labels", {})
        and "Egress" in policy["spec"].get("policyTypes", ())
        and selects(policy["spec"].get("podSelector", {}), labels)
        for policy in policies
    )


def has_ended(pod: Obj) -> bool:
    return pod.get("status", {}).get("phase") in ("Succeeded", "Failed")


def address_of(pod: Obj) -> str:
    """Returns a pod's IPv4 address; empty for none."""
    return next((entry["ip"] for entry in pod.get("status", {}).get("podIPs", ()) if ":" not in entry["ip"]), "")


def pod_addresses(pods: Iterable[Obj]) -> list[str]:
    """Returns the pods' addresses, without those of nodes, and those of ended pods, which another namespace may have by now."""
    return sorted({address_of(pod) for pod in pods if not pod["spec"].get("hostNetwork") and not has_ended(pod)} - {""})


def service_ports(services: Iterable[Obj]) -> list[str]:
    return sorted(
        service_key(FlowTarget(_PROTOCOLS[port["protocol"]], address, port["port"]))
        for service in services
        for address in service["spec"].get("clusterIPs", ())
        for port in service["spec"].get("ports", ())
        if port["protocol"] in _PROTOCOLS and address != "None"
    )


def inner_ranges(ranges: Iterable[str], nodes: Iterable[Obj]) -> list[str]:
    """Returns all that is not the internet for a stand-in: private ranges, the cluster's ``ranges``, and its nodes."""
    node_addresses = [
        entry["address"] for node in nodes for entry in node["status"].get("addresses", ()) if entry["type"].endswith("IP")
    ]
    return [
        *map(
            str,
            collapse_addresses(
                [*CLOSED, *(IPv4Network(network) for network in (*ranges, *node_addresses) if ":" not in network)]
            ),
        )
    ]
