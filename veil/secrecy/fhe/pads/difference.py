"""Computes and adds differences. In a round a node sends no ciphertext, but its table minus the pad's, modulo 32, in clear.

A party that does not know the pad's table learns nothing from it. TWO differences under one pad reveal the difference of two
tables: a pad is used once, ever.
"""

import numpy as np

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encoding import Table
from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.encryption.openings import PHASES
from veil.secrecy.fhe.encryption.vectors import KeyName

_BITS = PHASES.bit_length() - 1
DIFFERENCE_BYTES = vectors.DIMENSION * _BITS // 8


def difference(table: Table, pad_table: Table) -> bytes:
    """Returns ``table`` minus the pad's, packed with 5 bits a slot, the lowest first."""
    slots = (table.astype(np.int16) - pad_table) % PHASES
    return np.packbits((slots[:, None] >> np.arange(_BITS)) & 1, bitorder="little").tobytes()


def add(pad: bytes, key: KeyName, sent: bytes) -> bytes:
    """Returns the telemetry vector of the table whose difference is ``sent``. Raises CiphertextInvalid for a wrong length."""
    if len(sent) != DIFFERENCE_BYTES:
        raise CiphertextInvalid(
            f"a difference of {len(sent)} bytes, {DIFFERENCE_BYTES} expected", hint="all members need the same version of veil"
        )
    bits = np.unpackbits(np.frombuffer(sent, np.uint8), bitorder="little").reshape(vectors.DIMENSION, _BITS)
    ciphertext = vectors.open_telemetry(pad, key)
    ciphertext[1] += vectors.encode(bits @ (1 << np.arange(_BITS)))
    return vectors.pack_telemetry(key, ciphertext)


def lasting_part(pad: bytes) -> bytes:
    """Returns a pad with zeros in the bits that a difference changes: the highest five of each word of its body.

    Pads that differ only there make the same telemetry vectors, so they count as one pad.
    """
    word_bytes = vectors.TELEMETRY_BITS // 8
    octets = np.frombuffer(pad, np.uint8).copy()
    body = octets[vectors.TELEMETRY_BYTES - vectors.DIMENSION * word_bytes :]
    body[word_bytes - 1 :: word_bytes] &= 0xFF >> _BITS
    return octets.tobytes()
