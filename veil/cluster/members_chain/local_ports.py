"""Gives CometBFT, which can only dial TCP, a port on loopback for each machine that is behind a tunnel or a relay."""

import asyncio
from collections.abc import Set
from contextlib import closing, suppress
from functools import partial

from veil.base.concurrency.task_set import TaskSet
from veil.cluster.members_chain.streams import ChainStream, Connect, join

CONNECTIONS_MAX = 256
"""How many connections all ports hold. CometBFT needs one for each machine, but any user of this machine can connect."""


class LocalPorts:
    """Holds the ports, which listen at ``host``."""

    def __init__(self, host: str) -> None:
        self._host = host
        self._servers: dict[str, asyncio.Server] = {}
        self._ways: dict[str, Connect] = {}
        self._connections = TaskSet()

    async def lead(self, machine: str, connect: Connect) -> str:
        """Returns the HOST:PORT that leads to ``machine`` by ``connect`` from now on. Raises OSError."""
        self._ways[machine] = connect
        if machine not in self._servers:
            self._servers[machine] = await asyncio.start_server(partial(self._accept, machine), self._host, 0)
        return f"{self._host}:{self._servers[machine].sockets[0].getsockname()[1]}"

    def keep_only(self, machines: Set[str]) -> None:
        """Closes the ports of all other machines. Their connections stay."""
        for machine in self._servers.keys() - machines:
            self._servers.pop(machine).close()
            del self._ways[machine]

    async def close(self) -> None:
        self.keep_only(set())
        await self._connections.close()

    def _accept(self, machine: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if machine in self._ways and len(self._connections) < CONNECTIONS_MAX:
            self._connections.start(_carry(ChainStream(reader, writer), self._ways[machine]))
        else:
            writer.close()


async def _carry(local: ChainStream, connect: Connect) -> None:
    with closing(local.writer), suppress(OSError, EOFError):
        await join(local, await connect())
