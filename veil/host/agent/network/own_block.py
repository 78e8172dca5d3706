"""Decides whether a node's new Instances get addresses of its block of the Pod network.

The operator names the network, and the registry only a number in it. So no other party can make an Instance hide a machine of
the operator's own networks.
"""

import logging
from collections.abc import Callable
from ipaddress import IPv4Network
from pathlib import Path

from veil.base.outbound.routes import ROUTES, Route, routes
from veil.host.services.pod_addresses import block_at

log = logging.getLogger(__name__)


class OwnBlock:
    """Knows this node's block of ``network``. ``number`` returns the registry's number for it, or None."""

    def __init__(self, network: IPv4Network, number: Callable[[], int | None], subnet: IPv4Network, table: Path = ROUTES) -> None:
        self.network = network
        self._number = number
        self._subnet = subnet
        self._table = table
        self._usable: dict[int, IPv4Network | None] = {}

    def find(self) -> IPv4Network | None:
        """Returns the block; None if the node has none, or its machine had another use for it when first asked."""
        if (number := self._number()) is None:
            return None
        if number not in self._usable:
            block = block_at(self.network, number)
            is_taken = block.overlaps(self._subnet) or bool(routes_into(block, self._table))
            if is_taken:
                log.warning("other nodes reach Pods here by name only: %s is in use on this machine; see `veil doctor`", block)
            self._usable[number] = None if is_taken else block
        return self._usable[number]


def routes_into(network: IPv4Network, table: Path) -> list[Route]:
    """Returns the machine's routes that overlap ``network``, apart from those to single containers."""
    overlapping = (route for route in routes(table.read_text()) if route.to.overlaps(network))
    return [route for route in overlapping if route.to.num_addresses > 1 or not route.interface.startswith("veth")]
