"""Runs a known-answer test on a new key epoch, so that a ceremony publishes no epoch that does not work.

The question's encryption is the epoch's *known input*. An evaluator is used only if it gives the same result.
"""

from veil.fhe import frames
from veil.fhe.circuits import clear
from veil.fhe.encoding import FINER_SHIFT, Encoding, Table, parse_encoding
from veil.fhe.encryption import selection
from veil.fhe.encryption.publickey import PublicKey
from veil.fhe.evaluation import evaluator, installed
from veil.fhe.evaluation.evalchild import EvalChild
from veil.fhe.levels import FINER_LEVELS, LEFT_OVER_LEVELS
from veil.fhe.material import EpochMaterial
from veil.fhe.ports import EngineChoice
from veil.types import Digest, Figures

DEADLINE_S = evaluator.START_DEADLINE_S + evaluator.EVALUATE_DEADLINE_S
""":func:`known_answer` takes at most this long."""


def known_question(encoding: Encoding, candidates: int) -> tuple[tuple[int, ...], list[Table]]:
    """Returns the slots and tables whose encryption is an epoch's known input: candidates of all levels, the last without
    room. One alone is best, so that no tie is broken."""
    slots = encoding.slots(Figures(**dict.fromkeys(Figures.__slots__, 1)))
    tables = [encoding.padding() for _ in range(candidates)]
    for place, table in enumerate(tables[:-1]):
        table[list(slots)] = 0
        table[slots[0]], table[slots[0] + FINER_SHIFT] = min(place, LEFT_OVER_LEVELS - 1), place % FINER_LEVELS
    return slots, tables


def known_input(public: PublicKey, encoding: Encoding, candidates: int, seed: bytes = b"") -> bytes:
    """Returns the encrypted question: the same bytes again for the same ``seed``, and without one a fresh encryption."""

    def encrypted(place: int, table: Table) -> bytes:
        return selection.encrypt_table(public, table, seed and seed + place.to_bytes(2, "big"))

    slots, tables = known_question(encoding, candidates)
    is_table = encoding.demands == "pads"
    demand = encrypted(0, selection.selecting(slots)) if is_table else selection.encrypt_demand(public, slots, seed)
    return frames.pack([demand, *(encrypted(place, table) for place, table in enumerate(tables, 1))])


def right_bits(material: EpochMaterial) -> list[int]:
    """Returns the bits that the result of the known input must open to."""
    spec = material.circuits[0]
    slots, tables = known_question(parse_encoding(material.encoding), spec.candidates)
    return clear.reference(spec, tables, slots)


async def known_answer(material: EpochMaterial) -> tuple[Digest, bytes]:
    """Returns the digest of the known input's result, and that result: Concrete's, where that exists.

    Raises FheUnavailable, DeadlineExceeded.
    """
    engine: EngineChoice = "concrete" if installed.concrete_exists() else "kernel"
    child = await EvalChild.spawn(material, deadline_s=DEADLINE_S, memory_limit_bytes=evaluator.MEMORY_LIMIT_BYTES, engine=engine)
    await child.kill()
    return child.known, child.known_answer
