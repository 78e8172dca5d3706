"""An evaluator needs only Concrete's runtime library, and gives it nothing of a size that the release does not state."""

import subprocess
import sys

import pytest

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

MATERIAL = """
import sys
from veil.secrecy.fhe.evaluation.engines import load_engines
from veil.secrecy.fhe.material import EpochMaterial
material = EpochMaterial.from_bytes(sys.stdin.buffer.read())
engines = load_engines()
"""

ALONE = """
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.evaluation.epoch_circuits import EpochCircuits

demand, *telemetry = frames.unpack(material.known_input)
EpochCircuits(material, engines).evaluate(material.circuits[0].name, demand, telemetry)
assert not {"concrete.fhe", "mlir", "scipy", "networkx", "z3"} & set(sys.modules)
"""

WRONG_SIZES = """
import numpy as np, pytest
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe import values
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.evaluation import expansion
from veil.secrecy.fhe.evaluation.evaluation_keys import EvaluationKeys

(bootstrap,), (keyswitch,) = values.seeded_keys(material.evaluation_keys)
(sizes,) = keyset.look_ups("plain", keyset.security_of(material.circuits))
for expand, key, *engine in ((expansion.fourier_key, bootstrap, engines.fast), (expansion.keyswitch_key, keyswitch)):
    with pytest.raises(CiphertextInvalid, match="not as large"):
        expand(sizes, key.payload[:-8], *engine)
with pytest.raises(CiphertextInvalid, match="not those of the parameter set"):
    EvaluationKeys(material.evaluation_keys, "flooded", engines)
with pytest.raises(CiphertextInvalid, match="rows of shape"):
    EvaluationKeys(material.evaluation_keys, "plain", engines).look_up(np.zeros((1, 2048), np.uint64), np.zeros(16, np.uint64))
"""


@pytest.mark.parametrize("checks", [ALONE, WRONG_SIZES], ids=["no compiler is loaded", "wrong sizes do not reach native code"])
def test_in_a_process_that_loads_the_runtime_as_an_evaluator_does(world, checks: str) -> None:
    command = [sys.executable, "-c", MATERIAL + checks]
    done = subprocess.run(command, input=world.ceremony.material.to_bytes(), capture_output=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr.decode()
