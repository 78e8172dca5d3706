"""Holds the host's end of each uplink (:mod:`veil.host.uplink`). All its sockets are in the Instance's own network namespace."""

import asyncio
import contextlib
import logging
import socket
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from veil.base.identity import peer_id_text
from veil.base.types import PeerId, ReplicaKey
from veil.errors import VeilError
from veil.host.runtime.machine.listening import diagnosis_socket, listening_at
from veil.host.runtime.machine.netns import in_namespace
from veil.host.services.carrier.conntrack import Flows
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.carrier.outgoing import original_destination
from veil.host.services.catching import CATCHER, catch_all
from veil.host.services.relay import CHUNK_BYTES, Stream
from veil.host.services.sockets import NO, NOBODY, YES
from veil.host.services.state import ServedInstance
from veil.host.uplink.frames import CATCH_ALL, PORTS, TCP, UDP, FlowTarget, OpenPorts, packed_ports
from veil.host.uplink.multiplexer import FlowBudget, Multiplexer
from veil.host.uplink.sockets import FlowListener, connected, new_socket, reset
from veil.model.wire.objects import namespace_id

log = logging.getLogger(__name__)

PORTS_S = 0.2
PORTS_SOON_S = 0.02
"""How often an Instance's ports are listed: normally, and while it sends, because a program may be announcing a new port."""

LISTING_SHARE = 0.02
"""Listing takes at most this share of the time, however many sockets an Instance has."""

ARRIVAL_S = 3.0
"""How long a home node's request waits for an Instance that is being made."""


class _HostEnd:
    """Serves one Instance. Raises OSError if its namespace is gone."""

    def __init__(self, served: ServedInstance, budget: FlowBudget) -> None:
        assert served.uplink is not None
        self.namespace_id = namespace_id(served.namespace)
        self.home = PeerId(b"")
        self._uplink = served.uplink
        self._path = Path(served.network)
        self.inode = self._path.stat().st_ino
        self.flows = Multiplexer(self._dial, self._on_notice, is_host=True, budget=budget, before_sending=self._list_soon)
        self._ports: OpenPorts | None = None
        self._earliest_s = 0.0
        self._listing: asyncio.TimerHandle | None = None
        self._catching_all: asyncio.Task[None] | None = None
        self._tracked = Flows(CATCHER)
        with contextlib.ExitStack() as stack:
            self._kernel = stack.enter_context(in_namespace(self._path, diagnosis_socket))
            stack.enter_context(in_namespace(self._path, self._tracked.kernel))
            for protocol in (UDP, TCP):  # the agent waits for the TCP listener, so it comes last
                listener = in_namespace(self._path, partial(new_socket, protocol))
                listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)  # a carrier of another version takes over
                stack.callback(
                    FlowListener(listener, FlowTarget(protocol, *CATCHER), self._on_connection, self._on_datagram).close
                )
            stack.callback(self.flows.close)
            self.close = stack.pop_all().close

    async def serve(self, shared: Stream, home: PeerId) -> None:
        """Uses the stream until it ends or another replaces it. Raises OSError."""
        self.flows.attach(shared.writer)
        self.home = home
        self._ports = None
        try:
            self._list()
            while (data := await shared.reader.read(CHUNK_BYTES)) and self.flows.writer is shared.writer:
                self.flows.feed(data)
        finally:
            if self.flows.writer is shared.writer:
                self.flows.detach()

    def _on_connection(self, connection: socket.socket) -> None:
        if (to := original_destination(connection))[0]:
            self.flows.carry(FlowTarget(TCP, *to), connection)
        else:
            reset(connection)

    def _on_datagram(self, listener: socket.socket, sender: tuple[str, int], data: bytes) -> None:
        if (to := self._tracked.original_destination(sender))[0]:
            self.flows.carry_datagram(FlowTarget(UDP, *to), listener, sender, data)

    async def _dial(self, target: FlowTarget) -> socket.socket:
        """Connects to a port of the Instance's own address. The other end of the uplink chooses only the port."""
        return await connected(in_namespace(self._path, partial(new_socket, target.protocol)), self._uplink.address, target.port)

    def _on_notice(self, kind: int, _: bytes) -> None:
        if kind == CATCH_ALL and self._catching_all is None:
            self._catching_all = asyncio.create_task(self._catch_all())

    async def _catch_all(self) -> None:
        try:
            await catch_all(self._path, self._uplink)
        except (VeilError, OSError) as error:
            log.warning("%s: not all traffic goes to the uplink: %s", self._path, error)
            self._catching_all = None
            self.flows.detach()  # the next stream asks again

    def _list_soon(self) -> None:
        if time.monotonic() >= self._earliest_s:
            self._list()
        elif self._listing is not None and self._listing.when() > self._earliest_s:
            self._list_at(self._earliest_s)

    def _list_at(self, when_s: float) -> None:
        if self._listing is not None:
            self._listing.cancel()
        self._listing = asyncio.get_running_loop().call_at(when_s, self._list)

    def _list(self) -> None:
        if self.flows.writer is None:
            return
        began_s = time.thread_time()
        with contextlib.suppress(InterruptedError):
            if (ports := listening_at(self._kernel, self._uplink.address)) != self._ports:
                self._ports = ports
                self.flows.send(PORTS, packed_ports(ports))
        self._earliest_s = time.monotonic() + max(PORTS_SOON_S, (time.thread_time() - began_s) / LISTING_SHARE)
        self._list_at(max(self._earliest_s, time.monotonic() + PORTS_S))


