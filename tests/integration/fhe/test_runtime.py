"""Concrete's runtime alone gives what ``concrete.fhe`` gives, bit for bit, and brings less along."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

BOTH_WAYS = """
import os, sys, tempfile
from pathlib import Path
from veil.fhe import frames, values
from veil.fhe.evaluation import fourier_plan
from veil.fhe.evaluation.epoch_circuits import EpochCircuits, LoadedCircuit
from veil.fhe.material import EpochMaterial

material = EpochMaterial.from_bytes(sys.stdin.buffer.read())
demand, *telemetry = frames.unpack(material.known_input)
evaluations, given, lean = EpochCircuits(material, Path(tempfile.gettempdir())), [], []
with fourier_plan.pinned():
    for one in material.circuits:
        circuit = LoadedCircuit(one)
        given.append(evaluations._inputs(demand, telemetry, circuit))
        evaluations.keys.rest()
        lean.append(circuit.run(evaluations.keys, given[-1]))
assert len(os.listdir("/proc/self/task")) == 1 or os.uname().machine != "x86_64", "a runtime for tasks was started"
print("brought along:", *sorted({"concrete.fhe", "mlir", "scipy", "networkx", "z3"} & set(sys.modules)))

from veil.fhe.concrete_import import fhe
keys = fhe.EvaluationKeys.deserialize(material.evaluation_keys)
for one, rows, found in zip(material.circuits, given, lean, strict=True):
    with tempfile.NamedTemporaryFile(suffix=".zip") as file:
        file.write(one.server)
        file.flush()
        server = fhe.Server.load(file.name)
    gates, _ = values.gates(one.client)
    arguments = [fhe.Value.deserialize(values.craft(gate, part)) for gate, part in zip(gates, rows, strict=True)]
    outputs = server.run(*arguments, evaluation_keys=keys)
    expected = [values.rows_of(output.serialize()) for output in (outputs if isinstance(outputs, tuple) else (outputs,))]
    same = len(found) == len(expected) and all((a == b).all() for a, b in zip(found, expected))
    print(one.name, "the same" if same else "differs")
"""

WRONG_SIZES = """
import dataclasses, sys, pytest
from veil.errors import CiphertextInvalid
from veil.fhe import values
from veil.fhe.encryption import vectors
from veil.fhe.evaluation import expansion
from veil.fhe.evaluation.concrete_runtime import CompiledCircuit, KeyContext
from veil.fhe.material import EpochMaterial

material = EpochMaterial.from_bytes(sys.stdin.buffer.read())
(bootstrap,), (keyswitch,) = values.seeded_keys(material.evaluation_keys)
for expand, key in ((expansion.fourier_key, bootstrap), (expansion.keyswitch_key, keyswitch)):
    with pytest.raises(CiphertextInvalid, match="not as large"):
        expand(dataclasses.replace(key, payload=key.payload[:-8]))
no_keys = KeyContext(keyswitch=(), bootstrap=(), transforms=())
with pytest.raises(CiphertextInvalid, match="shapes"):
    CompiledCircuit(material.circuits[0].server).run([vectors.trivial([0])], no_keys)
"""


def test_the_runtime_alone_gives_the_same_bits(world) -> None:
    material = world.ceremony.material
    done = subprocess.run(
        [sys.executable, "-W", "ignore", "-c", BOTH_WAYS],
        input=material.to_bytes(),
        capture_output=True,
        env=os.environ | {"PYTHONWARNINGS": "ignore", "OMP_NUM_THREADS": "1"},
        timeout=200,
        check=True,
    )
    brought, *compared = done.stdout.decode().splitlines()
    assert brought.split(":")[1].split() == []
    assert compared == [f"{circuit.name} the same" for circuit in material.circuits]


def test_a_loaded_circuit_leaves_no_file(world, tmp_path: Path) -> None:
    """Where /tmp is memory, each would be."""
    load = (
        "import sys; from veil.fhe.evaluation.concrete_runtime import CompiledCircuit; CompiledCircuit(sys.stdin.buffer.read())"
    )
    subprocess.run(
        [sys.executable, "-c", load],
        input=world.ceremony.material.circuits[0].server,
        env=os.environ | {"TMPDIR": str(tmp_path)},
        timeout=60,
        check=True,
    )
    assert list(tmp_path.iterdir()) == []


def test_keys_and_rows_of_the_wrong_size_do_not_reach_native_code(world) -> None:
    """In a process of its own, which loads the runtime as an evaluator does."""
    subprocess.run([sys.executable, "-c", WRONG_SIZES], input=world.ceremony.material.to_bytes(), timeout=120, check=True)
