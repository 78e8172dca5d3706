"""Calls the few functions of Concrete's runtime library that a look-up needs: its C interface ``concrete-cpu``.

Concrete's Python classes load its compiler too, and transform every bootstrapping key again for each call. The library checks no
sizes, so all of them come from :mod:`veil.secrecy.fhe.circuits.keyset`.
"""

import ctypes
import functools
from pathlib import Path

import numpy as np

from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.evaluation import fourier_plan, installed
from veil.secrecy.fhe.kernel import native


class ConcreteEngine:
    """Implements :class:`veil.secrecy.fhe.evaluation.engines.Engine`, one row at a time. Its bytes define a look-up.

    The library keeps its plans, so the first engine of a process decides on ``shipped_roots`` for all. Raises FheUnavailable.
    """

    def __init__(self, *, shipped_roots: bool = True) -> None:
        size_bytes, alignment = (ctypes.c_size_t.in_dll(_library(), f"CONCRETE_FFT_{name}").value for name in ("SIZE", "ALIGN"))
        sizes = [kind.polynomial_size for kind in keyset.look_ups("flooded", 132)]
        self._transforms = {size: native.aligned(size_bytes, alignment) for size in sizes}
        with fourier_plan.pinned(_path(), shipped_roots=shipped_roots):
            for size, transform in self._transforms.items():
                call("construct_concrete_fft", transform, size)

    def to_fourier(self, sizes: LookUpSizes, rows: Rows, into: Rows, *, bits: int) -> None:
        transform = self._transforms[sizes.polynomial_size]
        ring = (sizes.polynomials, sizes.polynomial_size)
        scratch = _scratch("bootstrap_key_convert_u64_to_fourier_scratch", transform)
        call(
            "bootstrap_key_convert_u64_to_fourier", rows, into, *sizes.bootstrap, *ring, bits, transform, scratch, scratch.nbytes
        )

    def switch(self, sizes: LookUpSizes, key: Rows, rows: Rows) -> Rows:
        switched = np.empty((len(rows), sizes.dimension + 1), dtype=np.uint64)
        for row, result in zip(rows, switched, strict=True):
            call("keyswitch_lwe_ciphertext_u64", result, row, key, *sizes.switch, DIMENSION, sizes.dimension)
        return switched

    def bootstrap(self, sizes: LookUpSizes, key: Rows, rows: Rows, table: Rows) -> Rows:
        transform = self._transforms[sizes.polynomial_size]
        ring = (sizes.polynomials, sizes.polynomial_size)
        scratch = _scratch("bootstrap_lwe_ciphertext_u64_scratch", *ring, transform)
        trivial = np.concatenate((np.zeros(DIMENSION, dtype=np.uint64), table))
        shape = (*sizes.bootstrap, *ring, sizes.dimension)
        results = np.empty((len(rows), DIMENSION + 1), dtype=np.uint64)
        for row, result in zip(rows, results, strict=True):
            call("bootstrap_lwe_ciphertext_u64", result, row, trivial, key, *shape, transform, scratch, scratch.nbytes)
        return results


def call(function: str, *arguments: native.Argument) -> None:
    """Calls the library's ``concrete_cpu_<function>``. Raises EvaluatorMissing."""
    native.call(_library(), f"concrete_cpu_{function}", *arguments)


def _path() -> Path:
    path = installed.concrete_library()
    if path is None:
        raise installed.EvaluatorMissing("Concrete's library is missing", hint=f"install it with `{installed.INSTALL}`")
    return path


@functools.cache
def _library() -> ctypes.CDLL:
    return ctypes.CDLL(str(_path()))


def _scratch(function: str, *arguments: native.Argument) -> Rows:
    """Returns as much working memory as ``function`` asks for."""
    size_and_alignment = np.zeros(2, dtype=np.uint64)
    call(function, size_and_alignment[:1], size_and_alignment[1:], *arguments)
    return native.aligned(*size_and_alignment.tolist())
