"""One ceremony, one key set, every circuit: each decides as in clear, on real ciphertexts under the same evaluation keys.

``make soak-fhe`` sets SOAK_FHE_CASES, the number of cases of every circuit; without it there are few, and fewer of what is slow.
"""

import os
import random
from dataclasses import dataclass

import pytest
import pytest_asyncio

from tests.integration.fhe.circuits import JOINT, RELEASED
from tests.integration.fhe.dealt import Dealt
from tests.integration.fhe.joint import deal_among
from tests.seeds import seed_or
from veil.base.types import Epoch, Figures
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec, circuits_of
from veil.secrecy.fhe.decryption import decision
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encoding import Table, default_encoding
from veil.secrecy.fhe.encryption import selection
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.levels import LEFT_OVER_LEVELS

SOAK = int(os.environ.get("SOAK_FHE_CASES", "0"))
CASES = {4: 4}
"""Of circuits of so many candidates; two of the others."""

SIZES = (4, 8, 16, 32, 64) if SOAK else (4, 8)
LARGE = () if SOAK else (CircuitSpec("default", "rank", 16),)
SEALING = tuple(spec for spec in circuits_of(("default", "precise"), SIZES, sealed=True) if spec.marks in (1, 3))
SPECS = SEALING if JOINT else (*circuits_of(("default", "precise"), SIZES), *LARGE, *RELEASED)
"""Larger ones take ten times as long as the others together: but for one, `make soak-fhe` has them."""
ENCODING = default_encoding()
SEED = seed_or(16)

pytestmark = [pytest.mark.fhe, pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(240 + 40 * SOAK)]


@dataclass(frozen=True)
class Epochs:
    """The epoch with all circuits, and its running evaluator."""

    ceremony: Dealt
    evaluator: ChildEvaluator
    key: PublicKey

    async def bits(self, spec: CircuitSpec, tables: list[Table], slots: tuple[int, ...]) -> list[int]:
        given = [selection.encrypt_table(self.key, table) for table in tables]
        done = await self.evaluator.evaluate(spec.name, selection.encrypt_demand(self.key, slots), given)
        decryptors = [ThresholdDecryptor(share) for share in self.ceremony.shares[:2]]
        partials = {decryptor.member: decryptor.partial(done.result, (1, 2)) for decryptor in decryptors}
        return ThresholdCombiner(self.ceremony.material.public_key, 2).open(done.result, (1, 2), partials).bits


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def epoch():
    ceremony = await deal_among(5 if JOINT else 1, Epoch(3), circuits=SPECS)
    evaluator = ChildEvaluator(ceremony.material, evaluate_deadline_s=120.0)
    await evaluator.start()
    yield Epochs(ceremony, evaluator, PublicKey.from_bytes(ceremony.material.public_key))
    await evaluator.close()


def case(rng: random.Random, number: int, spec: CircuitSpec) -> tuple[list[Table], tuple[int, ...]]:
    """Random figures; odd cases have fewer candidates than places, every fifth asks for much, every seventh has many ties."""
    part = 0.9 if number % 5 == 4 else 0.4
    count = spec.candidates - number % 2 * rng.randint(1, spec.candidates - 1)
    levels = 2 if number % 7 == 6 else LEFT_OVER_LEVELS
    scores = [(rng.randrange(levels) + rng.random()) / LEFT_OVER_LEVELS for _ in range(count)]
    return [ENCODING.table(figures(rng, 1.0), score) for score in scores], ENCODING.slots(figures(rng, part))


def figures(rng: random.Random, part: float) -> Figures:
    return Figures(**{resource.name: int(resource.maximum * part * rng.random() ** 0.3) for resource in ENCODING.resources})


async def test_one_small_key_set_serves_them_all(epoch: Epochs) -> None:
    material = epoch.ceremony.material
    assert [circuit.name for circuit in material.circuits] == [spec.name for spec in SPECS]
    assert len(material.evaluation_keys) < 30_000_000
    assert epoch.evaluator.child_rss_bytes < 600 << 20


@pytest.mark.parametrize("spec", SPECS, ids=lambda spec: spec.name)
async def test_every_circuit_is_its_reference(epoch: Epochs, spec: CircuitSpec) -> None:
    rng = random.Random(f"{SEED} {spec.name}")
    print(f"seed {SEED}")
    placed = 0
    for number in range(SOAK or (2 if spec in RELEASED else CASES.get(spec.candidates, 2))):
        tables, slots = case(rng, number, spec)
        bits = await epoch.bits(spec, tables, slots)
        assert bits == clear.reference(spec, tables, slots), f"case {number}"
        placed += len(decision.order_of(spec.shape, bits, len(tables))) > 0
    assert placed > 0
