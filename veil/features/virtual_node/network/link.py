"""Describes the link between a stand-in and the virtual node.

The stand-in sends one line of JSON that says who it is, and then its bytes of the uplink. The virtual node sends pieces that are
marked as rules or as the host's bytes, so a host can write no rules.
"""

import asyncio
import socket
from ipaddress import IPv4Address, IPv4Network
from typing import TypedDict

from veil.host.uplink.frames import TCP, FlowTarget

SERVER_NAME = "link.veil.dev"
"""The name in the virtual node's certificate. Nothing resolves it."""

RULES = b"r"
FROM_HOST = b"h"

DUMMY_TOKEN = "replaced-by-the-stand-in"  # noqa: S105 - it opens nothing
API_PORT = 443

SILENT_S = 20
"""A link ends when its other end has confirmed nothing for so long."""


class StandInRules(TypedDict):
    """Says where a stand-in connects for its Pod. The cluster's NetworkPolicies narrow that further."""

    pods: list[str]
    services: list[str]
    """The allowed ports of Services, as :func:`service_key` writes them. Other ports of a Service's address may be the node's."""
    api: str
    """The address of the API's Service."""
    certificate: str
    """Key and certificate for that address, in PEM; empty if the Pod may not use the API."""
    catch_all: bool
    closed: list[str]
    """The ranges in which nothing else is allowed."""


def service_key(target: FlowTarget) -> str:
    return f"{target.address}:{target.port}/{target.protocol}"


def is_allowed(rules: StandInRules, target: FlowTarget) -> bool:
    if target.address == rules["api"]:
        return bool(rules["certificate"]) and (target.protocol, target.port) == (TCP, API_PORT)
    if target.address in rules["pods"] or service_key(target) in rules["services"]:
        return True
    address = IPv4Address(target.address)
    return not any(address in IPv4Network(network) for network in rules["closed"])


def piece(kind: bytes, body: bytes) -> bytes:
    return kind + len(body).to_bytes(4) + body


async def read_piece(reader: asyncio.StreamReader) -> tuple[bytes, bytes]:
    """Returns kind and body. Raises OSError, EOFError."""
    head = await reader.readexactly(5)
    return head[:1], await reader.readexactly(int.from_bytes(head[1:]))


def end_when_silent(connection: socket.socket | None) -> None:
    """Makes TCP end a connection after SILENT_S: a pod's network or a machine may vanish without closing it."""
    if connection is None or connection.family == socket.AF_UNIX:
        return
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in ((socket.TCP_KEEPIDLE, 5), (socket.TCP_KEEPINTVL, 5), (socket.TCP_USER_TIMEOUT, SILENT_S * 1000)):
        connection.setsockopt(socket.IPPROTO_TCP, option, value)
