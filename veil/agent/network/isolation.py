"""Keeps the machine's firewall as the Instances of one node need it, also when other programs change it."""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from ipaddress import IPv4Network
from typing import NamedTuple

from veil.agent.network.firewall import REFUSED, Attached, rules
from veil.errors import NotFound, VeilError
from veil.outbound.routes import ROUTES, routes
from veil.runtime.machine.forwarding import answer_for_others, let_pass, let_pass_no_more
from veil.runtime.machine.nft import FirewallTable, Removals
from veil.services.addresses import NAMES_PORT, SERVICES_PORT
from veil.services.policies import Policies
from veil.setting_values import Destination

log = logging.getLogger(__name__)

LOOK_S = 10.0
"""How often the node looks at the firewall without a reason: it then notices what iptables lost, and new networks of the
machine."""


OWN_PORTS = (NAMES_PORT, SERVICES_PORT)
"""Instances ask for names and connect to services at these ports of the machine."""


class RefusedConnection(NamedTuple):
    """A connection that the firewall refused lately."""

    source: str
    address: str
    protocol: str
    port: int


class Isolation:
    """Keeps one node's table of rules.

    ``name`` is that of the node's bridge; ``allowed`` is what its operator's own namespaces may reach besides.
    """

    def __init__(self, *, name: str, subnet: IPv4Network, allowed: Iterable[Destination] = ()) -> None:
        self._name = name
        self._subnet = subnet
        self._allowed = tuple(allowed)
        self._table = FirewallTable(name)
        self.works = False
        """True if the rules could be had when they were last asked for."""
        self.problem: VeilError | None = None
        """Why the rules could not be loaded."""
        self._closed: tuple[str, ...] = ()

    async def put(self, attached: Iterable[Attached], policies: Mapping[str, Policies] | None = None) -> bool:
        """Loads the rules for exactly these Instances and their namespaces' policies. True if that changed them.

        Raises NotFound without nft, ContainerFailed.
        """
        text = await asyncio.to_thread(self._text, [*attached], policies or {})
        try:
            is_new = await self._table.put(text)
        except VeilError as error:
            self.works, self.problem = False, error
            raise
        self.works, self.problem = True, None
        return is_new

    def _text(self, attached: Iterable[Attached], policies: Mapping[str, Policies]) -> str:
        direct = [route.to for route in routes(ROUTES.read_text()) if route.direct]
        return rules(
            attached,
            subnet=self._subnet,
            bridge=self._name,
            lans=[network for network in direct if not network.subnet_of(self._subnet)],
            allowed=self._allowed,
            policies=policies,
            on_closed=self._tell_closed,
        )

    def _tell_closed(self, namespaces: tuple[str, ...]) -> None:
        """Logs each namespace that is closed, once and not at each look."""
        for name in sorted({*namespaces} - {*self._closed}):
            log.warning(
                "instances of %s cannot connect anywhere: its NetworkPolicies need more rules than this node allows", name
            )
        self._closed = namespaces

    async def refused(self) -> list[RefusedConnection]:
        """Returns the connections that any attached Instance was refused lately. Raises ContainerFailed, NotFound."""
        return [
            RefusedConnection(source, address, protocol, port)
            for source, address, protocol, port in await self._table.elements(REFUSED)
        ]

    async def let_pass(self) -> None:
        """Sees that no other program's rules keep back what these let through."""
        await let_pass(self._subnet, OWN_PORTS)
        answer_for_others(self._name)  # who is still on the bridge finds neighbours that have a link

    async def remove(self) -> None:
        """Removes all of the node's rules. Without nft there is none. Raises ContainerFailed."""
        await let_pass_no_more(self._subnet, OWN_PORTS)
        with contextlib.suppress(NotFound):
            await self._table.remove()

    @contextlib.contextmanager
    def watched(self) -> Iterator[Callable[[], Awaitable[bool]]]:
        """Yields a function that returns True as soon as a program has removed the rules, and False after LOOK_S without that."""
        try:
            removals = Removals(self._table.is_needed)
        except OSError:
            removals = None

        async def removed() -> bool:
            if removals is None:
                await asyncio.sleep(LOOK_S)
                return False
            try:
                async with asyncio.timeout(LOOK_S):
                    await removals.next()
            except TimeoutError:
                return False
            return True

        try:
            yield removed
        finally:
            if removals is not None:
                removals.close()
