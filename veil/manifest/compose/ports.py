"""Converts the ports that a compose file publishes.

Services reach each other at any port, as in Docker, because containers list none. What is published is a Service of type
LoadBalancer. Datagrams cannot come in there, so that their ports are listed as ports of the node, and others close.
"""

from ipaddress import ip_address
from typing import Any

from veil.manifest.compose.draft import ServiceDraft
from veil.manifest.compose.values import Port, ports_of, text
from veil.types import Obj


def ports(draft: ServiceDraft, value: Any) -> None:
    """Translates ``ports``. Raises ValueError for what is no port."""
    if text(draft.service.get("network_mode")) in ("host", "none"):
        return
    found = [port for one in value for port in ports_of(one)]
    if anyhow := [str(port.inside) for port in found if not port.outside]:
        draft.remarks.append(
            f"ports: closed outside, as no port of the machine is named: {', '.join(anyhow)}; 8080:{anyhow[0]} names one"
        )
    for port in (port for port in found if port.outside):
        if not _is_everywhere(port):
            draft.remarks.append(
                f"ports: {port.inside} is closed outside: a node would open it on all addresses, not on {port.address} alone. "
                "`veil port-forward` reaches it, and an Ingress publishes it"
            )
        elif port.protocol == "TCP":
            draft.open_ports.append({"name": f"p{port.outside}", "port": port.outside, "targetPort": port.inside})
    if datagrams := [port for port in found if port.protocol == "UDP" and port.outside and _is_everywhere(port)]:
        listed = [{"containerPort": port.inside, "hostPort": port.outside, "protocol": "UDP"} for port in datagrams]
        inside = {port.inside for port in found if port.protocol == "TCP"}
        inside |= {port.inside for one in draft.service.get("expose") or () for port in ports_of(one) if port.protocol == "TCP"}
        draft.container["ports"] = [*listed, *({"containerPort": port} for port in sorted(inside))]
        draft.remarks.append(
            "ports: as UDP is published, other services reach only the ports that this file lists; add what they need"
        )


def _is_everywhere(port: Port) -> bool:
    return not port.address or ip_address(port.address).is_unspecified


def published(name: str, open_ports: list[Obj]) -> Obj:
    """Returns the Service that opens ports to clients outside. It has another name than the workload, whose own leads to all
    ports."""
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": f"{name[:53]}-published"},
        "spec": {"type": "LoadBalancer", "selector": {"app": name}, "ports": open_ports},
    }
