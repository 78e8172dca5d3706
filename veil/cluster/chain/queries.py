"""Asks the chain about accounts, and tries calls without sending them. Each function can raise ChainUnavailable."""

from typing import Any

from eth_utils.address import to_checksum_address

from veil.base.types import Address
from veil.cluster.chain.contract import web3_of
from veil.cluster.chain.endpoints.failover import Endpoints


async def code_at(endpoints: Endpoints, address: Address) -> bytes:
    """Returns the code of a contract; empty for another account."""
    web3 = await web3_of(endpoints)
    return bytes(await web3.eth.get_code(to_checksum_address(address)))


async def try_call(
    endpoints: Endpoints, to: Address | None, data: bytes, *, sender: Address | None = None, value_wei: int = 0
) -> bytes:
    """Returns what a transaction would return now; without ``to``, the code that it would deploy. Raises the contract's error."""
    web3 = await web3_of(endpoints)
    return bytes(await web3.eth.call(_transaction(sender, to, data, value_wei)))


async def estimate_gas(endpoints: Endpoints, to: Address, data: bytes, *, sender: Address) -> int:
    """Returns the gas that a transaction would need now. Raises the contract's error."""
    web3 = await web3_of(endpoints)
    return await web3.eth.estimate_gas(_transaction(sender, to, data, 0))


def _transaction(sender: Address | None, to: Address | None, data: bytes, value_wei: int) -> Any:
    accounts = {name: to_checksum_address(account) for name, account in (("from", sender), ("to", to)) if account}
    return {**accounts, "data": "0x" + data.hex(), "value": value_wei}
