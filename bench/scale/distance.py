"""Puts a distance between the nodes of one machine: each node announces a relay that holds every byte back.

The relays are in user space, because many kernels have no netem. They delay the mesh alone, not the chain, and lose nothing.
TCP's own handshake and its windows do not see the delay; the mesh's handshake and its windows do.
"""

import asyncio
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from veil.cluster.mesh.addresses import parse_place

CHUNK_BYTES = 256 * 1024
CHUNKS_MAX = 256
"""So many chunks may be on their way in one direction; then the sender waits."""


class Relays:
    """Runs the relays of all nodes on ``loop``, which belongs to another thread."""

    def __init__(self, loop: asyncio.AbstractEventLoop, round_trip_s: float) -> None:
        self.connections = 0
        """How many connections were relayed."""
        self._loop = loop
        self._one_way_s = round_trip_s / 2
        self._servers: list[asyncio.Server] = []

    def add(self, ports_file: Path) -> str:
        """Returns the multiaddr of a new relay. It leads to the address that the node will write into ``ports_file``."""
        listener = socket.create_server(("127.0.0.1", 0))
        starting = asyncio.start_server(partial(self._relay, ports_file), sock=listener)
        self._servers.append(asyncio.run_coroutine_threadsafe(starting, self._loop).result())
        return f"/ip4/127.0.0.1/tcp/{listener.getsockname()[1]}"

    async def close(self) -> None:
        for server in self._servers:
            server.close()
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)

    async def _relay(self, ports_file: Path, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, IndexError, asyncio.CancelledError):  # the node does not run, or the bench ends
            place = parse_place((await asyncio.to_thread(ports_file.read_text)).split()[0])
            far_reader, far_writer = await asyncio.open_connection(place.host, place.port)
            self.connections += 1
            await asyncio.gather(self._carry(reader, far_writer), self._carry(far_reader, writer))
        writer.close()

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Carries one direction. An empty chunk is its end, which takes as long as any other."""
        chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(CHUNKS_MAX)
        reading = asyncio.create_task(self._read(reader, chunks))
        try:
            while True:
                due_s, chunk = await chunks.get()
                await asyncio.sleep(due_s - self._loop.time())
                if not chunk:
                    return
                writer.write(chunk)
                await writer.drain()
        finally:
            reading.cancel()
            writer.close()

    async def _read(self, reader: asyncio.StreamReader, chunks: asyncio.Queue[tuple[float, bytes]]) -> None:
        with suppress(OSError):
            while chunk := await reader.read(CHUNK_BYTES):
                await chunks.put((self._loop.time() + self._one_way_s, chunk))
        await chunks.put((self._loop.time() + self._one_way_s, b""))


@contextmanager
def relays(round_trip_s: float) -> Iterator[Relays]:
    """Yields relays that end with the block."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    made = Relays(loop, round_trip_s)
    try:
        yield made
    finally:
        asyncio.run_coroutine_threadsafe(made.close(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
