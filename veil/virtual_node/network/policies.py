"""Reads what the cluster's NetworkPolicies, Pods and Services mean for a stand-in. Pure."""

from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network, collapse_addresses

from veil.kube_rules.selectors import selects
from veil.outbound.inside import CLOSED
from veil.types import Obj
from veil.uplink.frames import TCP, UDP, FlowTarget
from veil.virtual_node.network.link import service_key

STAND_IN = "veil.dev/stand-in"
"""A stand-in, its Secret and its NetworkPolicy have this label, with the uid of their Pod."""

_PROTOCOLS = {"TCP": TCP, "UDP": UDP}


def labels_for(pod: Obj, policies: Iterable[Obj]) -> dict[str, str]:
    """Returns the stand-in's labels: enough that each policy treats it as the Pod, and no more, so few other selectors match."""
    metadata = pod["metadata"]
    named = {
        key
        for policy in policies
        for selector in _selectors(policy, metadata["namespace"])
        for key in (*selector.get("matchLabels", ()), *(one["key"] for one in selector.get("matchExpressions", ())))
    }
    return {key: value for key, value in metadata.get("labels", {}).items() if key in named} | {STAND_IN: metadata["uid"]}


def _selectors(policy: Obj, namespace: str) -> Iterator[Obj]:
    spec, is_here = policy["spec"], policy["metadata"]["namespace"] == namespace
    if is_here:
        yield spec.get("podSelector", {})
    for rule in (*spec.get("ingress", ()), *spec.get("egress", ())):
        for peer in (*rule.get("from", ()), *rule.get("to", ())):
            if is_here or "namespaceSelector" in peer:
                yield peer.get("podSelector", {})


def limits_egress(policies: Iterable[Obj], namespace: str, labels: Mapping[str, str]) -> bool:
    """True if an egress policy of the cluster's users selects a pod with these labels."""
    return any(
        one["metadata"]["namespace"] == namespace
        and STAND_IN not in one["metadata"].get("labels", {})
        and "Egress" in one["spec"].get("policyTypes", ())
        and selects(one["spec"].get("podSelector", {}), labels)
        for one in policies
    )


def has_ended(pod: Obj) -> bool:
    return pod.get("status", {}).get("phase") in ("Succeeded", "Failed")


def address_of(pod: Obj) -> str:
    """Returns a pod's IPv4 address; empty for none."""
    return next((one["ip"] for one in pod.get("status", {}).get("podIPs", ()) if ":" not in one["ip"]), "")


def pod_addresses(pods: Iterable[Obj]) -> list[str]:
    """Leaves out addresses of nodes, and those of ended pods, which another namespace may have by now."""
    return sorted({address_of(one) for one in pods if not one["spec"].get("hostNetwork") and not has_ended(one)} - {""})


def service_ports(services: Iterable[Obj]) -> list[str]:
    return sorted(
        service_key(FlowTarget(_PROTOCOLS[port["protocol"]], address, port["port"]))
        for one in services
        for address in one["spec"].get("clusterIPs", ())
        for port in one["spec"].get("ports", ())
        if port["protocol"] in _PROTOCOLS and address != "None"
    )


def inner_ranges(ranges: Iterable[str], nodes: Iterable[Obj]) -> list[str]:
    """Returns all that is not the internet for a stand-in: private ranges, the cluster's ``ranges``, and its nodes."""
    listed = [one["address"] for node in nodes for one in node["status"].get("addresses", ()) if one["type"].endswith("IP")]
    return [*map(str, collapse_addresses([*CLOSED, *(IPv4Network(one) for one in (*ranges, *listed) if ":" not in one)]))]
