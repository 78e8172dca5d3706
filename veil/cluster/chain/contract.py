"""Reads a contract's views and encodes its transactions, by web3 (:mod:`veil.cluster.chain.provider`).

Names and types come from the artifact's ABI; a wrong name or type fails here, not on chain. Once a process has used web3, it
keeps it in memory, so the few functions that every node calls are encoded without it.
"""

import asyncio
import functools
import importlib
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_abi.exceptions import DecodingError
from eth_utils.abi import function_abi_to_4byte_selector, get_abi_input_types, get_abi_output_types

from veil.base.types import Address
from veil.cluster.chain import artifacts
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.errors import ChainUnavailable

if TYPE_CHECKING:
    from veil.cluster.chain.provider import AsyncWeb3

ROUTINE = frozenset({"head", "publishNodeInfo", "takeTurn", "appendPlacements"})
"""A node calls these functions by itself, without a user's request. They are encoded without web3."""


class Contract:
    """Calls one deployed registry, or another contract of which there is an artifact."""

    def __init__(self, endpoints: Endpoints, address: Address, artifact: str = "VeilRegistry") -> None:
        self.address = address
        self._endpoints = endpoints
        self._artifact = artifact

    def encode(self, function: str, *args: Any) -> bytes:
        """Returns the calldata of a call."""
        return calldata(function, *args, artifact=self._artifact)

    async def read(self, function: str, *args: Any) -> Any:
        """Returns the present value of a view, a list if it has several. Raises the contract's error, or ChainUnavailable."""
        try:
            if function in ROUTINE:
                return await self._read_routine(function, *args)
            await load_web3()
            from veil.cluster.chain.provider import call_view

            return await call_view(self._endpoints, self.address, self._artifact, function, args)
        except DecodingError as error:
            raise ChainUnavailable(
                f"{self.address} returned no value for {function}", hint="is there such a contract on this chain?"
            ) from error

    async def _read_routine(self, function: str, *args: Any) -> Any:
        call = {"to": self.address, "data": "0x" + self.encode(function, *args).hex()}
        answer = await reach(self._endpoints, lambda rpc: rpc.call(str, "eth_call", call, "latest"))
        try:
            data = bytes.fromhex(answer[2:])
        except ValueError as error:
            raise DecodingError("the answer is not hexadecimal") from error
        values = abi_decode(get_abi_output_types(artifacts.function_abi(self._artifact, function)), data)
        return values[0] if len(values) == 1 else list(values)


def calldata(function: str, *args: Any, artifact: str = "VeilRegistry") -> bytes:
    """Returns the calldata of a call of one of the contract's functions."""
    if function in ROUTINE:
        return routine_calldata(function, *args, artifact=artifact)
    from veil.cluster.chain.provider import encode_call

    return encode_call(artifact, function, args)


def routine_calldata(function: str, *args: Any, artifact: str = "VeilRegistry") -> bytes:
    """Returns what :func:`calldata` returns, without web3."""
    abi = artifacts.function_abi(artifact, function)
    return function_abi_to_4byte_selector(abi) + abi_encode(get_abi_input_types(abi), args)


def code_creation(artifact: str, *args: Any, release: str = "") -> bytes:
    """Returns the data that deploys a contract with these arguments for its constructor; by default this release's code."""
    from veil.cluster.chain.provider import encode_creation

    code = artifacts.load_released(artifact, release) if release else artifacts.load(artifact)
    return encode_creation(artifact, code.bytecode, args)


async def web3_of(endpoints: Endpoints) -> AsyncWeb3[Any]:
    """Returns web3 over ``endpoints``. Its requests raise Veil's errors."""
    await load_web3()
    from veil.cluster.chain.provider import connect

    return connect(endpoints)


async def load_web3() -> None:
    """Imports web3 in a thread, because that takes too long for a node's event loop. Callers go on in the order of arrival."""
    if not (importing := _start_import()).done():
        await asyncio.shield(asyncio.wrap_future(importing))


@functools.cache
def _start_import() -> Future[Any]:
    thread = ThreadPoolExecutor(1, "import web3")
    importing = thread.submit(importlib.import_module, "veil.cluster.chain.provider")
    thread.shutdown(wait=False)
    return importing
