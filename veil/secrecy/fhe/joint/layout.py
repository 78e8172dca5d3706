"""Describes the keys that an epoch's circuits need, as Concrete's client specification states them."""

import json
import math
from dataclasses import dataclass
from typing import Any

from veil.secrecy.fhe import values


@dataclass(frozen=True, slots=True, kw_only=True)
class EvaluationKeyLayout:
    """Describes encryptions of each bit of the secret ``of``, under the secret ``under``."""

    of: int
    under: int
    levels: int
    base_log: int
    deviation: float
    """Security asks for noise of this standard deviation, as a fraction of the torus."""
    polynomials: int = 0
    """A bootstrapping key reads the secret ``under`` as this many polynomials. A key switching key has none."""

    @property
    def shifts(self) -> tuple[int, ...]:
        """Returns the bit at which each level holds its message, in Concrete's order."""
        return tuple(64 - self.base_log * level for level in range(self.levels, 0, -1))


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyLayout:
    """Describes all keys of an epoch. A secret is named by its place in ``dimensions``."""

    client: bytes
    dimensions: tuple[int, ...]
    bootstrapping: tuple[EvaluationKeyLayout, ...]
    switching: tuple[EvaluationKeyLayout, ...]
    inputs: int
    """Inputs are under this secret, and so is the public key."""
    outputs: int
    """Outputs are under this secret: the committee gets shares of it alone."""
    deviation: float
    """The public key's noise has this standard deviation, as a fraction of the torus."""

    @classmethod
    def of(cls, client: bytes) -> KeyLayout:
        """Reads a client specification of this release (:func:`veil.secrecy.fhe.circuits.keyset.specification`)."""
        keyset = json.loads(client)["keyset"]
        inputs, outputs = (values.lwe(gates[0])["encryption"] for gates in values.gates(client))
        bootstrapping, switching = (tuple(map(_key_of, keyset[kind])) for kind in values.KEY_KINDS)
        dimensions = {key["id"]: key["params"]["lweDimension"] for key in keyset["lweSecretKeys"]}
        return cls(
            client=client,
            dimensions=tuple(dimensions[secret] for secret in range(len(dimensions))),
            bootstrapping=bootstrapping,
            switching=switching,
            inputs=inputs["keyId"],
            outputs=outputs["keyId"],
            deviation=math.sqrt(inputs["variance"]),
        )

    def bodies(self, key: EvaluationKeyLayout) -> tuple[int, ...]:
        """Returns the shape of a key's bodies: bits and levels, and for a bootstrapping key rows and coefficients."""
        shape = (self.dimensions[key.of], key.levels)
        return (*shape, key.polynomials + 1, self.dimensions[key.under] // key.polynomials) if key.polynomials else shape


def _key_of(info: dict[str, Any]) -> EvaluationKeyLayout:
    params = info["params"]
    return EvaluationKeyLayout(
        of=info["inputId"],
        under=info["outputId"],
        levels=params["levelCount"],
        base_log=params["baseLog"],
        deviation=math.sqrt(params["variance"]),
        polynomials=params.get("glweDimension", 0),
    )
