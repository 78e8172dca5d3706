"""Circuits are compiled under stated cryptographic parameters, so that all circuits of an epoch share one key set.

Left alone, Concrete's optimiser chooses parameters for the noisiest sum of each circuit, and then circuits have different keys:
their look-up dimensions differ by one or two. So the keys are stated here, for the largest sum of look-ups in any circuit;
``python -m bench.parameters --search`` finds the smallest that keep P_ERROR. The optimiser takes them where it can keep P_ERROR
under them, and else others, without a word: hence :func:`has_stated_keys`. (Only the strategy ``multi`` takes stated keys. With
one of them it makes the same circuit as ``mono``.)

The security level sets the noise of every key, the public key's included, and with that the dimensions. Both levels bootstrap
with the same polynomials and decompositions, so a machine's determinism class holds for both.

A decryption is flooded with noise far above the output's own, so ``flooded`` wants outputs with little noise. The optimiser
takes no such wish, but it grants the precision that an output's width needs. So each output bit of a ``flooded`` circuit goes
through one more look-up, which writes it as the highest of many bits: it is where the one bit of a narrow output would be, and
below it is almost no noise. With parameters by precision these look-ups alone pay for it: they read one bit, all others read
four. They have a bootstrapping key of their own, and outputs are under another secret key than inputs.
"""

import functools
import json
from collections.abc import Callable, Iterable
from typing import Any, Literal

import numpy as np

from veil.fhe.circuits.spec import CircuitSpec
from veil.fhe.concrete_import import fhe
from veil.fhe.encryption.vectors import DIMENSION
from veil.fhe.material import Parameters

P_ERROR = 2.0**-64
"""Any one look-up is wrong with this probability."""

OUTPUT_WIDTHS: dict[Parameters, int] = {"plain": 1, "flooded": 22}
"""An output has this many bits, and only the highest one carries information."""

SecurityBits = Literal[128, 132]
"""Concrete has a curve of dimension and noise for each of these levels, fitted with the Lattice Estimator."""

Keys = dict[str, list[dict[str, int]]]
"""Describes a key set in Concrete's own words."""

DIMENSIONS: dict[SecurityBits, tuple[int, int]] = {128: (806, 634), 132: (835, 654)}
"""Ordinary look-ups, and those that widen outputs, switch their input to keys of these dimensions.

The optimiser accepts 834 as well, but it does not know of the noise that a ceremony adds (:mod:`veil.fhe.keys.key_noise`).
"""


def security_of(specs: Iterable[CircuitSpec]) -> SecurityBits:
    """Returns the level of an epoch with these circuits: nodes that know no ``top`` cannot prove pads under keys of 132 bits."""
    return 132 if any(spec.shape == "top" for spec in specs) else 128


def keys(parameters: Parameters, dimensions: tuple[int, int]) -> Keys:
    """Returns the key set of a parameter set with these DIMENSIONS."""
    ordinary = _look_up_keys(dimensions[0], polynomials=(1, 2048), bootstrap=(1, 23), switch=(5, 3))
    wide = _look_up_keys(dimensions[1], polynomials=(2, 1024), bootstrap=(4, 9), switch=(5, 2))
    return ordinary if parameters == "plain" else {kind: ordinary[kind] + wide[kind] for kind in ordinary}


def _look_up_keys(dimension: int, *, polynomials: tuple[int, int], bootstrap: tuple[int, int], switch: tuple[int, int]) -> Keys:
    """``polynomials`` is their number and size; a decomposition is its levels and the base-2 logarithm of its base."""
    count, size = polynomials
    ring = {"glwe_dimension": count, "polynomial_size": size, "input_lwe_dimension": dimension}
    ends = {"input_lwe_dimension": DIMENSION, "output_lwe_dimension": dimension}
    return {
        "lwe_secret_keys": [{"lwe_dimension": count * size}, {"lwe_dimension": dimension}],
        "lwe_bootstrap_keys": [{"level_count": bootstrap[0], "base_log": bootstrap[1], **ring}],
        "lwe_keyswitch_keys": [{"level_count": switch[0], "base_log": switch[1], **ends}],
    }


def configuration(parameters: Parameters = "plain", security: SecurityBits = 128) -> Any:
    """Returns a ``concrete.fhe.Configuration``: outputs as wide as they are, evaluation keys compressed."""
    return fhe.Configuration(
        p_error=P_ERROR,
        loop_parallelize=True,
        dataflow_parallelize=False,
        parameter_selection_strategy="multi",
        security_level=fhe.compilation.configuration.SecurityLevel(security),
        keyset_restriction=restriction(keys(parameters, DIMENSIONS[security])),
        enable_tlu_fusing=parameters == "plain",  # fusing would join the last look-up of `flooded` with the one before
        single_precision=False,
        compress_evaluation_keys=True,
        show_progress=False,
    )


def restriction(stated: Keys) -> Any:
    """Returns what asks the optimiser for these keys."""
    return fhe.compilation.configuration.KeysetRestriction.from_json(json.dumps({"info": stated}))


def keys_of(circuit: Any) -> Keys:
    """Returns the keys that a compiled circuit is for."""
    made: Keys = json.loads(circuit.client.specs.program_info.get_keyset_info().get_restriction().to_json())["info"]
    return made


def has_stated_keys(circuit: Any, parameters: Parameters, security: SecurityBits = 128) -> bool:
    """True if a compiled circuit is for the keys that are stated here."""
    return keys_of(circuit) == keys(parameters, DIMENSIONS[security])


def with_output_width(function: Callable[..., Any], parameters: Parameters) -> Callable[..., Any]:
    """Returns ``function``, each of whose output bits is the highest one of OUTPUT_WIDTHS bits: one more look-up each, or
    none."""
    shift = OUTPUT_WIDTHS[parameters] - 1
    if shift == 0:
        return function
    widen = fhe.univariate(lambda bit: bit.astype(np.int64) << shift)

    @functools.wraps(function)
    def widened(*inputs: Any, **named: Any) -> Any:
        outputs = function(*inputs, **named)
        return tuple(widen(output) for output in outputs) if isinstance(outputs, tuple) else widen(outputs)

    return widened
