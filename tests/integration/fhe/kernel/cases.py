"""Makes keys and ciphertexts for comparing engines. They have no secret, and to the arithmetic they look like real ones.

As a program, it prints for each engine of this machine the digest of :func:`fixed_look_ups`.
"""

import dataclasses
import hashlib
import math
from collections.abc import Callable, Iterator

import numpy as np

from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.evaluation import installed
from veil.secrecy.fhe.evaluation.concrete_runtime import ConcreteEngine
from veil.secrecy.fhe.evaluation.engines import Engine
from veil.secrecy.fhe.kernel import build, instruction_sets
from veil.secrecy.fhe.kernel.engine import KernelEngine
from veil.secrecy.fhe.kernel.native import aligned

STEPS = 21
"""A real look-up has over 600. With the body these are 22 words, which fill no vector of any instruction set but NEON."""

KINDS = [dataclasses.replace(sizes, dimension=STEPS) for sizes in keyset.look_ups("flooded", 132)]

FIXED_DIGEST = "d0797012d864562127b4ceccedffc8d5a21b7e7d9f2ac4ea48dec62d85dfad15"
"""Concrete gives this for :func:`fixed_look_ups`."""

Words = Callable[[str, tuple[int, ...]], Rows]
"""Returns the words of one input, by its name and shape."""


def random_words(seed: int) -> Words:
    def words(name: str, shape: tuple[int, ...]) -> Rows:
        stream = hashlib.shake_256(f"{seed}/{name}".encode()).digest(8 * math.prod(shape))
        return np.frombuffer(stream, "<u8").reshape(shape).copy()

    return words


def edge_values() -> list[int]:
    """Returns words at which a rounding, a digit or a sign turns: each power of two, its neighbours, and runs of tied digits."""
    powers = [(1 << bit) + step for bit in range(64) for step in (-1, 0, 1)]
    ties = [sum(1 << bit for bit in range(63, 63 - bits * levels, -bits)) for levels in range(1, 6) for bits in (2, 3, 9)]
    return [sign * word % 2**64 for word in (*powers, *ties) for sign in (1, -1)]


def replacing(seed: int, names: set[str], values: list[int]) -> Words:
    """Returns random words, but for the inputs in ``names``: each of their words is one of ``values``."""

    def words(name: str, shape: tuple[int, ...]) -> Rows:
        drawn = random_words(seed)(name, shape)
        return np.array(values, np.uint64)[drawn % np.uint64(len(values))] if name in names else drawn

    return words


def extreme_inputs(seed: int) -> Iterator[tuple[str, Words]]:
    """Yields inputs with their names. A dealer chooses keys, and any tenant or candidate chooses rows."""
    inputs = ("rows", "switched", "table", "switch key", "bootstrap key")
    for names in (*({name} for name in inputs), set(inputs), {"table", "bootstrap key"}):
        yield f"edges in {sorted(names)}", replacing(seed, names, edge_values())
        for value in (0, 1, 2**63 - 1, 2**63, 2**64 - 1):
            yield f"{value:#x} in {sorted(names)}", replacing(seed, names, [value])


def both_steps(engine: Engine, sizes: LookUpSizes, words: Words, count: int) -> bytes:
    """Returns the results of ``count`` key switches and as many bootstraps."""
    switch_key = words("switch key", (DIMENSION * sizes.switch[0], sizes.dimension + 1))
    key = words("bootstrap key", (sizes.dimension, sizes.bootstrap[0], (sizes.polynomials + 1) ** 2, sizes.polynomial_size))
    fourier = aligned(key.nbytes)
    engine.to_fourier(sizes, key, fourier, bits=sizes.dimension)
    switched = engine.switch(sizes, switch_key, words("rows", (count, DIMENSION + 1)))
    table = words("table", (sizes.polynomial_size,))
    return switched.tobytes() + engine.bootstrap(sizes, fourier, words("switched", switched.shape), table).tobytes()


def fixed_look_ups(engine: Engine) -> str:
    """Returns a digest of both kinds of look-up, on random words and on edges."""
    inputs = (random_words(0), replacing(0, {"rows", "switched", "table"}, edge_values()))
    return hashlib.sha256(b"".join(both_steps(engine, sizes, words, 2) for sizes in KINDS for words in inputs)).hexdigest()


def engines_here() -> dict[str, Engine]:
    """Returns the kernel for each instruction set of this processor, and Concrete where it exists."""
    engines: dict[str, Engine] = {
        found.name: KernelEngine(build.library_path(found)) for found in instruction_sets.of_processor()
    }
    return engines | {"Concrete": ConcreteEngine()} if installed.concrete_exists() else engines


if __name__ == "__main__":
    for engine_name, engine_here in engines_here().items():
        print(engine_name, fixed_look_ups(engine_here))
