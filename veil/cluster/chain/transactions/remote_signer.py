"""Signs through a server that speaks JSON-RPC, as web3signer, clef and geth's own accounts do.

Servers have two method names for signing a transaction, and three for signing typed data. geth's accounts sign no typed data at
all, so a node with such an account cannot accuse a dead node, and warns of that when it starts. Every answer is checked: a
signature by another key, or over something else than was asked, is refused before anything is sent.
"""

import logging
import re
from typing import Any

import msgspec
import rlp  # type: ignore[import-untyped]
from eth_utils.address import is_address, to_checksum_address
from hexbytes import HexBytes

from veil.base.types import Address
from veil.cluster.chain.accounts import Account, TypedTransaction, encode_typed_data
from veil.cluster.chain.endpoints.rpc import Rpc, RpcRefused
from veil.errors import ChainUnavailable, ConfigInvalid, SignatureInvalid

logger = logging.getLogger(__name__)

SIGN_DEADLINE_S = 10.0
"""How long one signature may take. That is too short for a person who has to approve each."""

_TRANSACTION = ("eth_signTransaction", "account_signTransaction")
_TYPED = ("eth_signTypedData", "eth_signTypedData_v4", "account_signTypedData")
"""The methods are those of web3signer, of nodes for development, and of clef."""

_SIGNED_FIELDS = ("chainId", "data", "gas", "gasPrice", "maxFeePerGas", "maxPriorityFeePerGas", "nonce", "to", "value")
_LEGACY_FIELDS = ("nonce", "gasPrice", "gas", "to", "value", "data")

LEGACY_V = 35
"""The v of a transaction with one gas price is this, plus twice the chain's id, plus the signature's parity (EIP-155)."""

METHOD_NOT_FOUND = -32601

_TRIAL: dict[str, Any] = {
    "types": {"EIP712Domain": [{"name": "name", "type": "string"}], "Trial": [{"name": "purpose", "type": "string"}]},
    "primaryType": "Trial",
    "domain": {"name": "Veil"},
    "message": {"purpose": "a node looks whether this server signs typed data"},
}
"""This message is good only as a trial: no contract knows it."""


class _SignedObject(msgspec.Struct):
    """Holds the object that some servers return instead of the raw bytes alone."""

    raw: str


