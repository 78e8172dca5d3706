"""Opens the ports of this machine at which clients from outside reach a service.

The carrier does not share these ports. A program that has one already keeps it, and the carrier tries again until it is free.
"""

import asyncio
import functools
import json
import logging
from collections.abc import Callable
from pathlib import Path

from veil.base import presence
from veil.host.services.carrier.lookups import HostPort, Lookups
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.relay import LIMIT_BYTES

log = logging.getLogger(__name__)

ALL_ADDRESSES = "0.0.0.0"  # noqa: S104 - a host port is for everybody


class HostPorts:
    """Listens at the ports that services ask for, and lists the open ones in the file ``record``.

    ``lookups`` returns what is known now. :meth:`sync` is level-triggered.
    """

    def __init__(self, outgoing: Outgoing, lookups: Callable[[], Lookups], record: Path) -> None:
        self._outgoing = outgoing
        self._lookups = lookups
        self._record = record
        self._open: dict[int, tuple[HostPort, asyncio.Server]] = {}
        self._taken: set[int] = set()

    async def sync(self) -> None:
        """Listens at exactly the ports that services ask for. Of two services with the same port, the first by name gets it."""
        wanted = self._lookups().host_ports
        for port in [port for port, (host_port, _) in self._open.items() if wanted.get(port) != host_port]:
            self._open.pop(port)[1].close()
        for port, host_port in wanted.items():
            if port not in self._open:
                await self._listen(port, host_port)
        open_ports = json.dumps(sorted(self._open))
        if not presence.exists(self._record) or self._record.read_text() != open_ports:
            self._record.write_text(open_ports)

    def close(self) -> None:
        """Stops listening; open connections go on."""
        for _, server in self._open.values():
            server.close()
        self._open.clear()

    async def _listen(self, port: int, host_port: HostPort) -> None:
        enter = functools.partial(self._outgoing.enter, port, host_port)
        try:
            self._open[port] = host_port, await asyncio.start_server(enter, ALL_ADDRESSES, port, limit=LIMIT_BYTES)
        except OSError as error:
            if port not in self._taken:
                log.warning("%s cannot listen on port %d: %s", host_port.service, port, error.strerror)
            self._taken.add(port)
            return
        self._taken.discard(port)
        log.info("%s is reached from outside at port %d", host_port.service, port)
