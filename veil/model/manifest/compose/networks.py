"""Converts the networks of a compose file to NetworkPolicies.

Services without a common network do not connect, and a service on internal ones alone cannot connect outside. A service that uses
another's network is refused where it would get more access than it has there.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.compose.draft import ServiceDraft
from veil.model.manifest.compose.values import dns_name, is_true, text

USUAL = "default"
"""Services that name no network are on this one."""

DOCKERS_OWN = ""
"""Services with ``network_mode: bridge`` are on this network, which is not one of the compose file's."""

APART = ("host", "none")
"""Policies do not apply to services in these modes: one has the machine's network, the other has none."""

_ANYWHERE = {"ipBlock": {"cidr": "0.0.0.0/0"}}
"""This peer matches everything except instances: the clients of published ports, and servers outside."""


def network_mode(draft: ServiceDraft, value: Any) -> None:
    """Translates ``network_mode``. Raises ValueError for another container's network.

    Containers of one pod share a network as well, but it is the pod's: it stays open even while a program that guards it, such as
    a VPN, is not running.
    """
    mode = text(value)
    kind, _, other = mode.partition(":")
    if mode == "host":
        draft.pod["hostNetwork"] = True
        draft.remarks.append("network_mode: only on nodes whose operator allows the machine's network")
    elif mode == "none":
        draft.notes["veil.dev/network"] = "none"
    elif kind in ("service", "container"):
        raise ValueError(
            f"{draft.name} would get its own outside access, beside the network of {other}. If it must connect only through "
            f"{other}, as "
            "through a VPN, leave both in Docker. If it may connect by itself, remove this line: other services reach it as "
            f"{draft.name}"
        )
    elif mode not in ("", "bridge", "default"):
        raise ValueError(f"the network {mode} is not in this file, and may be a closed one: name it under `networks`")


def networks(draft: ServiceDraft, value: Any) -> None:
    """Translates a service's aliases and remarks on external networks; :func:`policies` does the rest."""
    declared = draft.project.document.get("networks") or {}
    for membership in value.values() if isinstance(value, dict) else ():
        for name in (membership or {}).get("aliases") or ():
            called(draft, draft.name, text(name))
    for name in map(text, value):
        if isinstance(declared.get(name), dict) and declared[name].get("external"):
            draft.remarks.append(
                f"networks: {name} is external; here it has outside access and contains only this file's services"
            )


def links(draft: ServiceDraft, value: Any) -> None:
    """Translates ``links``, each of which may give the other service a further name."""
    for link in value:
        service, _, alias = text(link).partition(":")
        called(draft, dns_name(service), alias or service)


def container_name(draft: ServiceDraft, value: Any) -> None:
    """Lets other services find this one by its container's name as well."""
    called(draft, draft.name, text(value))


def called(draft: ServiceDraft, service: str, name: str) -> None:
    """Gives ``service`` a further name, by a Service that lists no ports and so leads to all of its ports."""
    if name == service or name in map(dns_name, draft.project.document["services"]):
        return
    if name != dns_name(name):
        draft.remarks.append(
            f"other services reach {service} only by that name, not as {name}: names have lower-case letters, digits and -"
        )
        return
    spec = {"clusterIP": "None", "selector": {"app": service}}
    draft.project.shared[f"Service/{name}"] = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def policies(document: Obj) -> Iterator[Obj]:
    """Yields a NetworkPolicy for each service that does not reach all others, or may not connect outside. Raises ValueError."""
    declared = document.get("networks") or {}
    internal = {name for name, network in declared.items() if isinstance(network, dict) and is_true(network.get("internal"))}
    networks_by_service = {
        dns_name(name): _joined(service, declared)
        for name, service in document["services"].items()
        if service.get("network_mode") not in APART
    }
    for name, networks in networks_by_service.items():
        neighbours = sorted(other for other, theirs in networks_by_service.items() if networks & theirs)
        is_closed = networks <= internal
        if not is_closed and len(neighbours) == len(networks_by_service):
            continue
        peers: list[Obj] = [{"podSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": neighbours}]}}]
        spec: Obj = {"podSelector": {"matchLabels": {"app": name}}, "policyTypes": ["Ingress"]}
        spec["ingress"] = [{"from": peers if is_closed else [*peers, _ANYWHERE]}]
        if is_closed:
            spec |= {"policyTypes": ["Ingress", "Egress"], "egress": [{"to": peers}]}
        yield {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}, "spec": spec}


def _joined(service: Obj, declared: Mapping[str, Any]) -> frozenset[str]:
    if service.get("network_mode"):
        return frozenset({DOCKERS_OWN})
    names = frozenset(map(text, service.get("networks") or (USUAL,)))
    if unknown := sorted(names - {USUAL, *declared}):
        raise ValueError(f"the network {unknown[0]} is not among the file's `networks`")
    return names
