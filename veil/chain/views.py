"""web3 encodes calls of views and decodes their values. It has no connection: requests go through Veil's own endpoints.

With eth_account it holds 11 MB, and a node reads events instead of views until a member fails or a user asks. So
:class:`veil.chain.contract.Contract` imports this module for its first view.
"""

from collections.abc import Sequence
from typing import Any

import veil.chain.accounts  # noqa: F401 - web3 would import eth_account with all of py_ecc

# isort: split
from eth_typing import HexStr
from eth_utils.abi import get_abi_output_types
from eth_utils.conversions import to_bytes
from web3 import Web3
from web3._utils.abi import map_abi_data
from web3._utils.normalizers import BASE_RETURN_NORMALIZERS
from web3.providers import BaseProvider

from veil.chain import artifacts

_CODER = Web3(BaseProvider())


class ViewCoder:
    """Encodes and decodes the views of one artifact."""

    def __init__(self, artifact: str) -> None:
        self._contract: Any = _CODER.eth.contract(abi=artifacts.load(artifact).abi)

    def call(self, function: str, args: Sequence[Any]) -> bytes:
        """Returns the calldata."""
        return to_bytes(hexstr=self._contract.encode_abi(function, args))

    def values(self, function: str, answer: str) -> Any:
        """Returns the values in a hexadecimal ``answer``. Raises DecodingError, ValueError."""
        types = get_abi_output_types(self._contract.functions[function].abi)
        return map_abi_data(BASE_RETURN_NORMALIZERS, types, _CODER.codec.decode(types, to_bytes(hexstr=HexStr(answer))))
