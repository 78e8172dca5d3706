"""Tries the ways from this machine to a member's services, and lists the firewall rules that those ways need."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from veil.base.outbound.proxies import proxy_for
from veil.base.types import Obj
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.dialler import dial, is_tunnelled
from veil.cluster.dialling.tunnel import USUAL_PORTS, MemberService

_PURPOSES = {
    MemberService.MESH: "the mesh",
    MemberService.WORKLOADS: "workloads",
    MemberService.CHAIN: "the chain",
    MemberService.JOINING: "joining",
}


class WayTrial(NamedTuple):
    """Says how a service was reached, or why it was not."""

    service: MemberService
    is_open: bool
    text: str


def usual_ports(services: Iterable[MemberService]) -> dict[MemberService, int]:
    return {service: USUAL_PORTS[service] for service in services}


async def try_ways(address: MachineAddress, ports: Mapping[MemberService, int]) -> list[WayTrial]:
    """Dials each service as the node would, all at once. It takes some seconds at most."""
    return await asyncio.gather(*(_try(address, service, port) for service, port in ports.items()))


async def _try(address: MachineAddress, service: MemberService, port: int) -> WayTrial:
    if not address.is_valid:
        return WayTrial(service, False, "its address is not valid")
    has_proxy = proxy_for(f"https://{address._replace(tunnel_port=address.tunnel_port or 443)}/") is not None
    try:
        connection = await dial(address, service, port)
    except OSError as error:
        unused_proxy = f". The proxy leads only to a tunnel, and {address.host} has none" * (
            has_proxy and not address.tunnel_port
        )
        return WayTrial(service, False, f"{error}{unused_proxy}")
    with connection:
        tunnel = f"through the tunnel at {address}{', by the proxy' * has_proxy}"
        return WayTrial(service, True, tunnel if is_tunnelled(connection) else "directly")


def describe(trials: Iterable[WayTrial]) -> list[str]:
    """Returns a sentence for each outcome, with the services that had it."""
    purposes: dict[str, list[str]] = {}
    for trial in trials:
        purposes.setdefault(trial.text, []).append(_PURPOSES[trial.service])
    return [f"{', '.join(names)}: {text}" for text, names in purposes.items()]


def firewall_rule(source: str, address: MachineAddress, services: Sequence[MemberService]) -> Obj:
    """Returns what has to pass, for both sites' firewalls."""
    if address.tunnel_port:
        return {"source": f"{source}, or its proxy", "destination": address.host, "tcpPorts": [address.tunnel_port]}
    return {"source": source, "destination": address.host, "tcpPorts": sorted(usual_ports(services).values())}
