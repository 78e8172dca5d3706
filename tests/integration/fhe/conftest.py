"""Real key epochs of 2 of 3 for all tests here: one with orders, and one that seals its marks. Evaluators are child processes."""

import asyncio
import fcntl
import os
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
import pytest_asyncio

from tests.integration.fhe.answers import SLOTS_ASKED, answers
from tests.integration.fhe.circuits import JOINT, OF_FOUR, SEALED, SOAK
from tests.integration.fhe.dealt import Dealt
from tests.integration.fhe.joint import deal_among
from veil.base.types import Epoch, Secret
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encryption import selection
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.material import EpochMaterial


@dataclass(frozen=True)
class World:
    """The epoch and its holders; ``raw`` encrypts what no honest Encryptor would."""

    ceremony: Dealt
    encryptor: PublicKeyEncryptor
    decryptors: dict[int, ThresholdDecryptor]
    combiner: ThresholdCombiner
    key: PublicKey

    def open(self, result: bytes, members: Sequence[int] = (1, 3)) -> list[int]:
        partials = {member: self.decryptors[member].partial(result, members) for member in members}
        return self.combiner.open(result, members, partials).bits

    def raw_telemetry(self, level: int, finer: int = 0) -> bytes:
        return selection.encrypt_table(self.key, answers(level, finer))

    def raw_demand(self) -> bytes:
        return selection.encrypt_demand(self.key, SLOTS_ASKED)


def dealt_once(directory: Path, name: str, circuits: tuple[CircuitSpec, ...], parameters: str, dealers: int) -> Dealt:
    """One epoch for all processes that have ``directory``: the first of them makes it."""
    kept = directory / name
    with (directory / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not kept.exists():
            made = asyncio.run(deal_among(dealers, Epoch(1), circuits=circuits, parameters=parameters))
            kept.write_bytes(frames.pack([made.material.to_bytes(), *(share.reveal() for share in made.shares)]))
    material, *shares = frames.unpack(kept.read_bytes())
    return Dealt(EpochMaterial.from_bytes(material), tuple(map(Secret, shares)), dealers)


def world_of(
    factory: pytest.TempPathFactory, name: str, circuits: tuple[CircuitSpec, ...], parameters: str, dealers: int
) -> World:
    own = factory.getbasetemp()
    ceremony = dealt_once(own.parent if "PYTEST_XDIST_WORKER" in os.environ else own, name, circuits, parameters, dealers)
    material = ceremony.material
    return World(
        ceremony=ceremony,
        encryptor=PublicKeyEncryptor(material.public_key, material.encoding),
        decryptors={member: ThresholdDecryptor(share) for member, share in enumerate(ceremony.shares, 1)},
        combiner=ThresholdCombiner(material.public_key, material.threshold),
        key=PublicKey.from_bytes(material.public_key),
    )


@pytest.fixture(scope="session")
def world(tmp_path_factory: pytest.TempPathFactory) -> World:
    return world_of(tmp_path_factory, "epoch", OF_FOUR, "plain", 2 if JOINT else 1)


@pytest.fixture(scope="session", params=["plain", "flooded"] if SOAK else ["plain"])
def sealed_world(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> World:
    dealers = {"plain": 5, "flooded": 3}[request.param] if JOINT else 1
    return world_of(tmp_path_factory, f"sealed-epoch-{request.param}", SEALED, request.param, dealers)


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def sealed_evaluator(sealed_world: World) -> AsyncIterator[ChildEvaluator]:
    running = ChildEvaluator(sealed_world.ceremony.material)
    await running.start()
    yield running
    await running.close()


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def evaluator(world: World) -> AsyncIterator[ChildEvaluator]:
    running = ChildEvaluator(world.ceremony.material)
    await running.start()
    yield running
    await running.close()
