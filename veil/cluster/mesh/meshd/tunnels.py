"""Lets meshd, which runs on trio, use the dialler of tunnels, which runs on asyncio. Its thread starts at the first use."""

import asyncio
import functools
import socket
import threading
from concurrent.futures import Future

import trio

from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.dialler import dial_tunnel
from veil.cluster.dialling.tunnel import MemberService


async def connect(address: MachineAddress) -> trio.SocketStream:
    """Returns a connection to the mesh behind a member's tunnel. Raises OSError with the reason."""
    dialling = asyncio.run_coroutine_threadsafe(dial_tunnel(address, MemberService.MESH), _loop())
    has_ended = trio.Event()
    token = trio.lowlevel.current_trio_token()
    dialling.add_done_callback(lambda _: token.run_sync_soon(has_ended.set))
    try:
        await has_ended.wait()
    except trio.Cancelled:
        dialling.add_done_callback(_close_unused)
        raise
    return trio.SocketStream(trio.socket.from_stdlib_socket(dialling.result()))


def _close_unused(dialling: Future[socket.socket]) -> None:
    if dialling.exception() is None:
        dialling.result().close()


@functools.cache
def _loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="tunnels", daemon=True).start()
    return loop
