"""Defines the wire forms of ciphertexts: telemetry, demands, results.

Each is a header and ring elements or LWE rows, of constant size. Telemetry is one RLWE ciphertext, a table of 2048 slots; a
demand is the two rows of an RGSW ciphertext (:mod:`veil.secrecy.fhe.encryption.selection`). Both travel with the highest bits of
each coefficient only: what is rounded off is noise. A result has one LWE row for each bit, in the evaluator's order. This module
checks only the form, and every form has one encoding: any content of a well-formed vector is safe to evaluate, because the
circuits sanitise.

The header has 32 bytes: layout, kind, epoch and the public key's digest. A table has 32 bits of each coefficient, 16,416 bytes in
all. A result has 64 bits of each, 16,392 bytes a row.
"""

import struct
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encoding import MESSAGE_BITS
from veil.secrecy.fhe.encryption import ring

LAYOUT_VERSION = 2

DIMENSION = 2048
"""The LWE key of inputs and outputs has this dimension: a power of two, which makes it a ring element's key."""

RESULT_BITS_MAX = 192
"""The rank of 64 candidates has this many bits: two classes, and which candidates do not fit. Such a result fits in a message of
the mesh."""

TELEMETRY_BITS = 32
"""This many bits of each coefficient of a table are sent. The rounding's noise is 2^35 of 2^64."""

DEMAND_BITS = 48
"""This many bits of each coefficient of a demand's rows are sent: what is rounded off stays below their own noise."""

_TELEMETRY = 1
_DEMAND = 2
_RESULT = 3
_TELEMETRY_SHAPE = (2, DIMENSION)
_DEMAND_SHAPE = (2, 2, DIMENSION)

_HEADER = struct.Struct(">4sBBHQ16s")
_MAGIC = b"VLCT"
_WORD_BYTES = 8
_WORD_BITS = 64

TELEMETRY_BYTES = _HEADER.size + 2 * DIMENSION * TELEMETRY_BITS // 8
DEMAND_BYTES = _HEADER.size + 4 * DIMENSION * DEMAND_BITS // 8


@dataclass(frozen=True, slots=True)
class KeyName:
    """Says which key a ciphertext is under."""

    epoch: int
    key_id: bytes
    """This is 16 bytes of the public key's digest."""


def pack_telemetry(key: KeyName, table: ring.Polynomial) -> bytes:
    """Returns the bytes of an RLWE ciphertext (mask and body, N)."""
    return _pack(_TELEMETRY, key, table, TELEMETRY_BITS)


def pack_demand(key: KeyName, rows: ring.Polynomial) -> bytes:
    """Returns the bytes of the rows (2, mask and body, N) of an RGSW ciphertext."""
    return _pack(_DEMAND, key, rows, DEMAND_BITS)


def check_telemetry(data: bytes, key: KeyName) -> None:
    """Raises CiphertextInvalid unless length, kind, layout, epoch and key are those of telemetry under ``key``."""
    _check_vector(data, _TELEMETRY, key, TELEMETRY_BYTES, 2, "telemetry")


def check_demand(data: bytes, key: KeyName) -> None:
    """Raises CiphertextInvalid unless length, kind, layout, epoch and key are those of a demand under ``key``."""
    _check_vector(data, _DEMAND, key, DEMAND_BYTES, 4, "demand")


def is_table(data: bytes) -> bool:
    """True if ``data`` says that it has the form of telemetry."""
    return data[: len(_MAGIC) + 2] == _HEADER.pack(_MAGIC, LAYOUT_VERSION, _TELEMETRY, 0, 0, b"")[: len(_MAGIC) + 2]


def check_asked(data: bytes, key: KeyName) -> None:
    """Raises CiphertextInvalid unless ``data`` is a demand under ``key`` in either form: rows, or a table."""
    (check_telemetry if is_table(data) else check_demand)(data, key)


def open_telemetry(data: bytes, key: KeyName) -> ring.Polynomial:
    """Returns the table's ciphertext (mask and body, N). Raises CiphertextInvalid as :func:`check_telemetry`."""
    check_telemetry(data, key)
    return _open(data, TELEMETRY_BITS, _TELEMETRY_SHAPE)


def open_demand(data: bytes, key: KeyName) -> ring.Polynomial:
    """Returns the demand's rows (2, mask and body, N). Raises CiphertextInvalid as :func:`check_demand`."""
    check_demand(data, key)
    return _open(data, DEMAND_BITS, _DEMAND_SHAPE)


