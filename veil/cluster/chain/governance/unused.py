"""Refuses an account of which a chain knows nothing: a mistyped address, or a multisig that exists on another chain only."""

from collections.abc import Iterable

from eth_utils.address import to_checksum_address

from veil.base.types import Address
from veil.cluster.chain.contract import web3_of
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.errors import ConfigInvalid


async def refuse_unused(endpoints: Endpoints, accounts: Iterable[Address]) -> None:
    """Raises ConfigInvalid, naming each of ``accounts`` that has no code, has sent nothing and holds no ether."""
    unused = [account for account in dict.fromkeys(accounts) if not await _is_used(endpoints, account)]
    if unused:
        raise ConfigInvalid(
            f"this chain has no code, no transaction and no ether at {', '.join(unused)}",
            hint="check the address, and that a multisig is on this chain. If it is right, send it ether or add --allow-unused",
        )


async def _is_used(endpoints: Endpoints, account: Address) -> bool:
    eth = (await web3_of(endpoints)).eth
    address = to_checksum_address(account)
    return bool(await eth.get_code(address) or await eth.get_transaction_count(address) or await eth.get_balance(address))
