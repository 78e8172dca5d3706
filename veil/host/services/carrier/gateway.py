"""The gateway serves the Instances of a node that is a Kubernetes cluster: ``python -m veil.services.carrier.gateway DIRECTORY``.

It does the work of :mod:`veil.host.services.carrier.process` without privileges, as a second container of the node's pod, and
keeps running while the node's container restarts. It knows a pod by its address, and what the pod wants by the port
(:mod:`veil.host.services.routes`). It accepts no connections from other nodes: it keeps some waiting at places that they can
reach.
"""

import asyncio
import contextlib
import logging
import os
import resource
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

import msgspec
from msgspec import structs

from veil.base import presence
from veil.base.durable import ORDINARY_MODE, replacing
from veil.base.identity import Identity
from veil.base.output.log_format import Lines
from veil.base.processes import memory
from veil.base.types import ClusterId
from veil.host.services.carrier.callbacks import WaitingConnections
from veil.host.services.carrier.connections import Connections
from veil.host.services.carrier.gateway_lookups import GatewayFacts, GatewayLookups, cluster_zones
from veil.host.services.carrier.gateway_ports import ANY_ADDRESS, GatewayPorts, RouteChecks
from veil.host.services.carrier.incoming import Incoming
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.carrier.process import ALONE_S, LOOK_S
from veil.host.services.carrier.resolver import MACHINE
from veil.host.services.encryption import server_context
from veil.host.services.meeting import Meetings
from veil.host.services.routes import CLOSED_PORT, OPEN_PORT, REPORT, TOUCH_S, VOUCHED, GatewayReport, age_s
from veil.host.services.state import STATE, CarrierState, ServedInstance, StateFile

log = logging.getLogger(__name__)

QUICK_S = 0.2
"""How often the gateway looks for new routes while it has any: a program may be waiting for one."""

VOUCHED_S = 60.0
"""How long the gateway connects to pods after the node last vouched for their addresses.

It covers a restart of the node, and is twice a lease.
"""

ASKED_MAX = 64
"""How many names without a route are remembered of one Instance."""


class GatewayView:
    """Returns, when called, what the files in the node's directory say now, and writes the gateway's report there."""

    def __init__(self, directory: Path, checks: RouteChecks, resolv_conf: str, now_s: Callable[[], float] = time.time) -> None:
        self._directory = directory
        self._file = StateFile(directory / STATE)
        self._checks = checks
        self._now_s = now_s
        self._facts = GatewayFacts(
            zones=cluster_zones(resolv_conf),
            is_open=checks.is_open,
            on_missing=self._note,
            is_vouched=lambda: self._silent_s() < VOUCHED_S,
        )
        self._state = CarrierState()
        self._is_alone = False
        self._lookups = GatewayLookups(self._state, self._facts)
        self._asked: dict[str, tuple[str, ...]] = {}
        self._reported: tuple[GatewayReport | None, float] = (None, 0.0)

    def __call__(self) -> GatewayLookups:
        with contextlib.suppress(OSError):
            if (state := self._file.read()) is not self._state:
                self._state = state
                self._rebuild_lookups()
        return self._lookups

    def sync(self) -> None:
        """Checks new routes, and reports. Level-triggered. Raises OSError."""
        if self._is_alone != (is_alone := self._silent_s() > ALONE_S):
            self._is_alone = is_alone
            self._rebuild_lookups()
        lookups = self()
        self._checks.sync([route for route in lookups.routes.values() if not route.is_dns])
        here = {served.instance for served in lookups.state.served}
        self._asked = {
            instance: missing
            for instance, names in self._asked.items()
            if instance in here
            and (missing := tuple(name for name in names if name in lookups.state.addresses and name not in lookups.routes))
        }
        report = GatewayReport(asked={**self._asked})
        (last, written_s) = self._reported
        if report != last or abs(self._now_s() - written_s) >= TOUCH_S:
            with replacing(self._directory / REPORT, mode=ORDINARY_MODE) as file:
                file.write(msgspec.json.encode(report))
            self._reported = report, self._now_s()

    def _silent_s(self) -> float:
        return age_s(self._directory / VOUCHED, self._now_s())

    def _rebuild_lookups(self) -> None:
        self._lookups = GatewayLookups(structs.replace(self._state, members=()) if self._is_alone else self._state, self._facts)

    def _note(self, asker: ServedInstance, called: str) -> None:
        if called not in (names := self._asked.get(asker.instance, ())):
            self._asked[asker.instance] = (*names, called)[-ASKED_MAX:]


async def serve(directory: Path) -> None:
    """Serves until it is cancelled. Raises OSError when another program has a port of the gate."""
    while not presence.exists(directory / STATE):  # noqa: ASYNC110 - the node writes it after its key
        await asyncio.sleep(LOOK_S)
    identity = Identity.load(directory / "peer.key")
    view = GatewayView(directory, RouteChecks(), MACHINE.read_text(errors="replace") if presence.exists(MACHINE) else "")
    meetings = Meetings(identity, lambda: ClusterId(view().state.cluster))
    connections = Connections(lambda peer: view().address_of(peer), meetings)
    ports = GatewayPorts(identity.peer_id, view, Outgoing(identity, view, connections), connections)
    callbacks = WaitingConnections(server_context(identity), Incoming(identity, view).serve)
    for port in (CLOSED_PORT, OPEN_PORT):  # in this order, or a pod could take the closed one for forbidden
        await asyncio.start_server(lambda reader, writer: writer.close(), ANY_ADDRESS, port)
    log.info("serving instances")
    swept_s = 0.0
    problem = ""
    while True:
        try:
            await ports.sync()
            view.sync()
            problem = ""
        except OSError as error:
            if problem != (problem := str(error)):
                log.warning("routes cannot be served: %s", problem)
        callbacks.sync(view().state.meetings)
        if time.monotonic() - swept_s >= LOOK_S:
            ports.sweep()
            swept_s = time.monotonic()
        await asyncio.sleep(QUICK_S if view().routes else LOOK_S)


def main() -> None:
    """Runs the gateway. Kubernetes keeps and rotates what it logs."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # two for each connection
    (directory,) = sys.argv[1:]
    handler = logging.StreamHandler()
    handler.setFormatter(Lines("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    signal.signal(signal.SIGTERM, lambda number, frame: os._exit(0))  # a container's first process has no default for it
    memory.keep_little()
    memory.collect_rarely()
    memory.give_back()
    asyncio.run(serve(Path(directory)))


if __name__ == "__main__":
    main()
