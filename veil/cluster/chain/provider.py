"""Runs web3 over Veil's endpoints, so that its requests get their failover, limits and errors.

web3 opens no connection of its own. It resolves no ENS names, and follows no URL that a contract names (CCIP read, EIP-3668).
Only :mod:`veil.cluster.chain.contract` imports this module, at its first use: a node that only follows the chain does without
web3.
"""

import functools
from collections.abc import Mapping, Sequence
from typing import Annotated, Any

import veil.cluster.chain.accounts  # noqa: F401 - web3 would import eth_account with all of py_ecc

# isort: split
import msgspec
from eth_abi.exceptions import DecodingError
from eth_utils.address import to_checksum_address
from web3 import AsyncWeb3
from web3.exceptions import BadFunctionCallOutput
from web3.providers import AsyncBaseProvider
from web3.types import RPCEndpoint, RPCResponse

from veil.base.types import Address
from veil.cluster.chain import artifacts
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints

__all__ = ["AsyncWeb3", "call_view", "connect", "encode_call", "encode_creation"]

CONNECTIONS_MAX = 4
FUNCTIONS_MAX = 256
"""How many of web3's contract objects are cached."""

_Data = Annotated[str, msgspec.Meta(pattern=r"\A0x[0-9a-fA-F]*\Z")]
_Number = Annotated[str, msgspec.Meta(pattern=r"\A0x[0-9a-fA-F]{1,64}\Z")]


class _Block(msgspec.Struct):
    """Holds the fields of a block that web3 gets. Chains differ in the others."""

    number: _Number
    timestamp: _Number


_RESULTS: dict[str, Any] = {
    "eth_call": _Data,
    "eth_chainId": _Number,
    "eth_estimateGas": _Number,
    "eth_getBalance": _Number,
    "eth_getBlockByNumber": _Block,
    "eth_getCode": _Data,
    "eth_getStorageAt": _Data,
    "eth_getTransactionCount": _Number,
}
"""web3 may use these methods, and each result must have this form. Veil switches away from an endpoint that sends another."""


class CheckedProvider(AsyncBaseProvider):
    """Gives web3 only well-formed results. Raises ChainUnavailable, or what a contract's revert means."""

    global_ccip_read_enabled = False

    def __init__(self, endpoints: Endpoints) -> None:
        super().__init__()
        self._endpoints = endpoints

    async def make_request(self, method: RPCEndpoint, params: Any) -> RPCResponse:
        data = bytes.fromhex(params[0]["data"][2:]) if method in ("eth_call", "eth_estimateGas") else b""
        if method == "eth_estimateGas":
            params = params[:1]  # web3 adds a block, which older clients refuse
        result = await reach(self._endpoints, lambda rpc: rpc.call(_RESULTS[method], method, *params), call=data)
        return {"jsonrpc": "2.0", "id": 0, "result": msgspec.to_builtins(result)}


@functools.lru_cache(CONNECTIONS_MAX)
def connect(endpoints: Endpoints | None) -> AsyncWeb3[Any]:
    """Returns web3 over ``endpoints``. With None it can only encode.

    It has none of the default middleware, which would resolve ENS names and ask for the chain's id before each call.
    """
    web3 = AsyncWeb3(AsyncBaseProvider() if endpoints is None else CheckedProvider(endpoints), middleware=[])
    web3.strict_bytes_type_checking = False  # a short word is padded, as Solidity does
    return web3


async def call_view(endpoints: Endpoints, address: Address, artifact: str, function: str, args: Sequence[Any]) -> Any:
    """Returns the value of a view, or a list of its values. Raises DecodingError if the answer does not fit the ABI."""
    contract = _contract(artifact, function, endpoints, address)
    view = contract.functions[function](*_with_checksums(contract.abi[0]["inputs"], args))
    try:
        return await view.call()
    except (BadFunctionCallOutput, OverflowError, UnicodeDecodeError) as error:
        raise DecodingError(f"the answer does not fit {function}") from error


def encode_call(artifact: str, function: str, args: Sequence[Any]) -> bytes:
    """Returns the data of a transaction that calls ``function``."""
    contract = _contract(artifact, function)
    return bytes.fromhex(contract.encode_abi(function, _with_checksums(contract.abi[0]["inputs"], args))[2:])


def encode_creation(artifact: str, bytecode: bytes, args: Sequence[Any]) -> bytes:
    """Returns the data of a transaction that deploys ``bytecode``, whose constructor is that of ``artifact``."""
    abi = [item for item in artifacts.load(artifact).abi if item["type"] == "constructor"]
    contract = connect(None).eth.contract(abi=abi, bytecode=bytecode)
    constructor = contract.constructor(*_with_checksums(abi[0]["inputs"] if abi else [], args))
    return bytes.fromhex(constructor.data_in_transaction[2:])


@functools.lru_cache(FUNCTIONS_MAX)
def _contract(artifact: str, function: str, endpoints: Endpoints | None = None, address: Address | None = None) -> Any:
    """Returns a contract with one function: web3 searches the whole ABI at each call, and makes a class for each entry."""
    factory = connect(endpoints).eth.contract(abi=[artifacts.function_abi(artifact, function)])
    return factory if address is None else factory(to_checksum_address(address))


def _with_checksums(inputs: Sequence[Mapping[str, Any]], args: Sequence[Any]) -> list[Any]:
    """Returns ``args`` with each address in mixed case (EIP-55). web3 refuses lower case, which people and logs use."""
    return [_with_checksum(parameter, value) for parameter, value in zip(inputs, args, strict=True)]


def _with_checksum(parameter: Mapping[str, Any], value: Any) -> Any:
    kind = parameter["type"]
    if kind.endswith("]"):
        element = {**parameter, "type": kind.rpartition("[")[0]}
        return [_with_checksum(element, item) for item in value]
    if kind == "tuple":
        return tuple(_with_checksums(parameter["components"], value))
    return to_checksum_address(value) if kind == "address" else value
