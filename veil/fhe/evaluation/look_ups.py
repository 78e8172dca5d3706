"""Looks ciphertexts up in tables under an epoch's evaluation keys, one on each thread at a time."""

import os
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import BinaryIO

import numpy as np

from veil.errors import CiphertextInvalid
from veil.fhe.circuits import keyset
from veil.fhe.circuits.keyset import LookUpSizes
from veil.fhe.circuits.spec import Parameters
from veil.fhe.circuits.torus import Rows
from veil.fhe.encryption.vectors import DIMENSION
from veil.fhe.evaluation import concrete_runtime, expansion
from veil.fhe.evaluation.key_file import ExpandedKey
from veil.fhe.values import SeededKey, seeded_keys

KEYS_MAX = 4
"""An epoch has at most this many evaluation keys."""


@dataclass(frozen=True, slots=True)
class _Kind:
    """Holds the keys of one kind of look-up."""

    sizes: LookUpSizes
    bootstrap: ExpandedKey
    switch: ExpandedKey


class EvaluationKeys:
    """Implements LookUps. Expanded keys that are in ``files`` take no memory after :meth:`rest`."""

    def __init__(self, serialized: bytes, parameters: Parameters, *, files: Iterable[BinaryIO] = (), threads: int = 0) -> None:
        """With no ``threads`` there is one for each core. Raises CiphertextInvalid for keys that this release does not state."""
        bootstrap, switch = seeded_keys(serialized)
        self._seeded = list(zip(_stated(parameters, bootstrap, switch), bootstrap, switch, strict=True))
        self._files = iter(files)
        self._kinds: list[_Kind] = []
        self._threads = ThreadPoolExecutor(threads or len(os.sched_getaffinity(0)), "look-up")

    def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
        """The first call expands the keys. Raises CiphertextInvalid for rows or keys of the wrong size."""
        if rows.shape[1:] != (DIMENSION + 1,):
            raise CiphertextInvalid(f"ciphertext rows of shape {rows.shape}", hint="check the epoch's public key")
        kind = self._expanded()[wide]
        table = polynomial(entries, kind.sizes.polynomial_size)

        def one(row: Rows) -> Rows:
            small = concrete_runtime.switched(kind.sizes, kind.switch.words, row)
            return concrete_runtime.bootstrapped(kind.sizes, kind.bootstrap.words, small, table)

        return np.stack(list(self._threads.map(one, np.ascontiguousarray(rows, dtype=np.uint64))))

    def rest(self) -> None:
        for kind in self._kinds:
            kind.bootstrap.rest()
            kind.switch.rest()

    def wake(self) -> None:
        for kind in self._kinds:
            kind.bootstrap.wake()
            kind.switch.wake()

    def _expanded(self) -> list[_Kind]:
        if self._seeded:
            self._kinds = [
                _Kind(
                    sizes,
                    ExpandedKey(expansion.fourier_key(sizes, bootstrap.payload), next(self._files, None)),
                    ExpandedKey(expansion.keyswitch_key(sizes, switch.payload), next(self._files, None)),
                )
                for sizes, bootstrap, switch in self._seeded
            ]
            self._seeded = []
        return self._kinds


def polynomial(entries: Rows, size: int) -> Rows:
    """Returns the coefficients of a table: each entry fills a box around its number.

    So half of the first box lies below 0, which is at the polynomial's end and negated.
    """
    box = size // len(entries)
    boxes = np.repeat(entries, box)
    return np.concatenate((boxes[box // 2 :], -boxes[: box // 2]))


def _stated(parameters: Parameters, bootstrap: list[SeededKey], switch: list[SeededKey]) -> tuple[LookUpSizes, ...]:
    """Returns the sizes of the security level whose dimensions the keys have. Nothing else of their description is read."""
    found = [key.params["inputLweDimension"] for key in bootstrap], [key.params["outputLweDimension"] for key in switch]
    for security in keyset.DIMENSIONS:
        stated = keyset.look_ups(parameters, security)
        if found == ([sizes.dimension for sizes in stated],) * 2:
            return stated
    raise CiphertextInvalid(
        f"the evaluation keys are not those of the parameter set {parameters!r}", hint="update Veil, or hold a new key ceremony"
    )
