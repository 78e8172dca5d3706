"""Evaluates a registered circuit on ciphertexts in wire form, with evaluation keys only. Needs Concrete."""

import time
from collections.abc import Sequence
from pathlib import Path

from veil.errors import CiphertextInvalid
from veil.fhe import values
from veil.fhe.circuits import layout
from veil.fhe.encoding import parse_encoding
from veil.fhe.encryption import vectors
from veil.fhe.encryption.publickey import PublicKey
from veil.fhe.evaluation.concrete_runtime import CompiledCircuit
from veil.fhe.evaluation.expansion import EvaluationKeys
from veil.fhe.evaluation.inputs import CircuitInputs
from veil.fhe.material import CircuitMaterial, EpochMaterial


class LoadedCircuit:
    """Holds a server archive and its public inputs."""

    def __init__(self, material: CircuitMaterial, compiled: CompiledCircuit | None = None) -> None:
        """``compiled`` is the material's server archive, where it is loaded already."""
        self._circuit = compiled or CompiledCircuit(material.server)
        self._public = [vectors.trivial(numbers) for numbers in layout.public_inputs(material)]
        self.candidates = material.candidates
        self.profile = material.profile

    def run(self, keys: EvaluationKeys, rows: Sequence[values.Rows]) -> list[values.Rows]:
        """Returns the rows of each output."""
        return self._circuit.run([*rows, *self._public], keys.expanded())


class EpochCircuits:
    """Holds all circuits of an epoch, loaded once."""

    def __init__(self, material: EpochMaterial, keys_directory: Path | None = None) -> None:
        public = PublicKey.from_bytes(material.public_key)
        self._key = public.name
        self._prepared = CircuitInputs(public, parse_encoding(material.encoding))
        archives = dict.fromkeys(circuit.server for circuit in material.circuits)  # the tops of one size share one
        compiled = {archive: CompiledCircuit(archive) for archive in archives}
        self._circuits = {circuit.name: LoadedCircuit(circuit, compiled[circuit.server]) for circuit in material.circuits}
        self.keys = EvaluationKeys(material.evaluation_keys, keys_directory)

    def evaluate(self, name: str, demand: bytes, telemetry: Sequence[bytes | None]) -> tuple[bytes, float]:
        """Returns the result and the seconds it took. Raises CiphertextInvalid for unknown circuits and malformed vectors."""
        begin_s = time.monotonic()
        circuit = self._circuits.get(name)
        if circuit is None:
            raise CiphertextInvalid(f"no circuit {name!r} in epoch {self._key.epoch}", hint="use one of the key epoch's circuits")
        vectors.check_candidates(telemetry, circuit.candidates)
        rows = circuit.run(self.keys, self._inputs(demand, telemetry, circuit))
        return vectors.pack_result(self._key, layout.result(rows)), time.monotonic() - begin_s

    def _inputs(self, demand: bytes, telemetry: Sequence[bytes | None], circuit: LoadedCircuit) -> list[values.Rows]:
        """Returns what the circuit reads, each (candidates, N + 1); public constants where a place is empty."""
        return self._prepared.rows(demand, telemetry, layout.INPUTS[circuit.profile], circuit.candidates)
