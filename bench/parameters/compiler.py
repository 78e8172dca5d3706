"""Has Concrete's compiler judge the stated keys (:mod:`.fhe.circuits.keyset`). No node and no ceremony compiles anything.

Its optimiser takes stated keys where it can keep P_ERROR under them, and else others, without a word: hence :func:`keys_of`. Only
the strategy ``multi`` takes stated keys.

The optimiser takes no wish for outputs with little noise, but it grants the precision that an output's width needs. So a wide
look-up is one that writes its bit as the highest of WIDE_BITS.
"""

import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from bench.parameters.concrete_import import fhe
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.keyset import LookUpSizes, SecurityBits
from veil.secrecy.fhe.encoding import MESSAGE_BITS, VALUES
from veil.secrecy.fhe.encryption.vectors import DIMENSION

Keys = dict[str, list[dict[str, int]]]
"""Describes a key set in Concrete's own words."""


def table(function: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Returns one look-up of 4 bits from ``function``, which takes and gives numpy arrays."""
    look_up = fhe.univariate(lambda value: np.asarray(function(value)).astype(np.int64))
    return lambda value: look_up(fhe.hint(value, bit_width=MESSAGE_BITS))


def widened(bits: Any) -> Any:
    """Returns the bits after a wide look-up."""
    return fhe.univariate(lambda bit: bit.astype(np.int64) << (keyset.WIDE_BITS - 1))(bits)


def compiled(function: Callable[[Any], Any], samples: Sequence[Any], kinds: Sequence[LookUpSizes], security: SecurityBits) -> Any:
    """Returns the ``concrete.fhe.Circuit`` of a function of ``value``, under the keys of ``kinds`` if these are good enough."""
    configuration = fhe.Configuration(
        p_error=keyset.P_ERROR,
        parameter_selection_strategy="multi",
        security_level=fhe.compilation.configuration.SecurityLevel(security),
        keyset_restriction=fhe.compilation.configuration.KeysetRestriction.from_json(json.dumps({"info": described(kinds)})),
        enable_tlu_fusing=False,  # it would join a wide look-up with the one before
        single_precision=False,
        compress_evaluation_keys=True,
    )
    return fhe.Compiler(function, {"value": "encrypted"}).compile(samples, configuration)


def largest_sum(summed: int, kinds: Sequence[LookUpSizes], security: SecurityBits) -> Any:
    """Returns a circuit with a look-up on the sum of so many look-ups, and a wide output."""
    odd = table(lambda value: value % 2)

    def parity(value: Any) -> Any:
        return widened(odd(np.sum(odd(value)).reshape((1,))))

    return compiled(parity, [np.eye(summed, dtype=np.int64)[0] * value for value in (0, VALUES - 1)], kinds, security)


def with_dimensions(dimensions: tuple[int, int]) -> list[LookUpSizes]:
    """Returns the ordinary and the wide kind of look-up, with other dimensions."""
    return [replace(kind, dimension=one) for kind, one in zip(keyset.look_ups("flooded", 132), dimensions, strict=True)]


def described(kinds: Sequence[LookUpSizes]) -> Keys:
    """Returns the keys that these kinds of look-ups need."""
    keys: Keys = {"lwe_secret_keys": [], "lwe_bootstrap_keys": [], "lwe_keyswitch_keys": []}
    for kind in kinds:
        ring = {
            "glwe_dimension": kind.polynomials,
            "polynomial_size": kind.polynomial_size,
            "input_lwe_dimension": kind.dimension,
        }
        ends = {"input_lwe_dimension": DIMENSION, "output_lwe_dimension": kind.dimension}
        keys["lwe_secret_keys"] += [{"lwe_dimension": DIMENSION}, {"lwe_dimension": kind.dimension}]
        keys["lwe_bootstrap_keys"].append({"level_count": kind.bootstrap[0], "base_log": kind.bootstrap[1], **ring})
        keys["lwe_keyswitch_keys"].append({"level_count": kind.switch[0], "base_log": kind.switch[1], **ends})
    return keys


def keys_of(circuit: Any) -> Keys:
    """Returns the keys that a compiled circuit is for."""
    made: Keys = json.loads(circuit.client.specs.program_info.get_keyset_info().get_restriction().to_json())["info"]
    return made
