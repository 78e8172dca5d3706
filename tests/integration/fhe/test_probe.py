"""The probe that knows a machine's determinism class before there is an epoch."""

import hashlib
import os
import subprocess
import sys

import pytest

from veil.fhe.circuits import keyset
from veil.fhe.evaluation.probe import reachable_classes
from veil.fhe.evaluation.probe_child import SECURITY_BITS

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

PLANS = ((4, 8), (0, 8), (1, 8))
"""Fourier algorithms, as numbers of the measurements that come out fast."""

RELEASED_INPUTS = "caa7d8ad68d6fe638a6a788f02aecdd9c249d0f2b574dba265d5a57ea47b7329"
"""The class reports of 0.4.0 name these inputs for ``plain``."""

RELEASED_FLOODED = "8e777372795106aa99495912712347d71a5165e6585f598b2f44d4c8320cde2a"
"""The probe's circuit for ``flooded`` has a specification with this digest in 0.4.0: every key, with its dimension and noise."""

BOTH = """
import hashlib, sys
from veil.fhe import frames
from veil.fhe.evaluation import fourier_plan
fourier_plan.FAST_MEASUREMENTS = frozenset(map(int, sys.argv[1].split(",")))
from veil.fhe.evaluation.epoch_circuits import EpochCircuits
from veil.fhe.material import EpochMaterial
from veil.fhe.evaluation.probe_child import probe
found = probe("plain")
assert found.pinned
material = EpochMaterial.from_bytes(sys.stdin.buffer.read())
demand, *telemetry = frames.unpack(material.known_input)
result, _ = EpochCircuits(material).evaluate(material.circuits[0].name, demand, telemetry)
print(found.inputs, found.known, hashlib.sha256(result).hexdigest())
"""


async def test_one_machine_has_one_class() -> None:
    first, second = await reachable_classes("plain"), await reachable_classes("plain")
    assert first == second
    assert first.pinned
    assert len(first.classes) == 1
    assert first.inputs.hex() == RELEASED_INPUTS


def test_a_report_for_flooded_compares_with_those_of_released_versions() -> None:
    assert hashlib.sha256(keyset.specification("flooded", SECURITY_BITS)).hexdigest() == RELEASED_FLOODED


def test_the_probe_tells_apart_what_a_real_epoch_tells_apart(world) -> None:
    """Processes with different Fourier plans stand for machines with different processors."""
    material, found = world.ceremony.material.to_bytes(), []
    for plan in PLANS:
        done = subprocess.run(
            [sys.executable, "-W", "ignore", "-c", BOTH, ",".join(map(str, plan))],
            input=material,
            capture_output=True,
            env=os.environ | {"PYTHONWARNINGS": "ignore"},
            timeout=120,
            check=True,
        )
        found.append(done.stdout.decode().split())
    assert len({inputs for inputs, _, _ in found}) == 1
    pairs = {(probed, known) for _, probed, known in found}
    print(f"{len(pairs)} classes of {len(PLANS)} plans")
    assert len(pairs) == len({probed for probed, _ in pairs}) == len({known for _, known in pairs}) > 1
