"""Evaluates the circuits that an epoch names on ciphertexts in wire form, with evaluation keys only.

An epoch can also name archives of compiled circuits. A node neither fetches nor reads them. Its own circuits give the same bytes,
so it and a member that runs them check each other. `make soak-fhe-released` compares the two for every circuit that a release has
compiled, and in epochs of every release.
"""

import time
from collections.abc import Iterable, Sequence
from typing import BinaryIO

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.circuits import layout, programs
from veil.secrecy.fhe.circuits.torus import Numbers
from veil.secrecy.fhe.encoding import parse_encoding
from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation.engines import Engines
from veil.secrecy.fhe.evaluation.evaluation_keys import EvaluationKeys
from veil.secrecy.fhe.evaluation.inputs import CircuitInputs
from veil.secrecy.fhe.material import EpochMaterial


class EpochCircuits:
    """Runs this release's circuits under an epoch's keys. The other arguments are for :class:`EvaluationKeys`."""

    def __init__(self, material: EpochMaterial, engines: Engines, *, files: Iterable[BinaryIO] = (), threads: int = 0) -> None:
        public = PublicKey.from_bytes(material.public_key)
        encoding = parse_encoding(material.encoding)
        self._revision = encoding.revision
        self._key = public.name
        self._parameters = material.parameters
        self._prepared = CircuitInputs(public, encoding)
        self._circuits = {spec.name: spec for spec in material.circuits}
        self.keys = EvaluationKeys(
            material.evaluation_keys, material.parameters, engines, revision=self._revision, files=files, threads=threads
        )

    def evaluate(
        self, name: str, demand: bytes, telemetry: Sequence[bytes | None], *, for_audit: bool = False
    ) -> tuple[bytes, float]:
        """Returns the result and the seconds it took. Raises CiphertextInvalid for unknown circuits and malformed vectors."""
        begin_s = time.monotonic()
        spec = self._circuits.get(name)
        if spec is None:
            raise CiphertextInvalid(f"no circuit {name!r} in epoch {self._key.epoch}", hint="use one of the key epoch's circuits")
        vectors.check_candidates(telemetry, spec.candidates)
        inputs = self._prepared.rows(demand, telemetry, layout.INPUTS[spec.profile], spec.candidates)
        look_ups = self.keys.reference() if for_audit else self.keys
        bits = programs.run(spec, self._parameters, *(Numbers(rows, look_ups) for rows in inputs), revision=self._revision)
        self.keys.release_reference()
        return vectors.pack_result(self._key, bits.rows), time.monotonic() - begin_s
