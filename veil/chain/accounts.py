"""Imports eth_account for all of Veil. Keystores and signed messages need it, and import this module when they do.

eth_account brings py_ecc along, for keystores of validators, which Veil does not open. At its import that computes for half a
second. And it raises the interpreter's recursion limit to 100,000: nested input that a decoder would refuse (JSON of 100,000
brackets in a request) then overflows the C stack and ends the process. So eth_account is imported here, without those parts of
py_ecc, and the limit is put back as it was.
"""

import sys
from types import ModuleType

__all__ = ["Account", "TypedTransaction", "encode_defunct", "encode_typed_data"]

_limit = sys.getrecursionlimit()
_absent: dict[str, dict[str, int | None]] = {
    "py_ecc.bls": {"G2ProofOfPossession": None},
    "py_ecc.bls12_381": {"curve_order": 0x73EDA753299D7D483339D80809A1D80553BDA402FFFE5BFEFFFFFFFF00000001},
}
for _name, _content in _absent.items():
    sys.modules[_name] = ModuleType(_name)
    vars(sys.modules[_name]).update(_content)

from eth_account import Account  # noqa: E402 - see above
from eth_account.messages import encode_defunct, encode_typed_data  # noqa: E402
from eth_account.typed_transactions.typed_transaction import TypedTransaction  # noqa: E402

for _name in _absent:
    del sys.modules[_name]
sys.setrecursionlimit(_limit)
