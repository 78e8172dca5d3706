"""Converts the ports that a compose file publishes.

Services reach each other at any port, as in Docker, because containers list none. What is published is a Service of type
LoadBalancer. That accepts no UDP, so UDP ports become host ports. The container then lists its ports, which closes all others.
"""

from ipaddress import ip_address
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.compose.draft import ServiceDraft
from veil.model.manifest.compose.values import Port, ports_of, text


def ports(draft: ServiceDraft, value: Any) -> None:
    """Translates ``ports``. Raises ValueError for an entry that is not a port."""
    if text(draft.service.get("network_mode")) in ("host", "none"):
        return
    all_ports = [port for entry in value for port in ports_of(entry)]
    if closed := [str(port.inside) for port in all_ports if not port.outside]:
        draft.remarks.append(
            f"ports: closed outside, as no port of the machine is named: {', '.join(closed)}; 8080:{closed[0]} names one"
        )
    for port in (port for port in all_ports if port.outside):
        if not _is_everywhere(port):
            draft.remarks.append(
                f"ports: {port.inside} is closed outside: a node would open it on all addresses, not on {port.address} alone. "
                "`veil port-forward` reaches it, and an Ingress publishes it"
            )
        elif port.protocol == "TCP":
            draft.open_ports.append({"name": f"p{port.outside}", "port": port.outside, "targetPort": port.inside})
    if udp_ports := [port for port in all_ports if port.protocol == "UDP" and port.outside and _is_everywhere(port)]:
        host_ports = [{"containerPort": port.inside, "hostPort": port.outside, "protocol": "UDP"} for port in udp_ports]
        tcp_ports = {port.inside for port in all_ports if port.protocol == "TCP"}
        tcp_ports |= {
            port.inside for entry in draft.service.get("expose") or () for port in ports_of(entry) if port.protocol == "TCP"
        }
        draft.container["ports"] = [*host_ports, *({"containerPort": port} for port in sorted(tcp_ports))]
        draft.remarks.append(
            "ports: as UDP is published, other services reach only the ports that this file lists; add what they need"
        )


def _is_everywhere(port: Port) -> bool:
    return not port.address or ip_address(port.address).is_unspecified


def published(name: str, open_ports: list[Obj]) -> Obj:
    """Returns the Service that opens ports to clients outside.

    Its name differs from the workload's, because that name leads to all ports.
    """
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": f"{name[:53]}-published"},
        "spec": {"type": "LoadBalancer", "selector": {"app": name}, "ports": open_ports},
    }
