"""Looks ciphertexts up in tables with one engine, which gets an equal part of the rows on each thread."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import numpy as np

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.evaluation.centring import centred
from veil.secrecy.fhe.evaluation.engines import Engine
from veil.secrecy.fhe.evaluation.key_file import ExpandedKey


@dataclass(frozen=True, slots=True)
class KeyPair:
    """Holds the keys of one kind of look-up. Engines share ``switch``, and each has its own form of ``bootstrap``."""

    sizes: LookUpSizes
    switch: ExpandedKey
    bootstrap: ExpandedKey


class EngineLookUps:
    """Implements LookUps. ``keys`` has the ordinary kind, and then the wide one if there is one."""

    def __init__(self, engine: Engine, keys: Sequence[KeyPair], *, threads: int, centres: bool) -> None:
        self.keys = keys
        self._engine = engine
        self._threads = threads
        self._centres = centres
        self._pool = ThreadPoolExecutor(threads, "look-up")

    def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
        """Raises CiphertextInvalid for rows of the wrong size."""
        if rows.shape[1:] != (DIMENSION + 1,):
            raise CiphertextInvalid(f"ciphertext rows of shape {rows.shape}", hint="check the epoch's public key")
        keys = self.keys[wide]
        sizes = keys.sizes
        table = polynomial(entries, keys.sizes.polynomial_size)

        def look_up_part(part: Rows) -> Rows:
            switched = self._engine.switch(sizes, keys.switch.words, self._for_rounding(part, sizes.switched_bits))
            return self._engine.bootstrap(sizes, keys.bootstrap.words, self._for_rounding(switched, sizes.rotated_bits), table)

        parts = np.array_split(np.ascontiguousarray(rows, dtype=np.uint64), min(self._threads, len(rows)))
        return np.concatenate(list(self._pool.map(look_up_part, parts)))

    def _for_rounding(self, rows: Rows, kept_bits: int) -> Rows:
        return centred(rows, kept_bits) if self._centres else rows


def polynomial(entries: Rows, size: int) -> Rows:
    """Returns the coefficients of a table: each entry fills a box around its number.

    So half of the first box lies below 0, which is at the polynomial's end and negated.
    """
    box = size // len(entries)
    boxes = np.repeat(entries, box)
    return np.concatenate((boxes[box // 2 :], -boxes[: box // 2]))
