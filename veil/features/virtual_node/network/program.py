"""The stand-in's program listens where its remote Pod does, and connects for it where the rules allow. It distrusts the host."""

import asyncio
import contextlib
import json
import logging
import os
import resource
import signal
import socket
from collections.abc import Mapping
from functools import partial

from veil.base.outbound.trust import trusting
from veil.features.virtual_node.network.api_proxy import ApiProxy
from veil.features.virtual_node.network.link import RULES, SERVER_NAME, StandInRules, end_when_silent, is_allowed, read_piece
from veil.host.uplink.frames import CATCH_ALL, PORTS, TCP, FlowTarget, ports_in
from veil.host.uplink.multiplexer import Multiplexer
from veil.host.uplink.sockets import FlowListener, connected, new_socket

log = logging.getLogger(__name__)

CONNECT_S = 2.5
AGAIN_S = (0.05, 1.0)
"""The pause before the link is tried again: at first, and at most."""

NEWS_S = 2.0
"""How long a connection waits for rules that allow it: a Pod may hear of a new address before its stand-in does."""


class StandIn:
    """Stands in for one Pod. :func:`veil.features.virtual_node.network.objects.stand_in_of` writes its ``environment``."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        self._environment = environment
        self._address = next(address for address in environment["OWN_ADDRESSES"].split(",") if ":" not in address)
        self._context = trusting(cadata=environment["LINK_AUTHORITY"])
        self._flows = Multiplexer(self._dial, self._on_notice, is_host=False)
        self._listeners: dict[tuple[int, int], FlowListener] = {}
        self._rules: StandInRules | None = None
        self._rules_changed = asyncio.Event()
        self._proxy: ApiProxy | None = None

    async def run(self) -> None:
        """Keeps a link until it is cancelled. Ports stay open between two links, and their connections wait."""
        pause_s = AGAIN_S[0]
        try:
            while True:
                try:
                    await self._link()
                except (OSError, EOFError) as error:
                    log.warning("no link to the virtual node: %r", error)
                pause_s = AGAIN_S[0] if self._flows.writer is not None else min(2 * pause_s, AGAIN_S[1])
                self._flows.detach()
                await asyncio.sleep(pause_s * (0.5 + os.urandom(1)[0] / 512))
        finally:
            self._flows.close()
            self._on_notice(PORTS, b"")

    async def _link(self) -> None:
        environment = self._environment
        async with asyncio.timeout(CONNECT_S):
            connection = await connected(new_socket(TCP), environment["LINK_HOST"], int(environment["LINK_PORT"]))
        reader, writer = await asyncio.open_connection(sock=connection, ssl=self._context, server_hostname=SERVER_NAME)  # noqa: TID251 - the virtual node
        try:
            end_when_silent(writer.get_extra_info("socket"))
            greeting = {
                "pod": environment["POD_UID"],
                "secret": environment["LINK_SECRET"],
                "uid": environment["OWN_UID"],
                "address": self._address,
            }
            writer.write(json.dumps(greeting).encode() + b"\n")
            while True:
                kind, body = await read_piece(reader)
                is_news = kind == RULES or self._flows.writer is None
                if kind == RULES:
                    self._rules = json.loads(body)
                    self._rules_changed.set()
                elif not writer.is_closing():
                    if self._flows.writer is None:
                        self._flows.attach(writer)
                    self._flows.feed(body)
                if is_news and self._rules is not None and self._rules["catch_all"]:
                    self._flows.send(CATCH_ALL)
        finally:
            writer.transport.abort()

    def _on_notice(self, kind: int, body: bytes) -> None:
        if kind != PORTS:
            return
        ports = ports_in(body)
        for closed_port in self._listeners.keys() - ports:
            self._listeners.pop(closed_port).close()
        for protocol, port in ports - self._listeners.keys():
            target = FlowTarget(protocol, self._address, port)
            try:
                self._listeners[protocol, port] = FlowListener(
                    new_socket(protocol), target, partial(self._flows.carry, target), partial(self._flows.carry_datagram, target)
                )
            except OSError as error:
                log.warning("port %d stays closed: %s", port, error)

    def _allows(self, target: FlowTarget) -> bool:
        return self._rules is not None and target.address != self._address and is_allowed(self._rules, target)

    async def _dial(self, target: FlowTarget) -> socket.socket:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(NEWS_S):
                while not self._allows(target):
                    self._rules_changed.clear()
                    await self._rules_changed.wait()
        if self._rules is None or not self._allows(target):
            log.warning("refused: %s:%d", target.address, target.port)
            raise ConnectionRefusedError
        if target.address != self._rules["api"]:
            return await connected(new_socket(target.protocol), target.address, target.port)
        if self._proxy is None:
            server = self._environment["KUBERNETES_SERVICE_HOST"], int(self._environment["KUBERNETES_SERVICE_PORT"])
            self._proxy = ApiProxy(self._rules["certificate"], server)
        return self._proxy.connect()


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    asyncio.run(StandIn(os.environ).run())


if __name__ == "__main__":
    main()
