"""States the keys under which all circuits run: their dimensions, decompositions and noise.

These keys keep the error probability within P_ERROR for the largest sum of look-ups in any circuit. ``python -m bench.parameters
--search`` asks Concrete's optimiser for the smallest that do, and tests compare its noise with the one stated here.

The security level sets the noise of every key, the public key's included, and with that the dimensions. Both levels bootstrap
with the same polynomials and decompositions.

A decryption is flooded with noise far above the output's own, so ``flooded`` wants outputs with little noise. There each output
bit goes through one more look-up, a *wide* one. These have keys of their own with finer decompositions, and outputs are under
another secret key than inputs.

P_ERROR is 2^-64: 2^-40 would save only 4 % of the work. For 132 bits and a sum of
16 look-ups the optimiser finds the dimensions 834 and 654. One more than 834 pays for the ceremony's own noise.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal

from veil.secrecy.fhe.circuits.spec import CircuitSpec, Parameters
from veil.secrecy.fhe.encoding import MESSAGE_BITS
from veil.secrecy.fhe.encryption.vectors import DIMENSION

P_ERROR = 2.0**-64
"""Any one look-up is wrong with this probability."""

SecurityBits = Literal[128, 132]
"""Concrete has a curve of dimension and noise for each of these levels, fitted with the Lattice Estimator."""

DIMENSIONS: dict[SecurityBits, tuple[int, int]] = {128: (806, 634), 132: (835, 654)}
"""Ordinary look-ups, and wide ones, switch their input to keys of these dimensions.

The optimiser accepts 834 as well, but it does not know of the noise that a ceremony adds
(:mod:`veil.secrecy.fhe.keys.key_noise`).
"""

VARIANCES: dict[SecurityBits, dict[int, float]] = {
    128: {DIMENSION: 8.442253112932959e-31, 806: 1.3849793884479957e-11, 634: 6.345351978178001e-09},
    132: {DIMENSION: 8.095547030480235e-30, 835: 1.2202429592905326e-11, 654: 6.294184726886572e-09},
}
"""Encryptions under a secret of each dimension have noise of this variance, on a torus of length 1."""

SUMMED: dict[SecurityBits, int] = {128: 15, 132: 16}
"""No ordinary look-up reads more noise than that of this many look-ups' outputs: a rank of 16 sums 15, and a ``top`` 16."""

WIDE_BITS = 22
"""A wide look-up leaves room for this many bits, and only the highest one carries information."""

INPUT_SECRET = 0
"""Inputs, and the outputs of ordinary look-ups, are under the secret of this number."""

SPECIFIED_PLACES = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class LookUpSizes:
    """Describes the two keys of one kind of look-up. A decomposition is its levels and the base-2 logarithm of its base."""

    dimension: int
    """The key switch leads to a secret of this dimension, and the bootstrap from there."""
    switch: tuple[int, int]
    bootstrap: tuple[int, int]
    polynomials: int
    """The bootstrap reads the secret of its output as this many polynomials."""

    @property
    def polynomial_size(self) -> int:
        return DIMENSION // self.polynomials

    @property
    def switched_bits(self) -> int:
        """Returns how many bits of each word the key switch reads."""
        return self.switch[0] * self.switch[1]

    @property
    def rotated_bits(self) -> int:
        """Returns how many bits of each word the bootstrap reads: twice ``polynomial_size`` powers of X go around the torus."""
        return self.polynomial_size.bit_length()


def security_of(specs: Iterable[CircuitSpec]) -> SecurityBits:
    """Returns the level of an epoch with these circuits: nodes that know no ``top`` cannot prove pads under keys of 132 bits."""
    return 132 if any(spec.shape == "top" for spec in specs) else 128


def look_ups(parameters: Parameters, security: SecurityBits) -> tuple[LookUpSizes, ...]:
    """Returns the ordinary kind of look-up, and for ``flooded`` the wide one."""
    ordinary = LookUpSizes(dimension=DIMENSIONS[security][0], switch=(5, 3), bootstrap=(1, 23), polynomials=1)
    wide = LookUpSizes(dimension=DIMENSIONS[security][1], switch=(5, 2), bootstrap=(4, 9), polynomials=2)
    return (ordinary,) if parameters == "plain" else (ordinary, wide)


