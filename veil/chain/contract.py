"""Encodes calls of a contract's functions, reads its views, and builds the message that an operator signs to accuse a node.

Names and types come from the artifact's ABI; a wrong name or type fails here, not on chain.
"""

import functools
from collections.abc import Sequence
from typing import Any

from eth_abi.abi import encode as abi_encode
from eth_abi.exceptions import DecodingError
from eth_account import Account
from eth_account.messages import encode_typed_data
from eth_hash.auto import keccak
from eth_keys.exceptions import BadSignature
from eth_typing import HexStr
from eth_utils.abi import collapse_if_tuple, get_abi_output_types
from eth_utils.address import to_checksum_address
from eth_utils.conversions import to_bytes
from eth_utils.exceptions import ValidationError
from web3 import Web3
from web3._utils.abi import map_abi_data
from web3._utils.normalizers import BASE_RETURN_NORMALIZERS
from web3.providers import BaseProvider

from veil.chain import artifacts
from veil.chain.endpoints.endpoint import reach
from veil.chain.endpoints.failover import Endpoints
from veil.errors import ChainUnavailable, Forbidden
from veil.types import Address, PeerId

SIGNATURE_BYTES = 65
"""A signature consists of r, s and v."""

ADDRESS_BYTES = 20

_CODER = Web3(BaseProvider())
"""web3 encodes calls of views and decodes their values. It has no connection: requests go through :func:`reach`."""


class Contract:
    """Calls one deployed registry, or another contract of which there is an artifact."""

    def __init__(self, endpoints: Endpoints, address: Address, artifact: str = "VeilRegistry") -> None:
        self.address = address
        self._endpoints = endpoints
        self._artifact = artifact
        abi = artifacts.load(artifact).abi
        self._web3: Any = _CODER.eth.contract(address=address, abi=abi)  # type: ignore[call-overload]

    def encode(self, function: str, *args: Any) -> bytes:
        """Returns the calldata of a call."""
        return calldata(function, *args, artifact=self._artifact)

    async def read(self, function: str, *args: Any) -> Any:
        """Returns the present value of a view, a tuple if it has several. Raises what the contract says, or ChainUnavailable."""
        data = self._web3.encode_abi(function, args)
        call, types = {"to": self.address, "data": data}, get_abi_output_types(self._web3.functions[function].abi)
        answer = await reach(self._endpoints, lambda rpc: rpc.call(str, "eth_call", call, "latest"), call=to_bytes(hexstr=data))
        try:
            values = map_abi_data(BASE_RETURN_NORMALIZERS, types, _CODER.codec.decode(types, to_bytes(hexstr=HexStr(answer))))
        except (DecodingError, ValueError) as error:
            raise ChainUnavailable(
                f"{self.address} returned no value for {function}", hint="is there such a contract on this chain?"
            ) from error
        return values[0] if len(values) == 1 else values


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
    return {
        "types": {
            "EIP712Domain": _fields(name="string", version="string", chainId="uint256", verifyingContract="address"),
            "MarkDown": _fields(peerID="bytes32", incarnation="uint64"),
        },
        "primaryType": "MarkDown",
        "domain": {"name": "Veil", "version": "1", "chainId": chain_id, "verifyingContract": registry},
        "message": {"peerID": bytes(peer), "incarnation": incarnation},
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
    if len(signature) != SIGNATURE_BYTES:
        return None
    try:
        return Address(Account.recover_message(encode_typed_data(full_message=message), signature=signature))
    except (ValueError, BadSignature, ValidationError):
        return None
