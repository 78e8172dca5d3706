"""Keeps the machine's firewall as the Instances of one node need it, also when other programs change it."""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from ipaddress import IPv4Network
from pathlib import Path
from typing import NamedTuple

from veil.base.durable import replacing
from veil.base.outbound.routes import ROUTES, routes
from veil.base.settings.values import Destination
from veil.errors import NotFound, VeilError
from veil.host.agent.network.firewall import REFUSED, Attached, PodRanges, rules
from veil.host.agent.network.own_block import OwnBlock
from veil.host.runtime.machine.forwarding import answer_for_others, let_pass, let_pass_no_more
from veil.host.runtime.machine.nft import FirewallTable, Removals
from veil.host.services.addresses import NAMES_PORT, SERVICES_PORT
from veil.host.services.pod_addresses import block_around
from veil.host.services.policies import Policies

log = logging.getLogger(__name__)

LOOK_S = 10.0
"""How often the node checks the firewall unprompted. It then notices what iptables lost, and new networks of the machine."""


OWN_PORTS = (NAMES_PORT, SERVICES_PORT)
"""Instances ask for names and connect to services at these ports of the machine."""

PASSING = "passing-blocks"
"""This file lists the subnet and the blocks that the node has opened in other programs' firewalls, to close them again."""


class RefusedConnection(NamedTuple):
    """A connection that the firewall refused lately."""

    source: str
    address: str
    protocol: str
    port: int


def passing_blocks(root: Path) -> set[IPv4Network]:
    """Returns what the node with its networks in ``root`` has opened in other programs' firewalls."""
    try:
        return set(map(IPv4Network, (root / PASSING).read_text().split()))
    except OSError, ValueError:
        return set()


class Isolation:
    """Keeps one node's table of rules.

    ``name`` is that of the node's bridge; ``allowed`` is what its operator's own namespaces may reach besides.
    """

    def __init__(
        self, root: Path, *, name: str, subnet: IPv4Network, allowed: Iterable[Destination] = (), block: OwnBlock | None = None
    ) -> None:
        self._block = block
        self._record = root / PASSING
        self._passing: tuple[IPv4Network, ...] | None = None
        self._changing = asyncio.Lock()
        self._name = name
        self._subnet = subnet
        self._allowed = tuple(allowed)
        self._table = FirewallTable(name)
        self.works = False
        """True if the last attempt to load the rules succeeded."""
        self.problem: VeilError | None = None
        """Why the rules could not be loaded."""
        self._closed: tuple[str, ...] = ()

    async def put(self, attached: Iterable[Attached], policies: Mapping[str, Policies] | None = None) -> bool:
        """Loads the rules for exactly these Instances and their namespaces' policies. True if that changed them.

        Raises NotFound without nft, ContainerFailed.
        """
        instances = [*attached]
        pods = self._ranges(instances)
        text = await asyncio.to_thread(self._text, instances, policies or {}, pods)
        try:
            is_new = await self._table.put(text)
        except VeilError as error:
            self.works = False
            self.problem = error
            raise
        self.works = True
        self.problem = None
        if pods.blocks != self._passing:
            await self._pass_only(pods.blocks)
        return is_new

    def _ranges(self, attached: Iterable[Attached]) -> PodRanges:
        """Returns the Pod network and the blocks in use.

        An Instance keeps its address, even if the node's block changes or goes.
        """
        own = self._block.find() if self._block else None
        blocks = {own} if own else set()
        for instance in attached:
            if not any(instance.address in known for known in (self._subnet, *blocks)):
                blocks.add(block_around(instance.address))
        return PodRanges(self._block.network if self._block else None, tuple(sorted(blocks)))

    async def _pass_only(self, blocks: tuple[IPv4Network, ...]) -> None:
        async with self._changing:
            before = await asyncio.to_thread(self._swap_record, (self._subnet, *blocks))
            for block in before.union(self._passing or ()) - {self._subnet, *blocks}:
                await let_pass_no_more(block, OWN_PORTS)
            for block in blocks:
                await let_pass(block, OWN_PORTS)
            self._passing = blocks

    def _swap_record(self, blocks: tuple[IPv4Network, ...]) -> set[IPv4Network]:
        """Records ``blocks``, and returns the blocks recorded until then.

        A full disk must not keep Instances from their rules.
        """
        before = passing_blocks(self._record.parent)
        if before != set(blocks):
            try:
                self._record.parent.mkdir(parents=True, exist_ok=True)
                with replacing(self._record) as file:
                    file.write(" ".join(map(str, blocks)).encode())
            except OSError as error:
                log.warning("cannot write %s: %s", self._record, error.strerror)
        return before

    def _text(self, attached: Iterable[Attached], policies: Mapping[str, Policies], pods: PodRanges) -> str:
        direct = [route.to for route in routes(ROUTES.read_text()) if route.direct]
        return rules(
            attached,
            subnet=self._subnet,
            bridge=self._name,
            pods=pods,
            lans=[network for network in direct if not any(map(network.subnet_of, (self._subnet, *pods.blocks)))],
            allowed=self._allowed,
            policies=policies,
            on_closed=self._log_closed,
        )

    def _log_closed(self, namespaces: tuple[str, ...]) -> None:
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
        """Makes sure that no other program's rules block what this table lets through."""
        async with self._changing:
            for subnet in (self._subnet, *(self._passing or ())):
                await let_pass(subnet, OWN_PORTS)
        answer_for_others(self._name)  # so that Instances still on the bridge find neighbours that have a link

    async def remove(self) -> None:
        """Removes all of the node's rules. Without nft there is none. Raises ContainerFailed."""
        async with self._changing:
            for block in {self._subnet, *passing_blocks(self._record.parent), *(self._passing or ())}:
                await let_pass_no_more(block, OWN_PORTS)
            self._record.unlink(missing_ok=True)
            self._passing = None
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