def output_secret(parameters: Parameters) -> int:
    """Returns the number of the secret that outputs are under."""
    return INPUT_SECRET if parameters == "plain" else 2


def specification(parameters: Parameters, security: SecurityBits) -> bytes:
    """Returns the keys in Concrete's format: its client specification of SPECIFIED_PLACES look-ups under them.

    Ceremonies make keys by it, and dealers compare its digest. The bytes are those that Concrete's compiler writes.
    """
    if parameters == "plain":
        name = "look_up"
        width: int = MESSAGE_BITS
    else:
        name = "look_up_bit"
        width = WIDE_BITS
    variance = VARIANCES[security][DIMENSION]
    inputs = _gate(INPUT_SECRET, MESSAGE_BITS, variance)
    outputs = _gate(output_secret(parameters), width, variance)
    foreign = {f"{side}_{what}_per_func": {name: [None]} for what in ("types", "shapes") for side in ("input", "output")}
    circuit = {"inputs": [inputs], "outputs": [outputs], "name": name}
    return json.dumps({"keyset": _keyset(parameters, security), "circuits": [circuit], "tfhers_specs": foreign}).encode()


_WORDS = {"integerPrecision": 64}
_MODULUS: dict[str, Any] = {"modulus": {"modulus": {"native": {}}}}
_BINARY = {"keyType": "binary"}


def _keyset(parameters: Parameters, security: SecurityBits) -> dict[str, Any]:
    """Returns the specification's key set.

    Each kind of look-up has two secrets: that of its outputs, and the one it switches to.
    """
    secrets = []
    bootstrap = []
    switch = []
    for kind, sizes in enumerate(look_ups(parameters, security)):
        large = 2 * kind
        small = 2 * kind + 1
        for secret, dimension in ((large, DIMENSION), (small, sizes.dimension)):
            secrets.append({"id": secret, "params": {"lweDimension": dimension, **_WORDS, **_BINARY}})
        ring = {"glweDimension": sizes.polynomials, "polynomialSize": sizes.polynomial_size}
        params = _params(sizes.bootstrap, ring, VARIANCES[security][DIMENSION], {"inputLweDimension": sizes.dimension})
        bootstrap.append({"id": kind, "inputId": small, "outputId": large, "params": params, "compression": "seed"})
        ends = {"inputLweDimension": DIMENSION, "outputLweDimension": sizes.dimension}
        params = _params(sizes.switch, {}, VARIANCES[security][sizes.dimension], ends)
        switch.append({"id": kind, "inputId": INPUT_SECRET, "outputId": small, "params": params, "compression": "seed"})
    return {"lweSecretKeys": secrets, "lweBootstrapKeys": bootstrap, "lweKeyswitchKeys": switch, "packingKeyswitchKeys": []}


def _params(decomposition: tuple[int, int], ring: dict[str, int], variance: float, ends: dict[str, int]) -> dict[str, Any]:
    levels, base_log = decomposition
    return {"levelCount": levels, "baseLog": base_log, **ring, "variance": variance, **_WORDS, **_MODULUS, **_BINARY, **ends}


def _gate(secret: int, width: int, variance: float) -> dict[str, Any]:
    shape = {"dimensions": [SPECIFIED_PLACES, DIMENSION + 1]}
    ciphertext = {
        "abstractShape": {"dimensions": [SPECIFIED_PLACES]},
        "concreteShape": shape,
        **_WORDS,
        "encryption": {"keyId": secret, "variance": variance, "lweDimension": DIMENSION, **_MODULUS},
        "compression": "none",
        "encoding": {"integer": {"width": width, "isSigned": False, "mode": {"native": {}}}},
    }
    return {"rawInfo": {"shape": shape, **_WORDS, "isSigned": False}, "typeInfo": {"lweCiphertext": ciphertext}}
