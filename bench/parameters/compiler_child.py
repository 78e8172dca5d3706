"""Answers one question of :mod:`bench.parameters.compiler` with Concrete's Python package. Both are JSON, in the named file.

It runs in the last release's Python, so it imports nothing of Veil.

Concrete's metadata asks for torch (6 GB), but only two extensions that Veil does not use name it, in tables built at import.
So a stand-in answers those names.
"""

import json
import resource
import sys
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np


class _NoTorch(types.ModuleType):
    """Has every attribute and none that works."""

    def __getattr__(self, name: str) -> object:
        if name.startswith("__"):
            raise AttributeError(name)
        return None


def compile_circuit(
    fhe: Any, *, shape: str, places: int, keys: object, security: int, p_error: float, message_bits: int, wide_bits: int
) -> dict[str, object]:
    largest = 2**message_bits - 1

    def table(function: Callable[[Any], Any]) -> Callable[[Any], Any]:
        look_up = fhe.univariate(lambda value: np.asarray(function(value)).astype(np.int64))
        return lambda value: look_up(fhe.hint(value, bit_width=message_bits))

    mixed = table(lambda value: largest - value)
    odd = table(lambda value: value % 2)
    widened = fhe.univariate(lambda bit: bit.astype(np.int64) << (wide_bits - 1))
    every_value = [np.full(places, value) for value in range(largest + 1)]
    first_place = [np.eye(places, dtype=np.int64)[0] * value for value in (0, largest)]
    function, samples = {
        "look_up": (lambda value: mixed(value), every_value),
        "look_up_bit": (lambda value: widened(odd(mixed(value))), every_value),
        "sum": (lambda value: widened(odd(np.sum(odd(value)).reshape((1,)))), first_place),
    }[shape]
    function.__name__ = shape  # the specification has it
    configuration = fhe.Configuration(
        p_error=p_error,
        parameter_selection_strategy="multi",
        security_level=fhe.compilation.configuration.SecurityLevel(security),
        keyset_restriction=fhe.compilation.configuration.KeysetRestriction.from_json(json.dumps({"info": keys})),
        enable_tlu_fusing=False,  # it would join a wide look-up with the one before
        single_precision=False,
        compress_evaluation_keys=True,
    )
    circuit = fhe.Compiler(function, {"value": "encrypted"}).compile(samples, configuration)
    specification = circuit.client.specs
    return {
        "specification": specification.serialize().decode(),
        "keys": json.loads(specification.program_info.get_keyset_info().get_restriction().to_json())["info"],
        "p_error": circuit.p_error,
    }


def generate_keys(fhe: Any, *, specification: str, file: str) -> None:
    client = fhe.Client(fhe.ClientSpecs.deserialize(specification.encode()))
    client.keygen()
    Path(file).write_bytes(client.keys.evaluation.serialize())


def rewrite_keys(fhe: Any, *, file: str) -> None:
    Path(file).write_bytes(fhe.EvaluationKeys.deserialize(Path(file).read_bytes()).serialize())


def main() -> None:
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # the compiler aborts on some keys that are too small
    sys.modules["torch"] = _NoTorch("torch")
    from concrete import fhe

    _, name, file = sys.argv
    answer = globals()[name](fhe, **json.loads(Path(file).read_text()))
    Path(file).write_text(json.dumps(answer))


if __name__ == "__main__":
    main()
