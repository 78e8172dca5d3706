"""Computes a candidate's answer to a demand without seeing either, by the external product of TFHE.

A candidate's table is one RLWE ciphertext (A, B) whose coefficients are its slots. A demand is an RGSW ciphertext of
``M = sum of X^-slot``: two rows, encryptions of zero with ``M * 2^43`` added to the mask of the first and to the body of the
second. No secret is needed for that: what is added to a mask has the phase ``-M * 2^43 * s``. With digits d(A), d(B), the
highest 21 bits of each coefficient, rounded and centred,

    d(A) * row 0 + d(B) * row 1    has the phase    M * (B - A s) + noise,

and its constant coefficient is the sum of the table's selected slots (Chillotti, Gama, Georgieva, Izabachène 2020, section 3.3),
its k-th that of the slots k further. A coefficient is one LWE ciphertext under the circuits' own
input key: extracted, not computed.

Everything is integers modulo 2^64, so all evaluators get the same bits, also from ciphertexts that are arbitrary bytes.

Only epochs without pads for demands use this. The two rows have 49,184 bytes, and leave a noise of 2^48. With
``"demands":"repeated"`` the winner encrypts the demand again and compares bytes; otherwise it has no check. The rows are
unproven, so each decision can give a colluding candidate one equation on the secret key. Only the limit of decisions bounds that.
"""

import hashlib
import math
import os
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe.encoding import SELECTED_MAX, Table
from veil.secrecy.fhe.encryption import repeatable, ring, vectors
from veil.secrecy.fhe.encryption.openings import PHASES
from veil.secrecy.fhe.encryption.product import TableSelector
from veil.secrecy.fhe.encryption.publickey import PublicKey

DIGIT_BITS = 21
"""The decomposition has one level of this many bits: fewer lose precision of the table, more take up the rows' noise."""

_GADGET_LOG2 = 64 - DIGIT_BITS

_LIMBS = (16, 28, 40, 52)
"""The limbs of rows begin at these bits, as the lowest 16 are not sent. Two products of 2048 terms, 12 and 20 bits, are 2^44."""

NOISE_LOG2 = 48.0
"""A selected sum has at most this standard deviation (log2), on a torus of 2^64; a value may be off by 2^58.

:func:`noise_deviation` derives it.
"""


def encrypt_table(key: PublicKey, table: Sequence[int] | npt.NDArray[np.uint8], seed: bytes = b"") -> bytes:
    """Returns a telemetry vector with one value 0..15 for each slot.

    The same ``seed`` gives the same vector again, and so opens it. Without a seed the vector is fresh.
    """
    if not seed:
        return vectors.pack_telemetry(key.name, key.encrypt(vectors.encode(table)))
    (ciphertext,) = repeatable.zeros(key, 1, hashlib.sha256(b"veil/table-seed/1" + key.name.key_id + seed).digest())
    ciphertext[1] += vectors.encode(table)
    return vectors.pack_telemetry(key.name, ciphertext)


def encrypt_demand(key: PublicKey, slots: tuple[int, ...], secret: bytes = b"") -> bytes:
    """Returns a demand vector that selects ``slots``. The same ``secret`` gives the same vector; without one it is fresh."""
    assert 1 <= len(slots) <= SELECTED_MAX
    seed_input = key.name.key_id + (secret or os.urandom(32)) + b"".join(slot.to_bytes(2, "big") for slot in slots)
    rows = repeatable.zeros(key, 2, hashlib.sha256(b"veil/demand-seed/1" + seed_input).digest())
    selector = ring.monomials(slots, vectors.DIMENSION).view(np.uint64) << np.uint64(_GADGET_LOG2)
    rows[0, 0] += selector
    rows[1, 1] += selector
    return vectors.pack_demand(key.name, rows)


def selecting(slots: tuple[int, ...]) -> Table:
    """Returns the demand as a table, for epochs in which it is one: the sum of X^-slot, modulo 32."""
    return (ring.monomials(slots, vectors.DIMENSION) % PHASES).astype(np.uint8)


def selector(key: PublicKey, demand: bytes) -> Selector | TableSelector:
    """Returns the selector of a demand vector in either form.

    Raises CiphertextInvalid as :func:`veil.secrecy.fhe.encryption.vectors.check_asked` does.
    """
    if vectors.is_table(demand):
        return TableSelector(key, vectors.open_telemetry(demand, key.name))
    return Selector(vectors.open_demand(demand, key.name))


class Selector:
    """Holds a demand of two rows, prepared to select from many tables."""

    def __init__(self, demand: ring.Polynomial) -> None:
        """Takes ``demand`` as :func:`veil.secrecy.fhe.encryption.vectors.open_demand` gives it: (2 rows, mask and body, N)."""
        self._masks = ring.spectra(demand[:, 0], _LIMBS)
        self._bodies = demand[:, 1]

    def select(self, tables: ring.Polynomial, shifts: Sequence[int] = (0,)) -> npt.NDArray[np.uint64]:
        """Returns sums of the slots that are ``shifts`` after the selected ones, from tables (n, mask and body, N).

        They are LWE rows (shifts, n, N + 1), all from one product.
        """
        digits = _digits(tables)
        masks = ring.sum_of_products(self._masks, digits)
        flat = digits.view(np.uint64).reshape(len(digits), -1)
        rows = [(ring.row(masks, shift), flat @ ring.row(self._bodies, shift).reshape(-1)) for shift in shifts]
        return np.stack([np.concatenate([mask, body[:, None]], axis=1) for mask, body in rows])


def noise_deviation(key: PublicKey, slots: int = SELECTED_MAX) -> float:
    """Bounds the noise deviation of a selected sum of ``slots`` slots, on a torus of 2^64.

    What a digit leaves of A is multiplied by s, and what it leaves of B stands alone, both once for each slot. In two slots that
    are close together, half of the ones of s multiply the same values, so each pair of slots adds the variance of one. Each row's
    own noise, and what the wire rounds off it, is multiplied by the digits of 2 N coefficients.
    """
    degree = vectors.DIMENSION
    met = degree / 2 + 1
    fresh = (key.noise_deviation * 2.0**64) ** 2
    table = fresh + met * (2.0 ** (2 * _GADGET_LOG2) + 2.0 ** (2 * (64 - vectors.TELEMETRY_BITS))) / 12
    row = fresh + met * 2.0 ** (2 * (64 - vectors.DEMAND_BITS)) / 12
    return math.sqrt(slots * (slots + 1) / 2 * table + 2 * degree * 2.0 ** (2 * DIGIT_BITS) / 12 * row)


def _digits(words: ring.Polynomial) -> ring.Small:
    """Returns the highest DIGIT_BITS of each word, rounded, in -2^20..2^20 - 1."""
    return (words + np.uint64(1 << (_GADGET_LOG2 - 1))).view(np.int64) >> _GADGET_LOG2
