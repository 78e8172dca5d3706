"""Describes the routes by which pods reach services through a gateway, and what the gateway reports back.

A pod has no firewall of Veil's that could tell the gateway which service it connects to. So each name has a Kubernetes Service
whose ports lead to ports of the gateway, and the port identifies the service. Each Veil namespace has a block of ports, and its
pods may connect to that block alone: a pod that inherits another tenant's address gains nothing by it.
"""

from pathlib import Path

import msgspec

from veil.model.wire.network_policies import Protocol

OPEN_PORT = 10240
CLOSED_PORT = 10241
"""The gateway accepts connections at both ports.

An Instance's NetworkPolicy allows only the first, so a pod can try both to see whether its policy is in force yet.
"""

BLOCK_PORTS = 128
"""How many ports one Veil namespace has, for TCP and for UDP each. The first is for DNS."""

BLOCKS = range(OPEN_PORT + BLOCK_PORTS, 32768, BLOCK_PORTS)
"""The first port of each block. They end where Linux begins to choose ports for outgoing connections."""

DNS_PORT = 53

REPORT = "gateway.json"
"""This file beside the state file holds a :class:`GatewayReport`. The gateway writes it, and touches it while it runs."""

VOUCHED = "services.vouched"
"""The node touches this file beside the state file while it follows its pods' addresses."""

TOUCH_S = 5.0
"""How often node and gateway touch their files."""


class RoutePort(msgspec.Struct, frozen=True):
    """A port of a service, and the gateway's port that stands for it."""

    protocol: Protocol
    port: int
    at: int


class GatewayRoute(msgspec.Struct, frozen=True, kw_only=True):
    """One Kubernetes Service in front of the gateway."""

    called: str
    """A key of ``CarrierState.addresses``, or a namespace alone for its DNS."""
    ports: tuple[RoutePort, ...]
    address: str = ""
    """The Service's address; empty until the Service exists."""

    @property
    def namespace(self) -> str:
        return self.called.partition("/")[0]

    @property
    def is_dns(self) -> bool:
        return "/" not in self.called


class GatewayState(msgspec.Struct, frozen=True, kw_only=True):
    """What the node tells a gateway besides the state that every carrier has."""

    routes: tuple[GatewayRoute, ...] = ()
    refused: dict[str, str] = {}
    """Why a name gets no route, in words for the workload's owner."""
    closed: tuple[str, ...] = ()
    """The cluster's own networks, as far as they have public addresses."""


class GatewayReport(msgspec.Struct, frozen=True, kw_only=True):
    """What the gateway tells the node."""

    asked: dict[str, tuple[str, ...]] = {}
    """The names without a route that each Instance has asked for."""


def age_s(path: Path, now_s: float) -> float:
    """Returns how long ago a file was touched; infinity if there is none."""
    try:
        return now_s - path.stat().st_mtime
    except FileNotFoundError:
        return float("inf")
