"""Calls the few functions of Concrete's runtime library that a look-up needs: its C interface ``concrete-cpu``.

Concrete's Python classes load its compiler too, and transform every bootstrapping key again for each call. The library checks no
sizes, so all of them come from :mod:`veil.fhe.circuits.keyset`. ``concrete-python`` is pinned to one version, and an evaluator is
used only once its answer to the epoch's known input is one that the dealer's evaluators gave.
"""

import ctypes
import functools
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path

import numpy as np

from veil.errors import FheUnavailable
from veil.fhe.circuits import keyset
from veil.fhe.circuits.keyset import LookUpSizes
from veil.fhe.circuits.torus import Rows
from veil.fhe.encryption.vectors import DIMENSION
from veil.fhe.evaluation import fourier_plan

LIBRARY = "libConcretelangRuntime"

ALIGNMENT_BYTES = 128
"""A key in the Fourier domain begins at a multiple of this."""


@dataclass(frozen=True, slots=True)
class Transforms:
    """Holds the memory of Concrete's Fourier transform for each size of polynomials."""

    by_size: dict[int, Rows]
    pinned: bool
    """True if every process of this machine has the same plans."""


@functools.cache
def library() -> ctypes.CDLL:
    """Returns Concrete's runtime library, loaded. Raises FheUnavailable."""
    package = find_spec("concrete")
    for folder in (package and package.submodule_search_locations) or ():
        for path in Path(folder).with_name("concrete_python.libs").glob(f"{LIBRARY}*.so"):
            return ctypes.CDLL(str(path))
    raise FheUnavailable("Concrete's runtime library is missing", hint="install it with `veil evaluator install`")


@functools.cache
def transforms() -> Transforms:
    """Returns the process's transforms. The first call chooses their plans, and with that its determinism class."""
    size_bytes, alignment = (ctypes.c_size_t.in_dll(library(), f"CONCRETE_FFT_{name}").value for name in ("SIZE", "ALIGN"))
    by_size = {sizes.polynomial_size: aligned(size_bytes, alignment) for sizes in keyset.look_ups("flooded", 132)}
    with fourier_plan.pinned(LIBRARY) as pinned:
        for size, memory in by_size.items():
            _call("construct_concrete_fft", memory, size)
    return Transforms(by_size, pinned)


def to_fourier(sizes: LookUpSizes, rows: Rows, into: Rows, *, bits: int) -> None:
    """Transforms the part of a bootstrapping key that encrypts so many ``bits`` of its secret."""
    transform = transforms().by_size[sizes.polynomial_size]
    scratch = _scratch("bootstrap_key_convert_u64_to_fourier_scratch", transform)
    ring = (sizes.polynomials, sizes.polynomial_size)
    _call("bootstrap_key_convert_u64_to_fourier", rows, into, *sizes.bootstrap, *ring, bits, transform, scratch, scratch.nbytes)


def switched(sizes: LookUpSizes, key: Rows, row: Rows) -> Rows:
    """Returns a ciphertext of DIMENSION under the smaller secret of a look-up."""
    made = np.empty(sizes.dimension + 1, dtype=np.uint64)
    _call("keyswitch_lwe_ciphertext_u64", made, row, key, *sizes.switch, DIMENSION, sizes.dimension)
    return made


def bootstrapped(sizes: LookUpSizes, key: Rows, row: Rows, table: Rows) -> Rows:
    """Returns an encryption of the coefficient of the polynomial ``table`` that a :func:`switched` row selects."""
    transform, ring = transforms().by_size[sizes.polynomial_size], (sizes.polynomials, sizes.polynomial_size)
    scratch = _scratch("bootstrap_lwe_ciphertext_u64_scratch", *ring, transform)
    made, trivial = np.empty(DIMENSION + 1, dtype=np.uint64), np.concatenate((np.zeros(DIMENSION, dtype=np.uint64), table))
    shape = (*sizes.bootstrap, *ring, sizes.dimension)
    _call("bootstrap_lwe_ciphertext_u64", made, row, trivial, key, *shape, transform, scratch, scratch.nbytes)
    return made


def aligned(size_bytes: int, alignment: int = ALIGNMENT_BYTES) -> Rows:
    """Returns words of at least that size, whose address is a multiple of ``alignment``."""
    words = -(-size_bytes // 8)
    memory = np.empty(words + alignment // 8, dtype=np.uint64)
    start = -memory.ctypes.data % alignment // 8
    return memory[start : start + words]


def _scratch(function: str, *arguments: Rows | int) -> Rows:
    """Returns as much working memory as ``function`` says."""
    asked = np.zeros(2, dtype=np.uint64)
    _call(function, asked[:1], asked[1:], *arguments)
    return aligned(*asked.tolist())


def _call(function: str, *arguments: Rows | int) -> None:
    """Passes contiguous arrays by their addresses. Other threads run meanwhile."""
    words = (ctypes.c_size_t(one if isinstance(one, int) else one.ctypes.data) for one in arguments)
    getattr(library(), f"concrete_cpu_{function}")(*words)