class RemoteSigner:
    """Signs as the account ``address`` of the server at ``url``."""

    def __init__(self, url: str, address: Address) -> None:
        self.address = address
        self._rpc = Rpc(url, deadline_s=SIGN_DEADLINE_S)
        self._method: dict[tuple[str, ...], tuple[str]] = {}
        """Remembers which of several method names the server knows, once it has signed with it."""

    async def check(self) -> None:
        """Warns if the server signs no typed data. Raises ChainUnavailable, SignatureInvalid."""
        try:
            await self.sign_typed(_TRIAL)
        except RpcRefused as error:
            if not _is_unknown(error):
                raise
            logger.warning(
                "%s signs no typed data (EIP-712): this node can write, but cannot sign that another node is dead. "
                "web3signer and clef support it",
                self._rpc.name,
            )

    async def sign_transaction(self, transaction: dict[str, Any]) -> bytes:
        """Returns the raw transaction that the server signed, once it is checked. Raises ChainUnavailable, SignatureInvalid."""
        fields = {name: _quantity(value) for name, value in transaction.items() if name not in ("type", "from")}
        answer = await self._ask_any(_TRANSACTION, {**fields, "from": self.address})
        raw = bytes(HexBytes(answer))
        self._check(raw, transaction)
        return raw

    async def sign_typed(self, message: dict[str, Any]) -> bytes:
        """Returns the server's signature of an EIP-712 message, once it is checked. Raises ChainUnavailable, SignatureInvalid."""
        answer = await self._ask_any(_TYPED, self.address, _jsonable(message))
        signature = bytes(HexBytes(answer))
        try:
            signer = Account.recover_message(encode_typed_data(full_message=message), signature=signature)
        except Exception as error:
            raise SignatureInvalid(f"{self._rpc.name} gave no signature", hint="see the signing server's log") from error
        if signer.lower() != self.address.lower():
            raise SignatureInvalid(f"{self._rpc.name} signed as {signer}, not as {self.address}", hint="check the server's keys")
        return signature

    async def _ask_any(self, methods: tuple[str, ...], *params: Any) -> str:
        """Returns the answer of the first method that the server has.

        Raises as :meth:`_ask` does, and prefers a real refusal to an "unknown method".
        """
        refusals = []
        for method in self._method.get(methods, methods):
            try:
                answer = await self._ask(method, *params)
            except RpcRefused as error:
                refusals.append(error)
                continue
            self._method[methods] = (method,)
            return answer
        raise next((error for error in refusals if not _is_unknown(error)), refusals[0])

    async def _ask(self, method: str, *params: Any) -> str:
        try:
            answer = await self._rpc.call(str | _SignedObject, method, *params)  # type: ignore[arg-type]
        except RpcRefused:
            raise
        except ChainUnavailable as error:
            raise ChainUnavailable(
                f"the signing server {self._rpc.name} does not sign: {error.message}",
                hint="start it, or name another signer with --keystore",
            ) from error
        finally:
            await self._rpc.close()
        return answer.raw if isinstance(answer, _SignedObject) else str(answer)

    def _check(self, raw: bytes, transaction: dict[str, Any]) -> None:
        try:
            signer = Account.recover_transaction(raw)
            fields = _fields(raw)
        except Exception as error:
            raise SignatureInvalid(f"{self._rpc.name} gave no signed transaction", hint="see the server's log") from error
        changed = [name for name in _SIGNED_FIELDS if _number(fields.get(name)) != _number(transaction.get(name))]
        if signer.lower() != self.address.lower() or changed:
            raise SignatureInvalid(
                f"{self._rpc.name} signed as {signer}, with {', '.join(changed) or 'nothing'} changed",
                hint="check the server's keys",
            )


def _is_unknown(error: RpcRefused) -> bool:
    """True if the server has no such method."""
    return error.code == METHOD_NOT_FOUND or re.search("method|not (implemented|supported)", error.said.lower()) is not None


def _fields(raw: bytes) -> dict[str, Any]:
    """Returns the fields of a signed transaction of either kind."""
    if raw[0] < 0xC0:  # an RLP list begins with 0xC0 or more, and a typed transaction with its type
        return dict(TypedTransaction.from_bytes(HexBytes(raw)).as_dict())
    *values, v, _, _ = rlp.decode(raw)
    fields = dict(zip(_LEGACY_FIELDS, values, strict=True))
    numbers = {name: int.from_bytes(value, "big") for name, value in fields.items() if name not in ("to", "data")}
    return fields | numbers | {"chainId": (int.from_bytes(v, "big") - LEGACY_V) // 2}


def remote(where: str) -> RemoteSigner:
    """Returns the signer that ``URL#ADDRESS`` means. Raises ConfigInvalid."""
    url, _, address = where.partition("#")
    if not is_address(address):
        raise ConfigInvalid(f"{url}: which account?", hint="append it: http://HOST:PORT#0x… (40 hexadecimal digits)")
    return RemoteSigner(url, Address(to_checksum_address(address)))


def _quantity(value: Any) -> Any:
    if isinstance(value, bytes):
        return "0x" + value.hex()
    return hex(value) if isinstance(value, int) else value


def _number(value: Any) -> Any:
    """Returns a field in a form that can be compared: hexadecimal text as bytes, and numbers as they are."""
    if value is None:
        return b""
    if isinstance(value, str):
        return bytes(HexBytes(value))
    return bytes(value) if isinstance(value, bytes) else value


def _jsonable(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _jsonable(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_jsonable(part) for part in value]
    return "0x" + value.hex() if isinstance(value, bytes) else value
