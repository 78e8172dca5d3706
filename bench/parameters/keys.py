"""Asks Concrete's optimiser for an epoch's keys: their noise, and the smallest dimensions that keep look-ups right."""

import bisect
import json
import math
from dataclasses import dataclass
from functools import cache
from typing import Any

from bench.parameters import compiler
from veil.secrecy.fhe import values
from veil.secrecy.fhe.circuits.keyset import DIMENSIONS, SUMMED, SecurityBits

CURVES: dict[SecurityBits, tuple[float, float]] = {
    128: (-0.025696778711484593, 2.675931372549016),
    132: (-0.024891456582633045, 2.65734593837534),
}
"""A binary key of dimension n has the level where log2 of its noise is at least slope * n + bias. These are Concrete's figures
(``tools/parameter-curves`` in its repository), which its makers fitted with the Lattice Estimator."""

SEARCHED = (range(750, 900), range(600, 750))
"""The dimensions of ordinary and of wide look-ups are searched for in these ranges."""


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
    kinds = compiler.with_dimensions(DIMENSIONS[security])
    circuit = compiler.compiled("sum", SUMMED[security], kinds, security)
    if circuit.keys != compiler.described(kinds):
        raise ValueError(f"the keys of {security} bits do not keep P_ERROR: run `python -m bench.parameters --search`")
    keyset = json.loads(circuit.specification)["keyset"]
    pairs = zip(keyset["lweKeyswitchKeys"], keyset["lweBootstrapKeys"], strict=True)
    ordinary, wide = (_look_up(switch["params"], bootstrap["params"]) for switch, bootstrap in pairs)
    inputs, _ = values.gates(circuit.specification)
    return KeySet(fresh=math.sqrt(values.lwe(inputs[0])["encryption"]["variance"]), ordinary=ordinary, wide=wide)


def smallest() -> tuple[int, int]:
    """Returns the smallest dimensions that the optimiser accepts for 132 bits, each beside the stated other one."""
    ordinary, wide = DIMENSIONS[132]
    first = bisect.bisect_left(SEARCHED[0], True, key=lambda dimension: _is_accepted((dimension, wide)))
    second = bisect.bisect_left(SEARCHED[1], True, key=lambda dimension: _is_accepted((ordinary, dimension)))
    return SEARCHED[0].start + first, SEARCHED[1].start + second


def _is_accepted(dimensions: tuple[int, int]) -> bool:
    kinds = compiler.with_dimensions(dimensions)
    try:
        return compiler.compiled("sum", SUMMED[132], kinds, 132).keys == compiler.described(kinds)
    except compiler.ConcreteFailed:  # it aborts on some keys that are too small
        return False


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
