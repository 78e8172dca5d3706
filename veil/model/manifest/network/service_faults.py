"""Finds out from the manifests alone why a Service reaches no workload. Pure."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest.network.node_ports import OPENS
from veil.model.manifest.network.services import ports_of

NONE_SELECTED = "NoneSelected"
PORT_NOT_LISTED = "PortNotListed"

NAMED_MAX = 3


class ServiceFault(NamedTuple):
    """Says why a Service leads nowhere; ``reason`` is NONE_SELECTED or PORT_NOT_LISTED."""

    reason: str
    message: str


def fault_of(service: Obj, selected: Sequence[Obj], *, open_inside: bool = False) -> ServiceFault | None:
    """Returns the first fault of a Service, given the workloads that it selects.

    ``open_inside`` is true if programs of its namespace reach ports that no container lists; clients from outside never do.
    """
    spec: Obj = service.get("spec") or {}
    if not selected:
        selector = spec.get("selector") or {}
        label_list = ", ".join(f"{name}={value}" for name, value in sorted(selector.items()))
        return ServiceFault(NONE_SELECTED, f"no pods have the labels {label_list}" if label_list else "it has no selector")
    ports = [port for port in spec.get("ports") or () if not open_inside or spec.get("type") in OPENS or _is_named(port)]
    unlisted = [*_unlisted(ports, selected)]
    return ServiceFault(PORT_NOT_LISTED, "; ".join(unlisted[:NAMED_MAX])) if unlisted else None


def _is_named(port: Obj) -> bool:
    """True if the port names its target by a name, which only a list of ports gives."""
    return isinstance(port.get("targetPort"), str)


def _unlisted(ports: Sequence[Obj], selected: Sequence[Obj]) -> Iterator[str]:
    """Yields for each port the workloads at which it leads nowhere."""
    for port in ports:
        target: int | str = port["targetPort"] if "targetPort" in port else port["port"]
        protocol = port.get("protocol", "TCP")
        lacking = [str(workload["metadata"]["name"]) for workload in selected if not _is_listed(target, protocol, workload)]
        if lacking:
            name_list = ", ".join(lacking[:NAMED_MAX]) + (" …" if len(lacking) > NAMED_MAX else "")
            what = f"port {target}" if isinstance(target, int) else f'a port with the name "{target}"'
            yield f"port {port['port']} leads to {what} ({protocol}), which no container of {name_list} lists"


def _is_listed(target: int | str, protocol: str, workload: Obj) -> bool:
    """True if the workload lists the port. Containers that list none are reached at any port, by its number."""
    if isinstance(target, int) and not ports_of(workload, "TCP") + ports_of(workload, "UDP"):
        return True
    return any(target in (port["containerPort"], port.get("name")) for port in ports_of(workload, protocol))
