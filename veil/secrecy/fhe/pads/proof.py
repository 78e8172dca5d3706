"""One proof shows that a whole batch of pads is well-formed: its maker knows what each was made of, all of it small.

An encryption (a r + e1, b r + e2 + m 2^59) is linear in its *opening* (r, e1, e2, m), m modulo 32. The prover encrypts ROWS
random openings, the blinds. A hash of the pads and of these draws a matrix C of zeros and ones; row j of the answer is blind j
and the sum of the pads' openings where C has a one. The verifier encrypts the answers and finds the hash again (Baum, Bootle,
Cerulli, del Pino, Groth and Lyubashevsky 2018). Answers are sent only if any openings could have led to them
(:mod:`veil.secrecy.fhe.pads.blinding`). Everything is integers: provers and verifiers of any machine agree.
"""

import hashlib
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from veil.errors import FheUnavailable
from veil.secrecy.fhe.encryption import ring
from veil.secrecy.fhe.encryption.openings import PHASES, PadOpenings
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.pads.blinding import WIDE, Blinding
from veil.secrecy.fhe.pads.parameters import PAD_BITS, ROWS, TRIES_MAX

SEED_BYTES = 32

_PAD_LIMB_BITS = PAD_BITS // 2

_UNHASHED_VERSIONS = (1, 2)
"""A proof hashes its batch's version, so that it holds under that version's bounds alone. Version 0.4.0 makes and checks these
two kinds of batch without it."""


@dataclass(frozen=True, slots=True)
class PadProof:
    """Holds a proof; ``seed`` is the hash that draws the matrix C."""

    seed: bytes
    answers: PadOpenings


def prove(key: PublicKey, context: bytes, pads: ring.Polynomial, openings: PadOpenings, blinding: Blinding = WIDE) -> PadProof:
    """Proves that the node named in ``context`` knows ``openings`` of ``pads`` (n, mask and body, N). Takes about a second."""
    statement = _statement(key, context, pads, blinding)
    for _ in range(TRIES_MAX):
        blinds = blinding.draw(ROWS)
        seed = _seed(statement, blinds.encrypt(key))
        chosen = _matrix(seed, len(pads))
        hidden = PadOpenings(*(_small_sums(chosen, part) for part in (openings.r, openings.errors, openings.tables)))
        answers = PadOpenings(blinds.r + hidden.r, blinds.errors + hidden.errors, (blinds.tables + hidden.tables) % PHASES)
        if blinding.keeps(answers, hidden):
            return PadProof(seed, answers)
    raise FheUnavailable(
        "no proof could be made for a batch of pads", hint="does this machine's /dev/urandom give random numbers?"
    )


def is_sound(key: PublicKey, context: bytes, pads: ring.Polynomial, proof: PadProof, blinding: Blinding = WIDE) -> bool:
    """True if the proof shows that the node named in ``context`` can open each of ``pads``, multiples of 2^(64-PAD_BITS)."""
    if not blinding.holds(proof.answers):
        return False
    blinds = proof.answers.encrypt(key) - _pad_sums(_matrix(proof.seed, len(pads)), pads)
    return _seed(_statement(key, context, pads, blinding), blinds) == proof.seed


def _statement(key: PublicKey, context: bytes, pads: ring.Polynomial, blinding: Blinding = WIDE) -> bytes:
    """Returns what is proven, and for which node. It joins digests, so that no part can be mistaken for another."""
    parts = (key.to_bytes(), context, pads.astype("<u8").tobytes())
    domain = b"veil/pads-proof/1" if blinding.version in _UNHASHED_VERSIONS else b"veil/pads-proof/2" + bytes([blinding.version])
    return domain + b"".join(hashlib.sha256(part).digest() for part in parts)


def _seed(statement: bytes, blinds: ring.Polynomial) -> bytes:
    return hashlib.sha256(statement + hashlib.sha256(blinds.astype("<u8").tobytes()).digest()).digest()


def _matrix(seed: bytes, pads: int) -> npt.NDArray[np.float64]:
    """Returns the matrix C (ROWS, pads), row by row from the highest bit of the stream's first byte on."""
    stream = hashlib.shake_256(b"veil/pads-matrix/1" + seed).digest(ROWS * pads // 8)
    return np.unpackbits(np.frombuffer(stream, np.uint8)).reshape(ROWS, pads).astype(np.float64)


def _small_sums(chosen: npt.NDArray[np.float64], numbers: ring.Small) -> ring.Small:
    """Returns ``chosen`` times ``numbers`` (n, ...). Doubles are exact below 2^53."""
    sums: npt.NDArray[np.float64] = chosen @ numbers.reshape(len(numbers), -1).astype(np.float64)
    return sums.astype(np.int64).reshape(-1, *numbers.shape[1:])


def _pad_sums(chosen: npt.NDArray[np.float64], pads: ring.Polynomial) -> ring.Polynomial:
    """Returns ``chosen`` times ``pads`` modulo 2^64, for words of PAD_BITS, in two limbs."""
    low = 64 - PAD_BITS
    limb = np.uint64((1 << _PAD_LIMB_BITS) - 1)
    total = np.zeros((ROWS, *pads.shape[1:]), dtype=np.uint64)
    for shift in (np.uint64(low), np.uint64(low + _PAD_LIMB_BITS)):
        total += _small_sums(chosen, ((pads >> shift) & limb).view(np.int64)).view(np.uint64) << shift
    return total
