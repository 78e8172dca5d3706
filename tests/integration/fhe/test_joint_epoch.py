"""An epoch of several dealers on real ciphertexts: members open from their boxes what a decision in clear gives.

``make soak-fhe`` runs the large circuits and the malformed inputs under such keys too, with up to five dealers.
"""

import dataclasses
import random

import numpy as np
import pytest
import pytest_asyncio
from msgspec import structs

from tests.integration.fhe.joint import RERANDOMISED, JointlyDealt, deal_jointly
from tests.integration.fhe.noise import noise_of
from veil.base.types import Epoch, Figures
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption import flooding
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.decryption.threshold import BIT, FIELD, VALUE_BYTES
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.joint import epoch

pytestmark = [pytest.mark.fhe, pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(600)]

SPECS = (CircuitSpec("default", "choose", 4), CircuitSpec("precise", "choose", 4), CircuitSpec("default", "top", 4, 2))
ENCODING = structs.replace(RERANDOMISED, telemetry="pads", demands="pads")
QUORUM = (1, 2, 3)
GIB = 1 << 30
SEED = 39


@pytest_asyncio.fixture(scope="module", loop_scope="module", params=[("plain", 3), ("flooded", 2)], ids=str)
async def dealt(request: pytest.FixtureRequest) -> JointlyDealt:
    parameters, dealers = request.param
    return await deal_jointly(Epoch(4), circuits=SPECS, dealers=dealers, parameters=parameters, encoding=ENCODING)


def figures(rng: random.Random, least: int, most: int) -> Figures:
    cores, memory = rng.randint(least, most), rng.randint(least, most)
    return Figures(cpu_milli=1000 * cores, memory_bytes=2 * memory * GIB, disk_bytes=most * GIB, gpu_count=0)


def partials_of(dealt: JointlyDealt) -> list[bytes]:
    return [epoch.known_partial(share, dealt.result, dealt.dealers) for share in dealt.dealers_shares]


async def test_decisions_under_pads_are_those_in_clear(dealt: JointlyDealt) -> None:
    """Every two of the three members open the same bits. The last demand fits nowhere."""
    print(f"seed {SEED}")
    rng, material = random.Random(SEED), dealt.material
    encryptor = PublicKeyEncryptor(material.public_key, material.encoding)
    made = encryptor.make_pads(b"a node")
    pads = iter(zip(made.tables, encryptor.check_pads(b"a node", made.content), strict=True))
    evaluator, combiner = ChildEvaluator(material), ThresholdCombiner(material.public_key, material.threshold)
    decided, noise = [], []
    await evaluator.start()
    try:
        for spec, demand in [*((spec, figures(rng, 2, 4)) for spec in SPECS), (SPECS[0], figures(rng, 13, 14))]:
            free = [figures(rng, 1, 12) for _ in range(spec.candidates)]
            sent = [encryptor.add(pad, encryptor.difference(own, one, None)) for one, (own, pad) in zip(free, pads, strict=False)]
            own, pad = next(pads)
            done = await evaluator.evaluate(spec.name, encryptor.add(pad, encryptor.ask(own, demand)), sent)
            partials = {member: ThresholdDecryptor(dealt.shares[member - 1]).partial(done.result, QUORUM) for member in QUORUM}
            opened = combiner.open(done.result, QUORUM, partials)
            assert opened.checked
            assert opened.bits == clear.reference(spec, [ENCODING.table(one, None) for one in free], ENCODING.slots(demand))
            decided.append(opened.bits)
            noise += noise_of(dealt.shares, done.result, PublicKey.from_bytes(material.public_key).name, opened.bits)
    finally:
        await evaluator.close()
    assert [bits[-1] for bits in decided] == [0, 0, 0, 1]
    assert all(0 < sum(bits) < len(bits) - 1 for bits in decided[:-1])
    assert np.abs(noise).max() < 10 * 2 ** flooding.output_noise_log2(material.parameters, dealt.dealers)


async def test_a_partial_of_the_known_answer_is_the_same_each_time(dealt: JointlyDealt) -> None:
    """Fresh floods could be averaged out when a dealer resumes."""
    assert partials_of(dealt) == partials_of(dealt)
    assert epoch.is_right(dealt.material, dealt.result, partials_of(dealt))


async def test_the_known_answer_is_wrong_with_any_other_partials(dealt: JointlyDealt) -> None:
    *others, last = partials_of(dealt)
    head, value = last[:-VALUE_BYTES], int.from_bytes(last[-VALUE_BYTES:], "big")
    shifted = [head + ((value + step * BIT) % FIELD).to_bytes(VALUE_BYTES, "big") for step in (-1, 1, 2)]
    malformed = [b"", last[:-1], last + b"\0", bytes(len(last)), head + b"\xff" * VALUE_BYTES, others[0]]
    for partials in [*([*others, wrong] for wrong in shifted + malformed), [last, *others], others, [], [*others, last, last]]:
        assert not epoch.is_right(dealt.material, dealt.result, partials)


async def test_the_known_answer_is_wrong_for_another_circuit(dealt: JointlyDealt) -> None:
    """The partials are honest here: ``choose`` marks one of the question's candidates, and a ``top`` two."""
    other = dataclasses.replace(dealt.material, circuits=dealt.material.circuits[::-1])
    assert not epoch.is_right(other, dealt.result, partials_of(dealt))
