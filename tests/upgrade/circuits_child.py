"""Deals an epoch, or evaluates all circuits of one, with the release that PYTHONPATH names: so it finds modules by several names.

    circuits_child.py deal FOLDER PARAMETERS DEALERS CIRCUITS
    circuits_child.py evaluate FOLDER
    circuits_child.py evaluate-thin FOLDER

CIRCUITS is a list of the arguments of CircuitSpec, in JSON. With 0 DEALERS this process makes the keys, because compiling many
circuits can outlast a ceremony's deadline. An evaluation prints the digest of each circuit's result.
"""

import asyncio
import contextlib
import dataclasses
import hashlib
import importlib
import inspect
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

HEAD_BYTES = 256
"""A vector says what it is in fewer bytes than this."""

THIN_ROWS, THIN_WORDS = 40, 2
"""A thin key switching key has so many rows, with so many words of a mask, and else zeros. These take no memory, and a bootstrap
skips them."""


def module(*names: str) -> Any:
    """Imports the first of ``names`` that the release has. From 0.10.0 on they are inside a part."""
    *others, last = (f"veil.{part}{name}" for part in ("secrecy.", "base.", "") for name in names)
    for name in others:
        with contextlib.suppress(ModuleNotFoundError):
            return importlib.import_module(name)
    return importlib.import_module(last)


frames = module("fhe.frames")
CircuitSpec = module("fhe.circuits.spec").CircuitSpec
default_encoding = module("fhe.encoding").default_encoding
EpochMaterial = module("fhe.material").EpochMaterial
Identity = module("identity").Identity
files = module("node.epoch_files", "ceremony.epoch_files")
publication = module("node.publication", "ceremony.publication")


async def deal(folder: Path, parameters: str, dealers: int, circuits: tuple[CircuitSpec, ...]) -> None:
    ceremony, peers = module("fhe.ceremony", "fhe.keys.ceremony"), [Identity.generate().peer_id for _ in range(3)]
    if dealers > 1:
        from tests.integration.fhe.joint import deal_jointly

        joint = await deal_jointly(1, circuits=circuits, dealers=dealers, parameters=parameters)
        result = ceremony.CeremonyResult(joint.material, (b"1", b"2", b"3"))
    elif dealers == 0:
        hold = module("fhe.keys.ceremony_child").hold
        made, *_ = hold(module("fhe.keys.ceremony_plan").make_plan(1, 3, 2, circuits, parameters), default_encoding())
        material = dataclasses.replace(EpochMaterial.from_bytes(made), classes=(bytes(32),))
        result = ceremony.CeremonyResult(material, (b"1", b"2", b"3"))
    else:
        members = {"members": 3} if "members" in inspect.signature(ceremony.hold_ceremony).parameters else {"committee": peers}
        result = await ceremony.hold_ceremony(1, **members, threshold=2, circuits=circuits, parameters=parameters)
    files.save_epoch(folder, *publication.publication(result, peers))


def material_in(folder: Path) -> Any:
    epoch, store = files.load_epoch(folder)
    return publication.material_of(epoch, {digest: store.read(digest) for digest in publication.material_digests(epoch)})


def questions(material: Any) -> Iterator[tuple[str, bytes, list[bytes | None]]]:
    """Each place has another ciphertext of anything, and one of every second circuit is empty.

    Every entry of a table changes the bytes of every look-up in it, so one question shows any difference.
    """
    demand, honest, *_ = frames.unpack(material.known_input)
    for number, circuit in enumerate(material.circuits):
        tails = (hashlib.shake_256(bytes([place])).digest(len(honest) - HEAD_BYTES) for place in range(circuit.candidates))
        telemetry: list[bytes | None] = [honest[:HEAD_BYTES] + tail for tail in tails]
        if number % 2 and circuit.candidates > 2:
            telemetry[1] = None
        yield circuit.name, demand, telemetry


async def evaluate(material: Any) -> None:
    """As a member does: an evaluator starts only if its known answer is the epoch's."""
    evaluator = module("fhe.evaluator", "fhe.evaluation.evaluator").ChildEvaluator(material, evaluate_deadline_s=300.0)
    await evaluator.start()
    try:
        for question in questions(material):
            print(question[0], (await evaluator.evaluate(*question)).digest.hex())
    finally:
        await evaluator.close()


def evaluate_thin(material: Any) -> None:
    """The results open to nothing, but still depend on every step of a circuit."""
    expansion = module("fhe.evaluation.expansion")
    fourier_plan = module("fhe.evaluation.fourier_plan")
    EpochCircuits = module("fhe.evaluation.epoch_circuits").EpochCircuits

    def thin(*arguments: Any) -> Any:
        rows = whole(*arguments)
        kept, words = np.zeros(rows.shape, rows.dtype), [*range(THIN_WORDS), -1]
        kept[:THIN_ROWS, words] = rows[:THIN_ROWS, words]
        return kept

    whole, expansion.keyswitch_key = expansion.keyswitch_key, thin
    has_engines = "engines" in inspect.signature(EpochCircuits).parameters
    circuits = EpochCircuits(material, *([module("fhe.evaluation.engines").load_engines()] if has_engines else []))
    pins_itself = bool(inspect.signature(fourier_plan.pinned).parameters)
    with contextlib.nullcontext() if pins_itself else fourier_plan.pinned():
        for question in questions(material):
            print(question[0], hashlib.sha256(circuits.evaluate(*question)[0]).hexdigest())


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["deal", folder, parameters, dealers, circuits]:
            asyncio.run(deal(Path(folder), parameters, int(dealers), tuple(CircuitSpec(*one) for one in json.loads(circuits))))
        case ["evaluate", folder]:
            asyncio.run(evaluate(material_in(Path(folder))))
        case ["evaluate-thin", folder]:
            evaluate_thin(material_in(Path(folder)))
        case other:
            sys.exit(f"not understood: {other}")
