"""Assigns a Service's node ports: further ports of the home nodes at which clients outside reach it.

The author names each port, or a free one is chosen. A node port belongs to a single Service, as in Kubernetes.
https://kubernetes.io/docs/concepts/services-networking/service/#type-nodeport
"""

import hashlib
from collections.abc import Iterable
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput

FIRST = 30000
LAST = 32767
"""This is Kubernetes' own range: it lies below the ports that machines take for their own connections."""

OPENS = ("NodePort", "LoadBalancer")
"""A Service of these types can be given a node port. Only the first one needs it."""


def with_node_ports(service: Obj, live: Obj | None, others: Iterable[Obj]) -> Obj:
    """Returns ``service`` with a node port for each port that needs one. ``live`` is the Service that it replaces.

    Raises InvalidInput for a node port that one of the ``others`` has. What is malformed is left to the schema.
    """
    spec = service.get("spec")
    ports = spec.get("ports") if isinstance(spec, dict) else None
    if not isinstance(spec, dict) or not isinstance(ports, list) or not all(map(_is_well_formed, ports)):
        return service
    before = {_key(port): port["nodePort"] for port in _ports(live) if "nodePort" in port}
    if spec.get("type") not in OPENS:
        kept = [_without_node_port(port) if port.get("nodePort") == before.get(_key(port), 0) else port for port in ports]
        return {**service, "spec": {**spec, "ports": kept}}
    taken = {
        port["nodePort"]: _qualified_name(other)
        for other in others
        if not _is_same(other, service)
        for port in _ports(other)
        if "nodePort" in port
    }
    own_ports = {port["nodePort"] for port in ports if port.get("nodePort")}
    for index, port in enumerate(ports):
        if (wanted := port.get("nodePort")) in taken:
            raise InvalidInput(
                f"spec.ports[{index}].nodePort: {wanted} is a port of {taken[wanted]}", hint="leave it out: a free one is chosen"
            )
    chosen = []
    for port in ports:
        if not port.get("nodePort"):
            port = _without_node_port(port)
            if spec["type"] == "NodePort" and port.get("protocol", "TCP") == "TCP":
                number = before.get(_key(port)) or _free(
                    f"{_qualified_name(service)}:{port.get('port')}", taken.keys() | own_ports
                )
                port["nodePort"] = number
                own_ports.add(number)
        chosen.append(port)
    return {**service, "spec": {**spec, "ports": chosen}}


def _free(seed: str, taken: set[int]) -> int:
    """Returns a free node port.

    The search starts at a hash of ``seed``, so two Services that are made at once on different nodes rarely get the same port.
    """
    start = int.from_bytes(hashlib.sha256(seed.encode()).digest()[:8])
    count = LAST - FIRST + 1
    for step in range(count):
        if (port := FIRST + (start + step) % count) not in taken:
            return port
    raise InvalidInput(f"all ports from {FIRST} to {LAST} are in use", hint="delete a Service of type NodePort")


def _is_well_formed(port: Any) -> bool:
    return isinstance(port, dict) and all(isinstance(port.get(name, 0), int) for name in ("port", "nodePort"))


def _ports(service: Obj | None) -> list[Obj]:
    return ((service or {}).get("spec") or {}).get("ports") or []


def _key(port: Obj) -> tuple[int, str]:
    return port.get("port", 0), str(port.get("protocol", "TCP"))


def _without_node_port(port: Obj) -> Obj:
    return {name: value for name, value in port.items() if name != "nodePort"}


def _qualified_name(service: Obj) -> str:
    return f"{service['metadata'].get('namespace', '')}/{service['metadata'].get('name', '')}"


def _is_same(service: Obj, other: Obj) -> bool:
    return _qualified_name(service) == _qualified_name(other)
