"""Expands evaluation keys from the form in which they travel to the one that look-ups read.

A key travels as the bodies of its ciphertexts, and the seed of their masks (:mod:`veil.secrecy.fhe.evaluation.masks`). The
expanded keys are five times as large, so an evaluator keeps them in files (:mod:`veil.secrecy.fhe.evaluation.key_file`).
"""

from collections.abc import Iterator

import numpy as np

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.evaluation.engines import Engine
from veil.secrecy.fhe.evaluation.masks import SEED_BYTES, masks_of
from veil.secrecy.fhe.kernel.native import aligned


def keyswitch_key(sizes: LookUpSizes, payload: bytes) -> Rows:
    """Returns the key's LWE ciphertexts. Raises CiphertextInvalid for a key of the wrong size."""
    count = DIMENSION * sizes.switch[0]
    rows = np.empty((count, sizes.dimension + 1), dtype=np.uint64)
    for span, masks, bodies in _ciphertexts(payload, count, mask_words=sizes.dimension, body_words=1, together=1):
        rows[span, :-1] = masks
        rows[span, -1:] = bodies
    return rows


def fourier_key(sizes: LookUpSizes, payload: bytes, engine: Engine) -> Rows:
    """Returns a bootstrapping key as ``engine`` reads it, in words. Raises CiphertextInvalid for a key of the wrong size."""
    per_bit = sizes.bootstrap[0] * (sizes.polynomials + 1)
    size = sizes.polynomial_size
    total = sizes.dimension * per_bit
    fourier = aligned(8 * total * (DIMENSION + size)).reshape(total, -1)
    for span, masks, bodies in _ciphertexts(payload, total, mask_words=DIMENSION, body_words=size, together=per_bit):
        engine.to_fourier(sizes, np.concatenate((masks, bodies), axis=1), fourier[span], bits=len(masks) // per_bit)
    return fourier


def _ciphertexts(
    payload: bytes, count: int, *, mask_words: int, body_words: int, together: int
) -> Iterator[tuple[slice, Rows, Rows]]:
    """Yields the place, masks and bodies of a multiple of ``together`` ciphertexts at a time; each piece overwrites the last."""
    if len(payload) != SEED_BYTES + 8 * count * body_words:
        raise CiphertextInvalid("an evaluation key is not as large as its parameters say", hint="hold a new key ceremony")
    bodies = np.frombuffer(payload, dtype="<u8", offset=SEED_BYTES).reshape(count, body_words)
    for span, masks in masks_of(payload, count, mask_words=mask_words, together=together):
        yield span, masks, bodies[span]
