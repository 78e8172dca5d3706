"""Expands evaluation keys from the form in which they travel to the one that look-ups read, and gives that memory back.

A key travels as a seed and the bodies of its ciphertexts. Their masks are one stream of AES under the seed. Concrete computes
that stream without the processor's instructions for AES, which takes seconds; here OpenSSL computes the same bytes. The expanded
keys are five times as large, so an evaluator keeps them only while it is needed.
"""

import ctypes
import functools
from collections.abc import Iterator

import numpy as np
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from veil.errors import CiphertextInvalid
from veil.fhe import values
from veil.fhe.evaluation.concrete_runtime import KeyContext, library
from veil.fhe.values import Rows, SeededKey

PIECE_WORDS = 1 << 15
"""Masks are made in pieces of about this size, which stay in the processor's cache."""

_BLOCK_BYTES = 16
_SKIPPED_BYTES = 1
"""Concrete's generator begins with the second byte of its stream."""


class EvaluationKeys:
    """Holds an epoch's seeded keys, and from :meth:`expanded` until :meth:`shrink` the expanded ones too."""

    def __init__(self, serialized: bytes) -> None:
        library()  # so that its Fourier plan can be pinned before the first expansion
        self._bootstrap, self._keyswitch = values.seeded_keys(serialized)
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


def keyswitch_key(key: SeededKey) -> Rows:
    """Returns the key's LWE ciphertexts. Raises CiphertextInvalid for a key of the wrong size."""
    dimension = key.params["outputLweDimension"]
    bodies = _bodies(key, (key.params["inputLweDimension"] * key.params["levelCount"], 1))
    rows = np.empty((len(bodies), dimension + 1), dtype=np.uint64)
    for taken, masks in _masks(key, len(bodies), dimension, together=1):
        rows[taken, :-1], rows[taken, -1:] = masks, bodies[taken]
    return rows


def fourier_key(key: SeededKey) -> Rows:
    """Returns a bootstrapping key in the Fourier domain, as words. Raises CiphertextInvalid for a key of the wrong size."""
    levels, base_log, count, size = (key.params[name] for name in ("levelCount", "baseLog", "glweDimension", "polynomialSize"))
    per_bit = levels * (count + 1)
    bodies = _bodies(key, (key.params["inputLweDimension"] * per_bit, size))
    transform = ctypes.c_void_p(_transform(size).ctypes.data)
    scratch_bytes, alignment = ctypes.c_size_t(), ctypes.c_size_t()
    library().concrete_cpu_bootstrap_key_convert_u64_to_fourier_scratch(
        ctypes.byref(scratch_bytes), ctypes.byref(alignment), transform
    )
    scratch = _aligned(scratch_bytes.value, alignment.value)
    fourier = _aligned(8 * bodies.size * (count + 1), alignment.value).reshape(len(bodies), -1)
    for taken, masks in _masks(key, len(bodies), count * size, together=per_bit):
        rows = np.concatenate((masks, bodies[taken]), axis=1)
        sizes = map(ctypes.c_size_t, (levels, base_log, count, size, len(rows) // per_bit))
        library().concrete_cpu_bootstrap_key_convert_u64_to_fourier(
            rows.ctypes, fourier[taken].ctypes, *sizes, transform, scratch.ctypes, scratch_bytes
        )
    return fourier


def _bodies(key: SeededKey, shape: tuple[int, int]) -> Rows:
    if len(key.payload) != 8 * (values.SEED_WORDS + shape[0] * shape[1]):
        raise CiphertextInvalid("an evaluation key is not as large as its parameters say", hint="hold a new key ceremony")
    return np.frombuffer(key.payload, dtype="<u8")[values.SEED_WORDS :].reshape(shape)


def _masks(key: SeededKey, count: int, words: int, *, together: int) -> Iterator[tuple[slice, Rows]]:
    """Yields the masks of ``count`` ciphertexts in pieces, each with its place; the next piece overwrites the last.

    A piece has a multiple of ``together`` masks. Block i of the stream is the encryption of i, as 16 bytes from the lowest.
    """
    step = together * max(1, PIECE_WORDS // (together * words))
    cipher = Cipher(algorithms.AES(key.payload[:_BLOCK_BYTES]), modes.ECB()).encryptor()  # noqa: S305 (of counters)
    blocks = np.arange(8 * step * words // _BLOCK_BYTES + 2, dtype="<u8")
    counters, stream = np.zeros((len(blocks), 2), dtype="<u8"), bytearray(_BLOCK_BYTES * (len(blocks) + 1))
    for start in range(0, count, step):
        first, offset = divmod(_SKIPPED_BYTES + 8 * start * words, _BLOCK_BYTES)
        np.add(blocks, np.uint64(first), out=counters[:, 0])
        cipher.update_into(counters.data.cast("B"), stream)
        taken = min(step, count - start)
        yield slice(start, start + taken), np.frombuffer(stream, "<u8", taken * words, offset).reshape(taken, words)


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
