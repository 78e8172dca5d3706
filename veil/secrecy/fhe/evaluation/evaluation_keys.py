"""Holds an epoch's expanded keys, and has Concrete check the kernel's look-ups under them.

Concrete repeats a row of the first look-up of each kind, and after that one random row in SAMPLE_ROWS. After a difference it
computes that look-up and all later ones itself.
"""

import logging
import os
import secrets
from collections.abc import Iterable
from typing import BinaryIO

import numpy as np

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.spec import Parameters
from veil.secrecy.fhe.circuits.torus import LookUps, Rows
from veil.secrecy.fhe.encoding import Revision
from veil.secrecy.fhe.evaluation import expansion
from veil.secrecy.fhe.evaluation.engines import Engine, Engines
from veil.secrecy.fhe.evaluation.key_file import ExpandedKey
from veil.secrecy.fhe.evaluation.look_ups import EngineLookUps, KeyPair
from veil.secrecy.fhe.values import SeededKey, seeded_keys

log = logging.getLogger(__name__)

KEYS_MAX = 6
"""An evaluator expands at most this many keys: for each kind of look-up one to switch, and one for each engine to bootstrap."""

SAMPLE_ROWS = 256
"""Concrete repeats one row in this many, which adds about a hundredth to the time."""

TAKEN_OVER = "Concrete evaluates, because the kernel has differed from it"


class EvaluationKeys:
    """Implements LookUps. Expanded keys that are in ``files`` take no memory after :meth:`rest`."""

    def __init__(
        self,
        serialized: bytes,
        parameters: Parameters,
        engines: Engines,
        *,
        revision: Revision = 1,
        files: Iterable[BinaryIO] = (),
        threads: int = 0,
    ) -> None:
        """With no ``threads`` there is one for each core. Raises CiphertextInvalid for keys that this release does not state."""
        bootstrap, switch = seeded_keys(serialized)
        self._seeded = list(zip(_stated_sizes(parameters, bootstrap, switch), switch, bootstrap, strict=True))
        self._engines = engines
        self._centres = revision >= 2
        self._files = iter(files)
        self._threads = threads or len(os.sched_getaffinity(0))
        self._reference: EngineLookUps | None = None
        self._fast: EngineLookUps | None = None
        self._unchecked_kinds = {False, True}
        self.description = engines.description
        """Says which engine evaluates now, as a clause for messages."""

    def reference(self) -> LookUps:
        """Returns the look-ups that define the result. The first call expands the keys, and raises CiphertextInvalid."""
        if self._reference is None:
            switch_keys = [self._store(expansion.keyswitch_key(sizes, switch.payload)) for sizes, switch, _ in self._seeded]
            self._reference = self._expand_for(self._engines.reference, switch_keys)
            self._fast = self._expand_for(self._engines.fast, switch_keys) if self._engines.fast else None
            self._seeded = []
        return self._reference

    def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
        """Raises CiphertextInvalid for rows or keys of the wrong size."""
        reference = self.reference()
        if self._fast is None:
            return reference.look_up(rows, entries, wide=wide)
        results = self._fast.look_up(rows, entries, wide=wide)
        sample = secrets.randbelow(len(rows) if wide in self._unchecked_kinds else max(SAMPLE_ROWS, len(rows)))
        self._unchecked_kinds.discard(wide)
        if sample >= len(rows):
            return results
        if np.array_equal(reference.look_up(rows[sample : sample + 1], entries, wide=wide)[0], results[sample]):
            return results
        log.error("%s: check this machine's memory, and report this", TAKEN_OVER)
        self._fast = None
        self.description = TAKEN_OVER
        return reference.look_up(rows, entries, wide=wide)

    def release_reference(self) -> None:
        """Gives back the memory of the keys that only checks and audits read."""
        if self._fast and self._reference:
            for keys in self._reference.keys:
                keys.bootstrap.rest()

    def rest(self) -> None:
        for key in self._in_use():
            key.rest()

    def wake(self) -> None:
        for key in self._in_use():
            key.wake()

    def _in_use(self) -> list[ExpandedKey]:
        working = self._fast or self._reference
        return [key for keys in working.keys for key in (keys.switch, keys.bootstrap)] if working else []

    def _expand_for(self, engine: Engine, switch_keys: list[ExpandedKey]) -> EngineLookUps:
        pairs = [
            KeyPair(sizes, switch, self._store(expansion.fourier_key(sizes, bootstrap.payload, engine)))
            for (sizes, _, bootstrap), switch in zip(self._seeded, switch_keys, strict=True)
        ]
        return EngineLookUps(engine, pairs, threads=self._threads, centres=self._centres)

    def _store(self, key: Rows) -> ExpandedKey:
        return ExpandedKey(key, next(self._files, None))


def _stated_sizes(parameters: Parameters, bootstrap: list[SeededKey], switch: list[SeededKey]) -> tuple[LookUpSizes, ...]:
    """Returns the sizes of the security level whose dimensions the keys have. Nothing else of their description is read."""
    dimensions = [key.params["inputLweDimension"] for key in bootstrap], [key.params["outputLweDimension"] for key in switch]
    for security in keyset.DIMENSIONS:
        stated = keyset.look_ups(parameters, security)
        if dimensions == ([sizes.dimension for sizes in stated],) * 2:
            return stated
    raise CiphertextInvalid(
        f"the evaluation keys are not those of the parameter set {parameters!r}", hint="update Veil, or hold a new key ceremony"
    )
