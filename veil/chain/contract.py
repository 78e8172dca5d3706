"""Encodes calls of a contract's functions, reads its views, and builds the message that an operator signs to accuse a node.

Names and types come from the artifact's ABI; a wrong name or type fails here, not on chain.
"""

import asyncio
import functools
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_abi.exceptions import DecodingError
from eth_hash.auto import keccak
from eth_keys.exceptions import BadSignature
from eth_utils.abi import collapse_if_tuple
from eth_utils.address import to_checksum_address
from eth_utils.exceptions import ValidationError

from veil.chain import artifacts
from veil.chain.endpoints.endpoint import reach
from veil.chain.endpoints.failover import Endpoints
from veil.errors import ChainUnavailable, Forbidden
from veil.types import Address, PeerId

if TYPE_CHECKING:
    from veil.chain.views import ViewCoder

SIGNATURE_BYTES = 65
"""A signature consists of r, s and v."""

ADDRESS_BYTES = 20


class Contract:
    """Calls one deployed registry, or another contract of which there is an artifact."""

    def __init__(self, endpoints: Endpoints, address: Address, artifact: str = "VeilRegistry") -> None:
        self.address = address
        self._endpoints = endpoints
        self._artifact = artifact
        self._coder: ViewCoder | None = None

    def encode(self, function: str, *args: Any) -> bytes:
        """Returns the calldata of a call."""
        return calldata(function, *args, artifact=self._artifact)

    async def read(self, function: str, *args: Any) -> Any:
        """Returns the present value of a view, a tuple if it has several. Raises what the contract says, or ChainUnavailable."""
        if self._coder is None:
            self._coder = await asyncio.to_thread(_coder, self._artifact)
        data = self._coder.call(function, args)
        return await self._view(function, data, functools.partial(self._coder.values, function))

    async def read_plain(self, function: str, *args: Any) -> Any:
        """Returns what :meth:`read` returns, without web3, for a view whose values are numbers and bytes."""
        (view,) = (item for item in artifacts.load(self._artifact).abi if item.get("name") == function)
        types = [part["type"] for part in view["outputs"]]
        return await self._view(function, self.encode(function, *args), lambda text: abi_decode(types, bytes.fromhex(text[2:])))

    async def _view(self, function: str, data: bytes, decode: Callable[[str], Sequence[Any]]) -> Any:
        call = {"to": self.address, "data": "0x" + data.hex()}
        answer = await reach(self._endpoints, lambda rpc: rpc.call(str, "eth_call", call, "latest"), call=data)
        try:
            values = decode(answer)
        except (DecodingError, ValueError) as error:
            raise ChainUnavailable(
                f"{self.address} returned no value for {function}", hint="is there such a contract on this chain?"
            ) from error
        return values[0] if len(values) == 1 else values


@functools.cache
def _coder(artifact: str) -> "ViewCoder":
    """The first call imports web3, which takes too long for a node's event loop."""
    from veil.chain.views import ViewCoder

    return ViewCoder(artifact)


def calldata(function: str, *args: Any, artifact: str = "VeilRegistry") -> bytes:
    """Returns the calldata of a call of one of the contract's functions. It avoids web3, which takes ten times as long for it."""
    selector, types = _functions(artifact)[function]
    return selector + abi_encode(types, args)


@functools.cache
def _functions(artifact: str) -> dict[str, tuple[bytes, list[str]]]:
    """Maps each function's name to its selector and types."""
    result = {}
    for item in artifacts.load(artifact).abi:
        if item["type"] == "function":
            types = [collapse_if_tuple(part) for part in item["inputs"]]
            result[item["name"]] = (bytes(keccak(f"{item['name']}({','.join(types)})".encode())[:4]), types)
    return result


def mark_down_message(chain_id: int, registry: Address, peer: PeerId, incarnation: int) -> dict[str, Any]:
    """Returns what an operator signs to accuse a node: an EIP-712 message, ``MarkDown(bytes32 peerID,uint64 incarnation)``."""
    fields = {"peerID": ("bytes32", bytes(peer)), "incarnation": ("uint64", incarnation)}
    return registry_message(chain_id, registry, "MarkDown", fields)


def registry_message(chain_id: int, registry: Address, kind: str, fields: Mapping[str, tuple[str, Any]]) -> dict[str, Any]:
    """Returns an EIP-712 message in the registry's domain. ``fields`` has each one's type and value."""
    return {
        "types": {
            "EIP712Domain": _fields(name="string", version="string", chainId="uint256", verifyingContract="address"),
            kind: _fields(**{name: of for name, (of, _) in fields.items()}),
        },
        "primaryType": kind,
        "domain": {"name": "Veil", "version": "1", "chainId": chain_id, "verifyingContract": registry},
        "message": {name: value for name, (_, value) in fields.items()},
    }


def _fields(**types: str) -> list[dict[str, str]]:
    return [{"name": name, "type": kind} for name, kind in types.items()]


def by_signer(message: dict[str, Any], signatures: Sequence[bytes]) -> list[bytes]:
    """Returns ``signatures`` of ``message`` in the order that the contract wants, one per signer.

    Raises Forbidden for what is no signature.
    """
    found: dict[str, bytes] = {}
    for signature in signatures:
        signer = signer_of(message, signature) or contract_of(signature)
        if signer is None:
            raise Forbidden("one of the signatures is malformed", hint="each operator must sign again")
        found[signer.lower()] = signature
    return [found[address] for address in sorted(found)]


def contract_of(signature: bytes) -> Address | None:
    """Returns the contract that claims to have signed, or None.

    Such a signature is the contract's address, then what the contract accepts (ERC-1271). Only the chain can verify it.
    """
    if len(signature) == SIGNATURE_BYTES or len(signature) < ADDRESS_BYTES:
        return None
    return Address(to_checksum_address(signature[:ADDRESS_BYTES]))


def signer_of(message: dict[str, Any], signature: bytes) -> Address | None:
    """Returns the account that signed ``message``, or None if the bytes are no signature."""
    from veil.chain.accounts import Account, encode_typed_data

    if len(signature) != SIGNATURE_BYTES:
        return None
    try:
        return Address(Account.recover_message(encode_typed_data(full_message=message), signature=signature))
    except (ValueError, BadSignature, ValidationError):
        return None