def check_candidates(telemetry: Sequence[bytes | None], candidates: int) -> None:
    """Raises CiphertextInvalid when there are more candidates than places."""
    if len(telemetry) > candidates:
        raise CiphertextInvalid(
            f"{len(telemetry)} candidates for {candidates} places", hint="use a larger circuit or fewer candidates"
        )


def trivial(numbers: list[int]) -> npt.NDArray[np.uint64]:
    """Returns LWE rows that hold public numbers: mask 0. They are the same on every machine, so that padded evaluations agree."""
    rows = np.zeros((len(numbers), DIMENSION + 1), dtype=np.uint64)
    rows[:, -1] = encode(numbers)
    return rows


def encode(numbers: Sequence[int] | npt.NDArray[np.uint8]) -> ring.Polynomial:
    """Returns plaintexts as torus elements: one bit of padding, then MESSAGE_BITS."""
    return np.asarray(numbers, dtype=np.uint64) << np.uint64(63 - MESSAGE_BITS)


def pack_result(key: KeyName, rows: npt.NDArray[np.uint64]) -> bytes:
    """Returns the bytes of an evaluation: ``rows`` is (bits, DIMENSION + 1)."""
    header = _HEADER.pack(_MAGIC, LAYOUT_VERSION, _RESULT, len(rows), key.epoch, key.key_id)
    return header + np.ascontiguousarray(rows, dtype="<u8").tobytes()


def open_result(data: bytes, key: KeyName) -> npt.NDArray[np.uint64]:
    """Returns the rows of a result. Raises CiphertextInvalid unless it is one, under ``key``."""
    count = int.from_bytes(data[6:8], "big")
    size = _HEADER.size + count * (DIMENSION + 1) * _WORD_BYTES
    if len(data) != size or not 2 <= count <= RESULT_BITS_MAX:
        raise CiphertextInvalid(f"a result of {len(data)} bytes for {count} bits", hint="evaluate again")
    _check_header(data, _RESULT, key, count, "result")
    return np.frombuffer(data, dtype="<u8", offset=_HEADER.size).reshape(count, DIMENSION + 1).astype(np.uint64)


def _pack(kind: int, key: KeyName, elements: ring.Polynomial, bits: int) -> bytes:
    """Returns the highest ``bits`` of each word, rounded, after the header."""
    header = _HEADER.pack(_MAGIC, LAYOUT_VERSION, kind, elements.size // DIMENSION, key.epoch, key.key_id)
    return header + highest(elements + np.uint64(1 << (_WORD_BITS - bits - 1)), bits)


def _open(data: bytes, bits: int, shape: tuple[int, ...]) -> ring.Polynomial:
    return from_highest(data[_HEADER.size :], bits, shape)


def highest(words: ring.Polynomial, bits: int) -> bytes:
    """Returns the highest ``bits`` of each word, little-endian. ``bits`` is a multiple of 8."""
    octets = np.ascontiguousarray(words, dtype="<u8").view(np.uint8).reshape(-1, _WORD_BYTES)
    return octets[:, -bits // 8 :].tobytes()


def from_highest(data: bytes, bits: int, shape: tuple[int, ...]) -> ring.Polynomial:
    """Returns the words whose highest ``bits`` are ``data``; the others are 0."""
    octets = np.zeros((int(np.prod(shape)), _WORD_BYTES), dtype=np.uint8)
    octets[:, -bits // 8 :] = np.frombuffer(data, dtype=np.uint8).reshape(len(octets), -1)
    return octets.view("<u8").reshape(shape).astype(np.uint64)


def _check_vector(data: bytes, kind: int, key: KeyName, size_bytes: int, elements: int, what: str) -> None:
    if len(data) != size_bytes:
        raise CiphertextInvalid(
            f"a {what} vector of {len(data)} bytes, {size_bytes} expected", hint="encrypt it again with this version of veil"
        )
    _check_header(data, kind, key, elements, what)


def _check_header(data: bytes, kind: int, key: KeyName, count: int, what: str) -> None:
    magic, version, found_kind, found_count, epoch, key_id = _HEADER.unpack_from(data)
    if (magic, version) != (_MAGIC, LAYOUT_VERSION):
        raise CiphertextInvalid(f"a {what} of an unknown layout", hint="all members of a round need the same version of veil")
    if (found_kind, found_count) != (kind, count):
        raise CiphertextInvalid(f"a ciphertext that is not a {what}", hint="send each ciphertext where it belongs")
    if (epoch, key_id) != (key.epoch, key.key_id):
        raise CiphertextInvalid(
            f"a {what} under another key than epoch {key.epoch}'s", hint="encrypt it again for the current epoch"
        )
