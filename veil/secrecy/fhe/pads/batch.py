"""A node makes a batch of pads in the background, and committee members check it before any pad of it is used.

A batch has these 10,747,968 bytes. Numbers are big-endian in the header, and little-endian after it::

    32                    ``VLPB``, version 3, 0, 256 (2 bytes), epoch (8), the first 16 of the public key's SHA-256
    256 x 2 x 2048 x 6    pads: A, then B; the highest 48 bits of each coefficient
    32                    seed
    128 x 2048 x 4        r of each answer, signed
    128 x 2 x 2048 x 6    e1, then e2 of each answer, signed
    128 x 2048 x 1        m of each answer, below 32

Under keys of 128 bits, batches have version 2. Versions 1 and 2 hash "veil/pads-proof/1" and no version byte.

Epochs whose encoding says ``"demands":"repeated"`` use version 1, the *wide* proof, with uniform blinds in [-K, K): K is 2^27
for r, 2^42 for e1 and 2^47 for e2. Prover and verifier accept answers whose coefficients are all in [-K + S, K - S), where S is
256 for r and 2^23 for errors. This allows noise of up to 2^54.2 in each slot: small enough for telemetry that meets a demand of
two rows, but 2^8 times too much for a product of two pads.
"""

import hashlib
import os
import struct
from dataclasses import dataclass
from itertools import pairwise

import numpy as np
import numpy.typing as npt

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encryption import ring, vectors
from veil.secrecy.fhe.encryption.openings import PHASES, PadOpenings, drawn
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.pads.blinding import WIDE, Blinding
from veil.secrecy.fhe.pads.parameters import PAD_BITS, PADS, ROWS
from veil.secrecy.fhe.pads.proof import SEED_BYTES, PadProof, is_sound, prove

_HEADER = struct.Struct(">4sBxHQ16s")
_MAGIC = b"VLPB"

_R_BITS = 32
_ERROR_BITS = 48
_TABLE_BITS = 8
"""Each coefficient of an answer has this many bits, and is signed except in tables."""

_ROW = (ROWS, vectors.DIMENSION)
_PARTS = (
    PADS * 2 * vectors.DIMENSION * PAD_BITS // 8,
    SEED_BYTES,
    ROWS * vectors.DIMENSION * _R_BITS // 8,
    ROWS * 2 * vectors.DIMENSION * _ERROR_BITS // 8,
    ROWS * vectors.DIMENSION * _TABLE_BITS // 8,
)
BATCH_BYTES = _HEADER.size + sum(_PARTS)


@dataclass(frozen=True, slots=True)
class OwnBatch:
    """Holds a batch that this node has made.

    ``tables`` reveal every difference that was sent under them: never write them to a disk.
    """

    content: bytes
    """The pads and their proof are public."""
    tables: npt.NDArray[np.uint8]
    """The pads' tables have the shape (PADS, slots)."""
    pads: tuple[bytes, ...]
    """The pads are as :func:`check` returns them."""
    seeds: tuple[bytes, ...] = ()
    """Each pad was made of one of these seeds, which is as secret as its table."""
    digests: tuple[bytes, ...] = ()
    """Each pad has its SHA-256 digest here."""


def make(key: PublicKey, context: bytes, blinding: Blinding = WIDE) -> OwnBatch:
    """Makes a fresh batch for the node that ``context`` names. Takes about a second of one core."""
    seeds = tuple(os.urandom(SEED_BYTES) for _ in range(PADS))
    sent, openings = _encrypted(key, seeds)
    proof = prove(key, context, sent, openings, blinding)
    answers = proof.answers
    content = (
        _HEADER.pack(_MAGIC, blinding.version, PADS, key.name.epoch, key.name.key_id)
        + vectors.highest(sent, PAD_BITS)
        + proof.seed
        + _packed(answers.r, _R_BITS)
        + _packed(answers.errors, _ERROR_BITS)
        + _packed(answers.tables, _TABLE_BITS)
    )
    pads = _telemetry(key, sent)
    return OwnBatch(content, openings.tables.astype(np.uint8), pads, seeds, tuple(hashlib.sha256(pad).digest() for pad in pads))


def remake(key: PublicKey, seed: bytes) -> tuple[bytes, npt.NDArray[np.uint8]]:
    """Returns the pad that was made of ``seed``, as members have it, and its table. It takes about a millisecond."""
    sent, openings = _encrypted(key, (seed,))
    return _telemetry(key, sent)[0], openings.tables[0].astype(np.uint8)


def check(key: PublicKey, context: bytes, content: bytes, blinding: Blinding = WIDE) -> tuple[bytes, ...]:
    """Returns the pads of a batch, each a ciphertext of the form of telemetry, in their order.

    It takes half a second of one core.

    Raises CiphertextInvalid unless ``content`` is a batch under ``key`` whose proof shows that the node that ``context`` names
    made it.
    """
    if len(content) != BATCH_BYTES:
        raise _invalid(f"a batch of pads of {len(content)} bytes, {BATCH_BYTES} expected")
    if content[: _HEADER.size] != _HEADER.pack(_MAGIC, blinding.version, PADS, key.name.epoch, key.name.key_id):
        raise _invalid(f"a batch of pads of another form, or under another key than epoch {key.epoch}'s")
    ends = np.cumsum((_HEADER.size, *_PARTS)).tolist()
    pads, seed, r, errors, tables = (content[begin:end] for begin, end in pairwise(ends))
    sent = vectors.from_highest(pads, PAD_BITS, (PADS, 2, vectors.DIMENSION))
    answers = PadOpenings(
        _unpacked(r, _R_BITS, _ROW),
        _unpacked(errors, _ERROR_BITS, (ROWS, 2, vectors.DIMENSION)),
        np.frombuffer(tables, dtype=np.uint8).astype(np.int64).reshape(_ROW),
    )
    if answers.tables.max() >= PHASES or not is_sound(key, context, sent, PadProof(seed, answers), blinding):
        raise _invalid("a batch of pads whose proof does not hold")
    return _telemetry(key, sent)


def _encrypted(key: PublicKey, seeds: tuple[bytes, ...]) -> tuple[ring.Polynomial, PadOpenings]:
    """Returns pads as they are sent, and their openings: what is rounded off counts as errors."""
    openings = drawn(key, seeds)
    exact = openings.encrypt(key)
    unsent = np.uint64((1 << (64 - PAD_BITS)) - 1)
    sent = (exact + (unsent >> np.uint64(1)) + np.uint64(1)) & ~unsent
    return sent, PadOpenings(openings.r, openings.errors + (sent - exact).view(np.int64), openings.tables)


def _telemetry(key: PublicKey, sent: ring.Polynomial) -> tuple[bytes, ...]:
    return tuple(vectors.pack_telemetry(key.name, pad) for pad in sent)


def _packed(numbers: ring.Small, bits: int) -> bytes:
    return vectors.highest(numbers.view(np.uint64) << np.uint64(64 - bits), bits)


def _unpacked(data: bytes, bits: int, shape: tuple[int, ...]) -> ring.Small:
    return vectors.from_highest(data, bits, shape).view(np.int64) >> (64 - bits)


def _invalid(message: str) -> CiphertextInvalid:
    return CiphertextInvalid(message, hint="its node makes another one; all members need the same version of veil")
