"""Repeats the look-ups by which releases before 0.9.0 compare machines, under keys of the real sizes."""

import hashlib
import math

import numpy as np

from veil.secrecy.fhe import values
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.spec import Parameters
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, Numbers, Rows
from veil.secrecy.fhe.encryption.selection import Selector
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.evaluation.engines import Engine, Engines
from veil.secrecy.fhe.evaluation.evaluation_keys import EvaluationKeys

TABLE = np.array([(5 * value * value + 3 * value + 1) % 16 for value in range(16)])

_DOMAIN = b"veil/probe.2"


def probe(parameters: Parameters, engine: Engine) -> tuple[bytes, bytes]:
    """Returns the digests of the inputs and of the result."""
    client = keyset.specification(parameters, 128)
    keys = values.evaluation_keys(client, _stream)
    inputs = _DOMAIN + client + b"".join(hashlib.sha256(part).digest() for part in values.payloads(keys))
    demand = _words("demand", (2, 2, DIMENSION)) >> np.uint64(16) << np.uint64(16)
    rows = Selector(demand).select(_words("tables", (keyset.SPECIFIED_PLACES, 2, DIMENSION)))[0]
    result = Numbers(rows, EvaluationKeys(keys, parameters, Engines(reference=engine, description=""))).look_up(TABLE.take)
    if parameters == "flooded":
        result = result.look_up(lambda value: value % 2, step=OUTPUT_STEP).quietened()
    return hashlib.sha256(inputs).digest(), hashlib.sha256(result.rows.tobytes()).digest()


def _words(name: str, shape: tuple[int, ...]) -> Rows:
    return np.frombuffer(_stream(name, 8 * math.prod(shape)), dtype="<u8").reshape(shape).astype(np.uint64)


def _stream(name: str, size_bytes: int) -> bytes:
    return hashlib.shake_256(_DOMAIN + name.encode()).digest(size_bytes)
