"""Asks Concrete's optimiser for an epoch's keys: their noise, and the smallest dimensions that keep look-ups right."""

import bisect
import json
import math
import multiprocessing
import os
import resource
import sys
from dataclasses import dataclass
from functools import cache
from typing import Any

import numpy as np

from veil.fhe import values
from veil.fhe.circuits import configuration
from veil.fhe.circuits.configuration import DIMENSIONS, SecurityBits
from veil.fhe.circuits.tables import table
from veil.fhe.concrete_import import fhe
from veil.fhe.keys import key_noise
from veil.fhe.material import Parameters

CURVES: dict[SecurityBits, tuple[float, float]] = {
    128: (-0.025696778711484593, 2.675931372549016),
    132: (-0.024891456582633045, 2.65734593837534),
}
"""A binary key of dimension n has the level where log2 of its noise is at least slope * n + bias. These are Concrete's figures
(``tools/parameter-curves`` in its repository), which its makers fitted with the Lattice Estimator."""

SUMMED: dict[SecurityBits, int] = {128: 15, 132: 16}
"""No circuit sums more outputs of look-ups than this: a rank of 16 sums 15, and a ``top`` 16."""

MEASURED = 300
"""The noise of this many outputs is measured, which gives its base-2 logarithm to within 0.06."""

SEARCHED = (range(750, 900), range(600, 750))
"""The dimensions of ordinary and of wide look-ups are searched for in these ranges."""

_odd = table(lambda value: value % 2)


@dataclass(frozen=True, slots=True, kw_only=True)
class Encryption:
    """Describes an evaluation key: the dimension of the secret that it is encrypted under, its noise and its decomposition."""

    dimension: int
    deviation: float
    """The noise has this standard deviation, as a fraction of the torus."""
    levels: int
    base_log2: int


@dataclass(frozen=True, slots=True, kw_only=True)
class LookUp:
    """Describes one kind of look-up: a key switch, then a bootstrap."""

    switch: Encryption
    bootstrap: Encryption
    polynomial_size: int


@dataclass(frozen=True, slots=True, kw_only=True)
class KeySet:
    """Holds what the compiler makes of the stated keys of ``flooded``; ``plain`` lacks the wide look-up."""

    fresh: float
    """The public key, and every encryption under it, has errors of this standard deviation."""
    ordinary: LookUp
    wide: LookUp


def least_deviation(security: SecurityBits, dimension: int) -> float:
    """Returns the noise that a key of this dimension needs for the level."""
    slope, bias = CURVES[security]
    return math.exp2(slope * dimension + bias)


@cache
def stated(security: SecurityBits) -> KeySet:
    """Compiles the noisiest sum under the stated keys, and returns them. Raises ValueError if the optimiser takes others."""
    circuit = _noisiest(security, DIMENSIONS[security])
    if not configuration.has_stated_keys(circuit, "flooded", security):
        raise ValueError(f"the keys of {security} bits do not keep P_ERROR: run `python -m bench.parameters --search`")
    client = circuit.client.specs.serialize()
    keyset = json.loads(client)["keyset"]
    pairs = zip(keyset["lweKeyswitchKeys"], keyset["lweBootstrapKeys"], strict=True)
    ordinary, wide = (_look_up(switch["params"], bootstrap["params"]) for switch, bootstrap in pairs)
    inputs, _ = values.gates(client)
    return KeySet(fresh=math.sqrt(values.lwe(inputs[0])["encryption"]["variance"]), ordinary=ordinary, wide=wide)


def smallest() -> tuple[int, int]:
    """Returns the smallest dimensions that the optimiser accepts for 132 bits, each beside the stated other one."""
    ordinary, wide = DIMENSIONS[132]
    first = bisect.bisect_left(SEARCHED[0], True, key=lambda dimension: _is_accepted((dimension, wide)))
    second = bisect.bisect_left(SEARCHED[1], True, key=lambda dimension: _is_accepted((ordinary, dimension)))
    return SEARCHED[0].start + first, SEARCHED[1].start + second


def output_noise_log2(parameters: Parameters, outputs: int = MEASURED) -> float:
    """Makes keys of 132 bits as a ceremony does, and measures the root mean square of the outputs' noise, of 2^64."""

    def parity(level: Any) -> Any:
        return _odd(level)

    compiler = fhe.Compiler(configuration.with_output_width(parity, parameters), {"level": "encrypted"})
    circuit = compiler.compile([np.full(outputs, value) for value in (0, 15)], configuration.configuration(parameters, 132))
    circuit.keygen()
    client = circuit.client.specs.serialize()
    evaluation = fhe.EvaluationKeys.deserialize(key_noise.with_noise(circuit.keys.evaluation.serialize(), client))
    result = circuit.server.run(circuit.encrypt(np.zeros(outputs, np.int64)), evaluation_keys=evaluation)
    rows, (_, gates) = values.rows_of(result.serialize()), values.gates(client)
    secret = values.secret_key(circuit.keys.serialize(), values.lwe(gates[0])["encryption"]["keyId"]).astype(np.uint64)
    phases = (rows[:, -1] - rows[:, :-1] @ secret).view(np.int64).astype(np.float64)
    return math.log2(np.mean(phases**2)) / 2


def _is_accepted(dimensions: tuple[int, int]) -> bool:
    """Asks in a child, because the compiler aborts on some keys that are too small."""
    child = multiprocessing.get_context("fork").Process(target=_exit_if_accepted, args=(dimensions,))
    child.start()
    child.join()
    return child.exitcode == 0


def _exit_if_accepted(dimensions: tuple[int, int]) -> None:
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stderr.fileno())
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    sys.exit(configuration.keys_of(_noisiest(132, dimensions)) != configuration.keys("flooded", dimensions))


def _noisiest(security: SecurityBits, dimensions: tuple[int, int]) -> Any:
    """Returns a circuit with a look-up on the largest sum of look-ups, and a wide output."""

    def parity(level: Any) -> Any:
        return _odd(np.sum(_odd(level)).reshape((1,)))

    settings = configuration.configuration("flooded", security)
    settings.keyset_restriction = configuration.restriction(configuration.keys("flooded", dimensions))
    samples = [np.eye(SUMMED[security], dtype=np.int64)[0] * value for value in (0, 15)]
    return fhe.Compiler(configuration.with_output_width(parity, "flooded"), {"level": "encrypted"}).compile(samples, settings)


def _look_up(switch: dict[str, Any], bootstrap: dict[str, Any]) -> LookUp:
    size = bootstrap["polynomialSize"]
    return LookUp(
        switch=_encryption(switch, switch["outputLweDimension"]),
        bootstrap=_encryption(bootstrap, bootstrap["glweDimension"] * size),
        polynomial_size=size,
    )


def _encryption(key: dict[str, Any], dimension: int) -> Encryption:
    return Encryption(
        dimension=dimension, deviation=math.sqrt(key["variance"]), levels=key["levelCount"], base_log2=key["baseLog"]
    )