class HostedUplinks:
    """Serves the uplinks of one node's Instances. Those of a namespace share one budget."""

    def __init__(self, lookups: Callable[[], Lookups]) -> None:
        self._lookups = lookups
        self._ends: dict[str, _HostEnd] = {}
        self._budgets: dict[str, FlowBudget] = {}
        self._is_closed = False

    def sync(self) -> None:
        """Serves exactly the Instances that are here, for nodes that are still their home nodes. Level-triggered."""
        lookups = self._lookups()
        wanted = {served.instance: served for served in lookups.state.served if served.uplink is not None and not self._is_closed}
        self._budgets = {served.namespace: self._budgets.get(served.namespace) or FlowBudget() for served in wanted.values()}
        for instance, end in list(self._ends.items()):
            if instance not in wanted or _inode(wanted[instance]) != end.inode:
                self._ends.pop(instance).close()
            elif end.home not in lookups.members or end.home not in lookups.homes(end.namespace_id):
                end.flows.detach()
        for instance in wanted.keys() - self._ends.keys():
            try:
                self._ends[instance] = _HostEnd(wanted[instance], self._budgets[wanted[instance].namespace])
            except OSError as error:
                log.warning("the uplink of %s is not served: %s", instance, error)

    def close(self) -> None:
        self._is_closed = True
        self.sync()

    async def attach(self, shared: Stream, peer: PeerId, key: ReplicaKey) -> None:
        """Answers a member's request, and serves the stream if that member is a home node. Raises OSError.

        Other members get the same answer after the same delay, whatever runs here.
        """
        until_s = time.monotonic() + ARRIVAL_S
        while not (is_home := peer in self._lookups().homes(key.namespace_id)) or key.text not in self._ends:
            if time.monotonic() > until_s:
                shared.writer.write(NOBODY if is_home else NO)
                return
            await asyncio.sleep(0.03)
        log.info("%s attaches to the uplink of %s", peer_id_text(peer), key.text)
        shared.writer.write(YES)
        await self._ends[key.text].serve(shared, peer)


def _inode(served: ServedInstance) -> int:
    """Returns the inode of an Instance's network namespace, or 0. After a restart it may have a new one at the same path."""
    try:
        return Path(served.network).stat().st_ino
    except OSError:
        return 0
