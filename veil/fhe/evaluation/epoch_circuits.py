"""Evaluates a registered circuit on ciphertexts in wire form, with evaluation keys only. Needs Concrete."""

import time
from collections.abc import Sequence
from typing import Any

import numpy as np

from veil.errors import CiphertextInvalid
from veil.fhe import values
from veil.fhe.circuits import layout
from veil.fhe.encryption import selection, vectors
from veil.fhe.encryption.publickey import PublicKey
from veil.fhe.evaluation.concrete_runtime import CompiledCircuit, load_keys
from veil.fhe.material import CircuitMaterial, EpochMaterial


class LoadedCircuit:
    """Holds a server archive and the types of its inputs."""

    def __init__(self, material: CircuitMaterial) -> None:
        self._circuit = CompiledCircuit(material.server)
        self.inputs, self.outputs = values.gates(material.client)
        self.candidates = material.candidates
        self.profile = material.profile

    def run(self, keys: Any, rows: Sequence[values.Rows]) -> list[values.Rows]:
        """Returns the rows of each output."""
        arguments = [values.craft(gate, part) for gate, part in zip(self.inputs, rows, strict=True)]
        return [values.rows_of(output) for output in self._circuit.run(arguments, keys)]


class EpochCircuits:
    """Holds all circuits of an epoch, loaded once."""

    def __init__(self, material: EpochMaterial) -> None:
        self._public = PublicKey.from_bytes(material.public_key)
        self._key = self._public.name
        self._circuits = {circuit.name: LoadedCircuit(circuit) for circuit in material.circuits}
        self._keys: Any = load_keys(material.evaluation_keys)

    def evaluate(self, name: str, demand: bytes, telemetry: Sequence[bytes | None]) -> tuple[bytes, float]:
        """Returns the result and the seconds it took. Raises CiphertextInvalid for unknown circuits and malformed vectors."""
        begin_s = time.monotonic()
        circuit = self._circuits.get(name)
        if circuit is None:
            raise CiphertextInvalid(f"no circuit {name!r} in epoch {self._key.epoch}", hint="use one of the key epoch's circuits")
        vectors.check_candidates(telemetry, circuit.candidates)
        rows = circuit.run(self._keys, self._inputs(demand, telemetry, circuit))
        return vectors.pack_result(self._key, layout.result(rows)), time.monotonic() - begin_s

    def _inputs(self, demand: bytes, telemetry: Sequence[bytes | None], circuit: LoadedCircuit) -> list[values.Rows]:
        """Returns what the circuit reads, each (candidates, N + 1); public constants where a place is empty."""
        selector = selection.selector(self._public, demand)
        names = layout.INPUTS[circuit.profile]
        inputs = {name: vectors.trivial([layout.PADDING[name]] * circuit.candidates) for name in names}
        taken = [place for place, vector in enumerate(telemetry) if vector is not None]
        if taken:
            given = np.stack([vectors.open_telemetry(vector, self._key) for vector in telemetry if vector is not None])
            selected = selector.select(given, [layout.SHIFTS[name] for name in names])
            for name, rows in zip(names, selected, strict=True):
                inputs[name][taken] = rows
        return [inputs[name] for name in names]
