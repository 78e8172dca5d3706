"""Ports of this machine at which clients from outside reach a service.

They are taken alone: a program that has one already keeps it, and the entrance is tried again until the port is free.
"""

import asyncio
import functools
import json
import logging
from collections.abc import Callable
from pathlib import Path

from veil.services.carrier.lookups import HostPort, Lookups
from veil.services.carrier.outgoing import Outgoing
from veil.services.relay import LIMIT_BYTES

log = logging.getLogger(__name__)

ALL_ADDRESSES = "0.0.0.0"  # noqa: S104 - an entrance is for everybody


class HostPorts:
    """``known`` gives what is known now, ``told`` is the file that says which ports are open. :meth:`sync` is level-triggered."""

    def __init__(self, outgoing: Outgoing, known: Callable[[], Lookups], told: Path) -> None:
        self._outgoing = outgoing
        self._known = known
        self._told = told
        self._open: dict[int, tuple[HostPort, asyncio.Server]] = {}
        self._taken: set[int] = set()

    async def sync(self) -> None:
        """Listen at exactly the ports that are asked for; of two services with the same one the first by name has it."""
        wanted = self._known().entrances
        for port in [port for port, (entrance, _) in self._open.items() if wanted.get(port) != entrance]:
            self._open.pop(port)[1].close()
        for port, entrance in wanted.items():
            if port not in self._open:
                await self._listen(port, entrance)
        said = json.dumps(sorted(self._open))
        if not self._told.exists() or self._told.read_text() != said:
            self._told.write_text(said)

    def close(self) -> None:
        """Connections go on."""
        for _, server in self._open.values():
            server.close()
        self._open.clear()

    async def _listen(self, port: int, entrance: HostPort) -> None:
        enter = functools.partial(self._outgoing.enter, port, entrance)
        try:
            self._open[port] = entrance, await asyncio.start_server(enter, ALL_ADDRESSES, port, limit=LIMIT_BYTES)
        except OSError as error:
            if port not in self._taken:
                log.warning("%s has no entrance at port %d: %s", entrance.service, port, error.strerror)
            self._taken.add(port)
            return
        self._taken.discard(port)
        log.info("%s is reached from outside at port %d", entrance.service, port)
