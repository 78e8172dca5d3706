"""web3 over :class:`~veil.chain.endpoints.failover.Endpoints`: it asks the one that is used now, over the connections that are
kept.

web3 knows contracts: types, calls, values. What comes by the hundred (transactions, receipts, logs) goes past it, because it
takes a request for each question and ten times the processor time (:mod:`veil.chain.transactions.departures`,
:mod:`veil.chain.events.ranges`).
"""

from typing import Any

from web3 import AsyncWeb3
from web3.providers.async_base import AsyncJSONBaseProvider

from veil.chain.endpoints.failover import Endpoints


class EndpointsProvider(AsyncJSONBaseProvider):
    """Raises what :class:`~veil.chain.endpoints.rpc.Rpc` does, which web3 lets through."""

    def __init__(self, endpoints: Endpoints) -> None:
        super().__init__()
        self._endpoints = endpoints

    async def make_request(self, method: Any, params: Any) -> Any:
        return {"jsonrpc": "2.0", "id": 0, "result": await self._endpoints.current().find(object, method, *params)}


def connect(endpoints: Endpoints) -> AsyncWeb3[EndpointsProvider]:
    """A web3 client of ``endpoints``."""
    return AsyncWeb3(EndpointsProvider(endpoints))
