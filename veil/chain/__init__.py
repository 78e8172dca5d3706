"""This package talks to the registry: it has the client, reads the events, and runs a development chain.

eth_account brings py_ecc along, for keystores of validators, which Veil does not open. At its import that computes for half a
second, whenever a command or node starts. And it raises the interpreter's recursion limit to 100,000: nested input that a decoder
would refuse (JSON of 100,000 brackets in a request) then overflows the C stack and ends the process. So each user of the chain
imports eth_account here first, without those parts of py_ecc, and gets the limit back as it was.
"""

import sys
from types import ModuleType

_limit = sys.getrecursionlimit()
_absent: dict[str, dict[str, int | None]] = {
    "py_ecc.bls": {"G2ProofOfPossession": None},
    "py_ecc.bls12_381": {"curve_order": 0x73EDA753299D7D483339D80809A1D80553BDA402FFFE5BFEFFFFFFFF00000001},
}
for _name, _content in _absent.items():
    sys.modules[_name] = ModuleType(_name)
    vars(sys.modules[_name]).update(_content)

import eth_account  # noqa: E402, F401 - see above

for _name in _absent:
    del sys.modules[_name]
sys.setrecursionlimit(_limit)
