"""Refuses an account of which a chain knows nothing: a mistyped address, or a multisig that exists on another chain only."""

from collections.abc import Iterable

from veil.chain.endpoints.endpoint import reach
from veil.chain.endpoints.failover import Endpoints
from veil.chain.endpoints.rpc import Rpc
from veil.errors import ConfigInvalid
from veil.types import Address

_SIGNS_OF_USE = ("eth_getCode", "eth_getTransactionCount", "eth_getBalance")


async def refuse_unused(endpoints: Endpoints, accounts: Iterable[Address]) -> None:
    """Raises ConfigInvalid, naming each of ``accounts`` that has no code, has sent nothing and holds no ether."""
    unused = [account for account in dict.fromkeys(accounts) if not await _is_used(endpoints, account)]
    if unused:
        raise ConfigInvalid(
            f"this chain has no code, no transaction and no ether at {', '.join(unused)}",
            hint="check the address, and that a multisig is on this chain. If it is right, send it ether or add --allow-unused",
        )


async def _is_used(endpoints: Endpoints, account: Address) -> bool:
    async def ask(rpc: Rpc) -> bool:
        answers = await rpc.batch([(method, [account, "latest"]) for method in _SIGNS_OF_USE])
        return any(answer.value(str) not in ("0x", "0x0") for answer in answers)

    return await reach(endpoints, ask)
