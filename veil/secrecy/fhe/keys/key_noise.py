"""Adds noise from the operating system's randomness to the evaluation keys, beside that of Concrete.

Concrete seeds the noise of evaluation keys by the processor's RDSEED alone. An attacker who knows that seed knows the noise, and
finds the secret keys by linear algebra. So each body gets a little more noise, drawn here. It is too little to matter for
look-ups, and enough that a processor with predictable random numbers does not give the keys away.
"""

import json

import numpy as np

from veil.secrecy.fhe import values
from veil.secrecy.fhe.encryption import ring
from veil.secrecy.fhe.evaluation.masks import PIECE_WORDS

PART = 1 / 8
"""The added noise has this fraction of Concrete's standard deviation: 1.6 % more variance.

Alone it makes an LWE instance of over 100 bits.
"""


def with_noise(evaluation_keys: bytes, client: bytes) -> bytes:
    """Returns the same keys, serialised, each body with fresh noise. ``client``: the specification that they were made for."""
    keyset = json.loads(client)["keyset"]
    variances = [key["params"]["variance"] for kind in values.KEY_KINDS for key in keyset[kind]]
    keys = zip(values.payloads(evaluation_keys), variances, strict=True)
    return values.evaluation_keys(client, lambda name, size_bytes: _noisy(*next(keys)))


def _noisy(payload: bytes, variance: float) -> bytes:
    words = np.frombuffer(payload, dtype="<u8").copy()
    bodies = words[values.SEED_WORDS :]
    for start in range(0, len(bodies), PIECE_WORDS):
        piece = bodies[start : start + PIECE_WORDS]
        piece += ring.gaussian(len(piece), PART * variance**0.5)
    return words.tobytes()
