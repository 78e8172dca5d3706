"""Imports eth_account for all of Veil. Keystores and signed messages need it, and import this module when they do.

eth_account imports py_ecc, for keystores of validators, which Veil does not open. Importing py_ecc takes half a second. It also
raises the interpreter's recursion limit to 100,000: nested input that a decoder would refuse (JSON of 100,000 brackets in a
request) then overflows the C stack and ends the process. So this module imports eth_account with stubs for those parts of py_ecc,
and restores the limit.
"""

import sys
from types import ModuleType

__all__ = ["Account", "TypedTransaction", "encode_defunct", "encode_typed_data"]

_recursion_limit = sys.getrecursionlimit()
_stubs: dict[str, dict[str, int | None]] = {
    "py_ecc.bls": {"G2ProofOfPossession": None},
    "py_ecc.bls12_381": {"curve_order": 0x73EDA753299D7D483339D80809A1D80553BDA402FFFE5BFEFFFFFFFF00000001},
}
for _name, _content in _stubs.items():
    sys.modules[_name] = ModuleType(_name)
    vars(sys.modules[_name]).update(_content)

from eth_account import Account  # noqa: E402 - see above
from eth_account.messages import encode_defunct, encode_typed_data  # noqa: E402
from eth_account.typed_transactions.typed_transaction import TypedTransaction  # noqa: E402

for _name in _stubs:
    del sys.modules[_name]
sys.setrecursionlimit(_recursion_limit)
