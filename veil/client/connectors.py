"""Connects asyncio clients to a node's API, with a short deadline for the connection and a longer one for the handshake."""

import socket

import aiohttp

from veil.client.blocking import REQUEST_TIMEOUT_S, tls_context
from veil.client.connections import LIFE_TIMES, keep_alive
from veil.client.kubeconfig import KubeConfig

CONNECT_TIMEOUT_S = LIFE_TIMES * REQUEST_TIMEOUT_S
"""With the handshake. A machine that does not answer at all is given up by the kernel, after SYN_RETRIES."""

SYN_RETRIES = 2
"""Seven seconds, on Linux."""


def connector(config: KubeConfig) -> aiohttp.BaseConnector:
    """For any number of connections at a time. Raises ConfigInvalid for a damaged certificate authority."""
    if (path := config.socket) is not None:
        return aiohttp.UnixConnector(str(path), limit=0)
    return aiohttp.TCPConnector(ssl=tls_context(config), limit=0, socket_factory=_socket)  # noqa: TID251 - the user names the node


def _socket(address: aiohttp.AddrInfoType) -> socket.socket:
    family, kind, protocol, *_ = address
    made = socket.socket(family, kind, protocol)
    keep_alive(made)
    if hasattr(socket, "TCP_SYNCNT"):
        made.setsockopt(socket.IPPROTO_TCP, socket.TCP_SYNCNT, SYN_RETRIES)
    return made
