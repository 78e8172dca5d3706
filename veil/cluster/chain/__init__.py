"""This package talks to the registry: it has the client, reads the events, and runs a development chain."""

import os
from importlib.util import find_spec

# By default eth_hash takes Keccak from pycryptodome, which is slower and also loads a C parser: 2.4 MB.
if find_spec("sha3"):
    os.environ.setdefault("ETH_HASH_BACKEND", "pysha3")
