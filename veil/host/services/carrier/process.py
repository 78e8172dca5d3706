"""The process that serves one node's Instances: ``python -m veil.host.services.carrier.process STATE KEY ADDRESS LISTEN``.

It runs as long as the node does, and longer while there are Instances or a tunnel to serve. So connections keep working while
the node is down or is being upgraded. It also ends when the node's directory is gone. If a process of another version takes its
ports, it ends with its last connection.
"""

import asyncio
import contextlib
import logging
import os
import resource
import signal
import socket
import sys
import time
from collections.abc import Callable
from logging.handlers import RotatingFileHandler
from pathlib import Path

from msgspec import structs

from veil.base import presence
from veil.base.identity import Identity
from veil.base.output.log_format import Lines
from veil.base.processes import memory
from veil.base.processes.log_files import LOG_MAX_BYTES
from veil.base.types import ClusterId
from veil.host.runtime.machine.detached import ProcessId, read_record
from veil.host.services.addresses import NAMES_PORT, SERVICES_PORT
from veil.host.services.carrier.callbacks import WaitingConnections
from veil.host.services.carrier.connections import Connections
from veil.host.services.carrier.conntrack import Flows
from veil.host.services.carrier.datagrams import Datagrams
from veil.host.services.carrier.host_ports import HostPorts
from veil.host.services.carrier.incoming import Incoming
from veil.host.services.carrier.listener import PeerListener
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.carrier.resolver import NameResolver, bound
from veil.host.services.carrier.sites import Sites
from veil.host.services.carrier.takeover import REST_S, take_over
from veil.host.services.carrier.uplinks import HostedUplinks
from veil.host.services.encryption import server_context
from veil.host.services.meeting import Meetings
from veil.host.services.relay import LIMIT_BYTES
from veil.host.services.state import HOST_PORTS, LOG, NEW_UPLINK, PORT, RECORDS, CarrierState, StateFile

log = logging.getLogger(__name__)

LOOK_S = 1.0
ALONE_S = 86400.0
"""How long the carrier admits other nodes while its own node is down.

Home nodes stop naming the replicas of such a node after some seconds.
"""


class CurrentLookups:
    """Returns, when called, what the state file says now; what it said last when it cannot be read.

    Once the node has been down for ALONE_S, no peer counts as a member: some may have been removed from the registry since.
    """

    def __init__(self, file: StateFile, now: Callable[[], float] = time.monotonic) -> None:
        self._file = file
        self._now = now
        self._state = CarrierState()
        self._lookups = Lookups(self._state)
        self._node_seen_s = now()
        self._is_alone = False

    def __call__(self) -> Lookups:
        with contextlib.suppress(OSError):
            state = self._file.read()
            if state is not self._state:
                self._state = state
                self._rebuild_lookups()
        return self._lookups

    def sync(self) -> None:
        """Checks whether the node still runs. Level-triggered."""
        if ProcessId(*self._state.node).alive():
            self._node_seen_s = self._now()
        if self._is_alone != (is_alone := self._now() - self._node_seen_s > ALONE_S):
            self._is_alone = is_alone
            self._rebuild_lookups()

    def _rebuild_lookups(self) -> None:
        self._lookups = Lookups(structs.replace(self._state, members=()) if self._is_alone else self._state)


async def serve(path: Path, key: Path, address: str, listen: str) -> None:
    """Serves until no Instance, tunnel or node is left, or until SIGTERM. Raises OSError when another program has a port."""
    file = StateFile(path)
    terminated = asyncio.Event()
    identity = Identity.load(key)
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    lookups = CurrentLookups(file)
    meetings = Meetings(identity, lambda: ClusterId(lookups().state.cluster))
    connections = Connections(lambda peer: lookups().address_of(peer), meetings)
    outgoing = Outgoing(identity, lookups, connections)
    datagrams = Datagrams(identity.peer_id, outgoing, connections, lookups, Flows((address, SERVICES_PORT)))
    uplinks = HostedUplinks(lookups)
    asyncio.get_running_loop().add_signal_handler(NEW_UPLINK, uplinks.sync)
    incoming = Incoming(identity, lookups, uplinks.attach)
    context = server_context(identity)
    callbacks = WaitingConnections(context, incoming.serve)
    async with NameResolver(lambda: lookups().names).listening(address, NAMES_PORT):
        inside = await asyncio.start_server(
            outgoing.serve, sock=bound(address, SERVICES_PORT, socket.SOCK_STREAM), limit=LIMIT_BYTES
        )
        await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: datagrams, sock=bound(address, SERVICES_PORT, socket.SOCK_DGRAM)
        )
        outside = PeerListener(_outside(listen, path.with_name(PORT)), context, incoming, meetings)
        log.info("serving instances at %s, other nodes at %s", address, outside.place)
        for listener in (*inside.sockets, outside.listener):
            take_over(listener)
        _replace(path.parent)
        host_ports = HostPorts(outgoing, lookups, path.with_name(HOST_PORTS))
        sites = Sites(outgoing, lookups, path.parent)
        while not terminated.is_set() and _is_needed(file):
            lookups.sync()
            uplinks.sync()
            await host_ports.sync()
            await sites.sync()
            callbacks.sync(lookups().state.meetings)
            datagrams.sweep()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LOOK_S):
                    await terminated.wait()
        host_ports.close()
        uplinks.close()
        callbacks.close()
        meetings.close()
        await sites.close_tunnel()
        if terminated.is_set():
            sites.close()
            await asyncio.sleep(REST_S)
        else:
            sites.stop()
        datagrams.close()
        inside.close()
        outside.close()
    while terminated.is_set() and outgoing.count + incoming.count + meetings.count:  # noqa: ASYNC110 - nobody waits for it
        await asyncio.sleep(LOOK_S)


def _outside(listen: str, remembered: Path) -> socket.socket:
    """Binds the port for other nodes. If any port will do, it prefers the last one, which they know. Raises OSError."""
    host, _, port = listen.rpartition(":")
    preferred = remembered.read_text() if port == "0" and presence.exists(remembered) else port
    try:
        listener = bound(host, int(preferred), socket.SOCK_STREAM)
    except OSError:
        if preferred == port:
            raise
        listener = bound(host, 0, socket.SOCK_STREAM)
    remembered.write_text(str(listener.getsockname()[1]))
    return listener


def _replace(directory: Path) -> None:
    """Ends the processes of other versions, which have listened until now."""
    for record in presence.glob(directory, RECORDS):
        process = read_record(record)
        if process is not None and process.pid != os.getpid():
            process.send(signal.SIGTERM)
            record.unlink(missing_ok=True)


def _is_needed(file: StateFile) -> bool:
    try:
        state = file.read()
    except FileNotFoundError:
        return False
    return bool(state.served or state.tunnel) or ProcessId(*state.node).alive()


def main() -> None:
    """Runs the process. Its clients can make it write lines, so it keeps at most LOG_MAX_BYTES of them, twice."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # two for each connection
    path, key, address, listen = sys.argv[1:]
    handler = RotatingFileHandler(Path(path).with_name(LOG), maxBytes=LOG_MAX_BYTES, backupCount=1)
    handler.setFormatter(Lines("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    memory.keep_little()
    memory.collect_rarely()
    memory.give_back()
    try:
        asyncio.run(serve(Path(path), Path(key), address, listen))
    except OSError as error:
        log.error("the process that serves instances ends: %s", error)
        sys.exit(1)


if __name__ == "__main__":
    main()
