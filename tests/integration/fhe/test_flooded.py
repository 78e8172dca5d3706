"""The parameter set ``flooded`` through a real ceremony: it decides as ``plain`` does, with less noise to hide.

Slow, so it is part of ``make soak-fhe``; :mod:`test_fhe_reference_plan` has an epoch of that set in the short tests.
"""

import os
import random
import time
from pathlib import Path

import numpy as np
import pytest

from tests.integration.fhe.answers import SLOTS_ASKED, answers
from tests.integration.fhe.circuits import JOINT
from tests.integration.fhe.dealt import Dealt
from tests.integration.fhe.joint import deal_among
from tests.integration.fhe.noise import noise_of
from tests.seeds import SEED
from veil.base.types import Epoch
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption import flooding
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encryption import selection
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator

pytestmark = [
    pytest.mark.fhe,
    pytest.mark.asyncio(loop_scope="session"),
    pytest.mark.timeout(900),
    pytest.mark.skipif(not os.environ.get("SOAK_FHE_CASES"), reason="slow: make soak-fhe"),
]

SEVERAL = CircuitSpec("default", "top", 8, 3) if JOINT else CircuitSpec("default", "pairs", 4)
SPECS = (CircuitSpec("default", "choose", 4), SEVERAL, CircuitSpec("precise", "choose", 8))
EVALUATIONS = 16
"""These give the noise to within 0.05 bits, a quarter of its distance from the stated one."""
RSS_MAX_BYTES = 450_000_000
"""docs/how-to/hold-a-ceremony.md gives this figure. The kernel's keys are 370 MB, and Concrete's rest in their files."""


async def test_a_flooded_epoch_decides_and_hides(tmp_path: Path) -> None:
    print(f"SEED={SEED}")
    begin_s = time.monotonic()
    ceremony = await deal_among(5 if JOINT else 1, Epoch(1), circuits=SPECS, parameters="flooded")
    material = ceremony.material
    print(f"ceremony {time.monotonic() - begin_s:.1f} s, evaluation keys {len(material.evaluation_keys) / 1e6:.1f} MB")
    assert len(material.evaluation_keys) < 95_000_000
    assert material.flooding_bits >= 20
    assert material.max_decryptions >= 500_000
    evaluator = ChildEvaluator(material, keys_directory=tmp_path)
    await evaluator.start()
    try:
        noise = [error for spec in SPECS for error in await _noise(ceremony, evaluator, spec, random.Random(SEED))]
        assert evaluator.child_rss_bytes < RSS_MAX_BYTES
    finally:
        await evaluator.close()
    measured = float(np.log2(np.sqrt(np.mean(np.square(noise)))))
    print(f"output noise 2^{measured:.1f}, largest 2^{np.log2(np.abs(noise).max()):.1f}, {len(noise)} outputs")
    stated = flooding.output_noise_log2("flooded", ceremony.dealers)
    assert stated - 2 < measured <= stated


async def _noise(ceremony: Dealt, evaluator: ChildEvaluator, spec: CircuitSpec, rng: random.Random) -> list[float]:
    """Of all outputs of some decisions, each of which is the clear reference's."""
    material = ceremony.material
    key = PublicKey.from_bytes(material.public_key)
    combiner = ThresholdCombiner(material.public_key, material.threshold)
    quorum = (1, 2, 3)
    noise: list[float] = []
    walls = []
    for _ in range(EVALUATIONS):
        tables = [answers(rng.randrange(8), rng.randrange(6)) for _ in range(spec.candidates)]
        telemetry = [selection.encrypt_table(key, table) for table in tables]
        done = await evaluator.evaluate(spec.name, selection.encrypt_demand(key, SLOTS_ASKED), telemetry)
        walls.append(done.wall_s)
        partials = {member: ThresholdDecryptor(ceremony.shares[member - 1]).partial(done.result, quorum) for member in quorum}
        opened = combiner.open(done.result, quorum, partials)
        assert opened.checked
        assert opened.bits == clear.reference(spec, tables, SLOTS_ASKED)
        noise += noise_of(ceremony.shares, done.result, key.name, opened.bits)
    print(f"{spec.name}: {min(walls):.2f} s at best")
    return noise
