"""Runs a compiled circuit with Concrete's runtime, without loading its compiler.

``concrete.fhe`` also imports what compiling takes (graphs, a solver, scipy), 40 MB that every evaluator would hold for nothing,
and unpacks each circuit into a temporary directory that stays for good. These are the classes that it calls underneath. They are
no public interface: ``concrete-python`` is pinned to one version, and an evaluator is used only once its answer to the epoch's
known input is one that the dealer's evaluators gave.
"""

import io
import tempfile
import zipfile
from collections.abc import Sequence
from typing import Any

from mlir._mlir_libs._concretelang._compiler import (  # type: ignore[import-not-found, import-untyped, unused-ignore]
    Library,
    ServerKeyset,
    ServerProgram,
    TransportValue,
)


def load_keys(serialized: bytes) -> Any:
    """Loads evaluation keys for :meth:`CompiledCircuit.run`. They are expanded by the first evaluation with them."""
    return ServerKeyset.deserialize(serialized)


class CompiledCircuit:
    """Loads the one circuit of a server archive, as ``concrete.fhe`` saves it."""

    def __init__(self, archive: bytes) -> None:
        with tempfile.TemporaryDirectory(prefix="veil-circuit-") as directory:
            with zipfile.ZipFile(io.BytesIO(archive)) as files:
                files.extractall(directory)
            library = Library(directory)
            (circuit,) = library.get_program_info().get_circuits()
            # The library's code is mapped from here on, and needs its file no more.
            self._circuit: Any = ServerProgram(library, False).get_server_circuit(circuit.get_name())

    def run(self, arguments: Sequence[bytes], keys: Any) -> list[bytes]:
        """Returns the outputs. Arguments and outputs are serialised values (:mod:`veil.fhe.values`)."""
        outputs = self._circuit.call([TransportValue.deserialize(value) for value in arguments], keys)
        return [output.serialize() for output in outputs]
