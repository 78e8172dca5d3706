"""A flow of datagrams follows an Instance whose pod gets another address."""

import asyncio
import socket

import pytest

from veil.host.services.carrier.datagrams import ADDRESS_CACHE_S, Sockets
from veil.host.services.client_addresses import PodEnd

DEADLINE_S = 60.0


async def test_no_datagram_goes_to_an_address_that_the_instance_has_left() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as before, socket.socket(type=socket.SOCK_DGRAM) as after:
        before.bind(("127.0.0.201", 0))
        port = before.getsockname()[1]
        after.bind(("127.0.0.202", port))
        hosts = iter([PodEnd("127.0.0.201"), None, PodEnd("127.0.0.202")])
        sockets = Sockets(lambda: next(hosts), port, lambda flow, data: None)
        for data in (b"before", b"between", b"after"):
            sockets.send(1, data)
            await asyncio.sleep(2 * ADDRESS_CACHE_S)
        sockets.close()
        for listener, expected in ((after, b"after"), (before, b"before")):
            listener.settimeout(DEADLINE_S)
            assert listener.recv(99) == expected
            listener.setblocking(False)
            with pytest.raises(BlockingIOError):
                listener.recv(99)
