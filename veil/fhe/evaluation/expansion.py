"""Expands evaluation keys from the form in which they travel to the one that look-ups read, and gives that memory back.

A key travels as a seed and the bodies of its ciphertexts. Their masks are one stream of AES under the seed. Concrete computes
that stream without the processor's instructions for AES, which takes seconds; here OpenSSL computes the same bytes. The expanded
keys are five times as large, so an evaluator keeps them only while it is needed.
"""

import ctypes
import functools
from collections.abc import Iterator
from pathlib import Path

import numpy as np
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from veil.errors import CiphertextInvalid
from veil.fhe.evaluation.concrete_runtime import KeyContext, library
from veil.fhe.evaluation.key_source import KeySource, key_sources
from veil.fhe.values import Rows

PIECE_WORDS = 1 << 15
"""Masks are made in pieces of about this size, which stay in the processor's cache."""

_BLOCK_BYTES = 16
_SKIPPED_BYTES = 1
"""Concrete's generator begins with the second byte of its stream."""


class EvaluationKeys:
    """Holds an epoch's expanded keys from :meth:`expanded` until :meth:`shrink`."""

    def __init__(self, serialized: bytes, file: Path | None = None) -> None:
        library()  # so that its Fourier plan can be pinned before the first expansion
        self._bootstrap, self._keyswitch = key_sources(serialized, file)
        self._context: KeyContext | None = None

    def expanded(self) -> KeyContext:
        """Returns the keys for a circuit, the same bit for bit each time. A process's first call chooses the Fourier plan."""
        if self._context is None:
            self._context = KeyContext(
                transforms=[_transform(key.params["polynomialSize"]).ctypes.data for key in self._bootstrap],
                bootstrap=[fourier_key(key) for key in self._bootstrap],
                keyswitch=[keyswitch_key(key) for key in self._keyswitch],
            )
        return self._context

    def shrink(self) -> None:
        """Frees the expanded keys."""
        self._context = None


def keyswitch_key(key: KeySource) -> Rows:
    """Returns the key's LWE ciphertexts. Raises CiphertextInvalid for a key of the wrong size."""
    count, dimension = key.params["inputLweDimension"] * key.params["levelCount"], key.params["outputLweDimension"]
    rows = np.empty((count, dimension + 1), dtype=np.uint64)
    for taken, masks, bodies in _ciphertexts(key, count, mask_words=dimension, body_words=1, together=1):
        rows[taken, :-1], rows[taken, -1:] = masks, bodies
    return rows


def fourier_key(key: KeySource) -> Rows:
    """Returns a bootstrapping key in the Fourier domain, as words. Raises CiphertextInvalid for a key of the wrong size."""
    levels, base_log, count, size = (key.params[name] for name in ("levelCount", "baseLog", "glweDimension", "polynomialSize"))
    per_bit = levels * (count + 1)
    total = key.params["inputLweDimension"] * per_bit
    transform = ctypes.c_void_p(_transform(size).ctypes.data)
    scratch_bytes, alignment = ctypes.c_size_t(), ctypes.c_size_t()
    library().concrete_cpu_bootstrap_key_convert_u64_to_fourier_scratch(
        ctypes.byref(scratch_bytes), ctypes.byref(alignment), transform
    )
    scratch = _aligned(scratch_bytes.value, alignment.value)
    fourier = _aligned(8 * total * (count + 1) * size, alignment.value).reshape(total, -1)
    for taken, masks, bodies in _ciphertexts(key, total, mask_words=count * size, body_words=size, together=per_bit):
        rows = np.concatenate((masks, bodies), axis=1)
        sizes = map(ctypes.c_size_t, (levels, base_log, count, size, len(rows) // per_bit))
        library().concrete_cpu_bootstrap_key_convert_u64_to_fourier(
            rows.ctypes, fourier[taken].ctypes, *sizes, transform, scratch.ctypes, scratch_bytes
        )
    return fourier


def _ciphertexts(
    key: KeySource, count: int, *, mask_words: int, body_words: int, together: int
) -> Iterator[tuple[slice, Rows, Rows]]:
    """Yields the place, masks and bodies of a multiple of ``together`` ciphertexts at a time; each piece overwrites the last.

    Block i of the masks' stream is the encryption of i, as 16 bytes from the lowest.
    """
    if key.size_bytes != 8 * count * body_words:
        raise CiphertextInvalid("an evaluation key is not as large as its parameters say", hint="hold a new key ceremony")
    step = together * max(1, PIECE_WORDS // (together * mask_words))
    cipher = Cipher(algorithms.AES(key.seed), modes.ECB()).encryptor()  # noqa: S305 (of counters)
    blocks = np.arange(8 * step * mask_words // _BLOCK_BYTES + 2, dtype="<u8")
    counters, stream = np.zeros((len(blocks), 2), dtype="<u8"), bytearray(_BLOCK_BYTES * (len(blocks) + 1))
    for number, piece in enumerate(key.bodies(8 * step * body_words)):
        start, bodies = number * step, np.frombuffer(piece, dtype="<u8").reshape(-1, body_words)
        first, offset = divmod(_SKIPPED_BYTES + 8 * start * mask_words, _BLOCK_BYTES)
        np.add(blocks, np.uint64(first), out=counters[:, 0])
        cipher.update_into(counters.data.cast("B"), stream)
        masks = np.frombuffer(stream, "<u8", len(bodies) * mask_words, offset).reshape(-1, mask_words)
        yield slice(start, start + len(bodies)), masks, bodies


@functools.cache
def _transform(polynomial_size: int) -> Rows:
    """Returns the memory of Concrete's transform for polynomials of this size. It lasts as long as the process."""
    size_bytes, alignment = (ctypes.c_size_t.in_dll(library(), f"CONCRETE_FFT_{name}").value for name in ("SIZE", "ALIGN"))
    memory = _aligned(size_bytes, alignment)
    library().concrete_cpu_construct_concrete_fft(memory.ctypes, ctypes.c_size_t(polynomial_size))
    return memory


def _aligned(size_bytes: int, alignment: int) -> Rows:
    """Returns words of at least that size, whose address is a multiple of ``alignment``."""
    words = -(-size_bytes // 8)
    memory = np.empty(words + alignment // 8, dtype=np.uint64)
    start = -memory.ctypes.data % alignment // 8
    return memory[start : start + words]
