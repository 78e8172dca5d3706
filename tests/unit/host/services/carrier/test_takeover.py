"""Each newer listener at a port has all new connections, and loses none when the older one closes."""

import socket

import pytest

from veil.host.services.carrier.resolver import bound
from veil.host.services.carrier.takeover import take_over

HOST = "127.0.0.1"


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_the_newest_has_all(kind: socket.SocketKind) -> None:
    older = bound(HOST, 0, kind)
    port = older.getsockname()[1]
    if kind is socket.SOCK_STREAM:
        older.listen()
    for _ in range(3):
        newer = bound(HOST, port, kind)
        if kind is socket.SOCK_STREAM:
            newer.listen()
        take_over(newer)
        _reach(newer, kind, port)
        older.close()
        _reach(newer, kind, port)
        older = newer
    older.close()


def _reach(listener: socket.socket, kind: socket.SocketKind, port: int) -> None:
    listener.settimeout(1)
    for _ in range(20):
        with socket.socket(type=kind) as client:
            client.connect((HOST, port))
            if kind is socket.SOCK_STREAM:
                listener.accept()[0].close()
            else:
                client.send(b"x")
                assert listener.recv(9) == b"x"


def test_a_door_takes_both_kinds_of_addresses() -> None:
    with bound("[::]", 0, socket.SOCK_STREAM) as listener:
        listener.listen()
        for host in ("127.0.0.1", "::1"):
            socket.create_connection((host, listener.getsockname()[1]), 1).close()
