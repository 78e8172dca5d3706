"""Returns a registry's first write as a call instead of sending it, so that a multisig can make it.

The call is printed as a file for Safe's Transaction Builder, in which the multisig's owners load, read and sign it. The file has
the target, value and data, the chain's id, and what the call does in words.
"""

import json
import time
from collections.abc import Callable, Sequence
from typing import Any

from eth_hash.auto import keccak

from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.governance.call_text import described
from veil.cluster.chain.queries import try_call
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import ConfigInvalid

NOBODY = Address("0x" + "0" * 40)


class CallToMake(Exception):
    """Carries what would have been sent. It is no error: it ends a command that has nothing else to do."""

    def __init__(self, to: Address | None, data: bytes, value_wei: int) -> None:
        super().__init__(described(data) if to is not None else "new code")
        self.to = to
        self.data = data
        self.value_wei = value_wei


class AccountUnknown(ConfigInvalid):
    """The call depends on its sender, and the command names none."""


class _KeylessSigner:
    """Stands for an account without a key."""

    def __init__(self, address: Address) -> None:
        self.address = address

    async def check(self) -> None:
        """Nothing is ever signed."""

    async def sign_transaction(self, transaction: dict[str, Any]) -> bytes:
        raise ConfigInvalid("this needs a signature, not a transaction's call", hint="leave out --print-call")

    async def sign_typed(self, message: dict[str, Any]) -> bytes:
        raise ConfigInvalid("this needs a signature, not a transaction's call", hint="leave out --print-call")


class _CallRaisingSender(Sender):
    """Raises CallToMake instead of sending. If the account is known, it first asks the chain whether that account may call."""

    def __init__(self, endpoints: Endpoints, signer: Signer, *, account: Address | None) -> None:
        super().__init__(endpoints, signer)
        self._account = account

    async def send(
        self,
        to: Address | None,
        data: bytes,
        *,
        value_wei: int = 0,
        gas: int | None = None,
        left: Callable[[], None] = lambda: None,
    ) -> Any:
        if to is not None and self._account is not None:
            await try_call(self.endpoints, to, data, sender=self._account, value_wei=value_wei)
        raise CallToMake(to, data, value_wei)


class UnsignedRegistry(RegistryChain):
    """Reads as every client does. The first write raises :class:`CallToMake`.

    ``account`` is the account that will send the call, if that is known.
    """

    def __init__(self, rpc: Sequence[str], registry: Address, account: Address | None, *, deploy_block: int = 0) -> None:
        self.account = account
        super().__init__(rpc, registry, _KeylessSigner(account or NOBODY), deploy_block=deploy_block)
        self._sender = _CallRaisingSender(self.endpoints, _KeylessSigner(account or NOBODY), account=account)

    @property
    def operator(self) -> Address:
        """Returns the account that will make the call. Raises AccountUnknown."""
        if self.account is None:
            raise AccountUnknown("which account will make the call?", hint="name the multisig with --from 0x…")
        return self.account

    @operator.setter
    def operator(self, account: Address) -> None:
        """Does nothing: the operator is always :attr:`account`."""


def sender_of(chain: RegistryChain) -> Address | None:
    """Returns the account whose transactions ``chain`` sends, or None while that is not known."""
    return chain.account if isinstance(chain, UnsignedRegistry) else chain.operator


def safe_batch(calls: Sequence[CallToMake], chain_id: int, account: Address | None) -> dict[str, Any]:
    """Returns a file for Safe's Transaction Builder."""
    text = "; then ".join(map(str, calls))
    batch: dict[str, Any] = {
        "version": "1.0",
        "chainId": str(chain_id),
        "createdAt": int(time.time() * 1000),
        "meta": {
            "name": text.partition("(")[0],
            "description": text,
            "txBuilderVersion": "1.18.2",
            "createdFromSafeAddress": account or "",
            "createdFromOwnerAddress": "",
        },
        "transactions": [
            {
                "to": call.to,
                "value": str(call.value_wei),
                "data": "0x" + call.data.hex(),
                "contractMethod": None,
                "contractInputsValues": None,
            }
            for call in calls
        ],
    }
    batch["meta"]["checksum"] = checksum(batch)
    return batch


def checksum(batch: dict[str, Any]) -> str:
    """Returns the checksum by which the Transaction Builder sees that a file was changed; the batch's name does not count."""
    meta = {name: value for name, value in batch["meta"].items() if name != "checksum"} | {"name": None}
    return "0x" + keccak(_serialize(batch | {"meta": meta}).encode()).hex()


def _serialize(value: Any) -> str:
    """Returns the Transaction Builder's own form: an object's sorted names as a list, then their values."""
    if isinstance(value, list):
        return f"[{','.join(map(_serialize, value))}]"
    if isinstance(value, dict):
        names = sorted(value)
        return "{" + _plain(names) + "".join(_serialize(value[name]) + "," for name in names) + "}"
    return _plain(value)


def _plain(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
