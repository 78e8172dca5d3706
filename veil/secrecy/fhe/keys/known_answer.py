"""Runs a known-answer test on a new key epoch, so that a ceremony publishes no epoch that does not work.

The test is one fixed placement decision, the *question*: a minimal demand, and a table for each candidate
(:mod:`veil.secrecy.fhe.encoding`). Its encryption is the epoch's *known input*, and the result of evaluating that is the *known
answer*. A member later uses its evaluator only if that computes the same result.
"""

from veil.base.types import Digest, Figures
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.encoding import FINER_SHIFT, Encoding, Table, parse_encoding
from veil.secrecy.fhe.encryption import selection
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation import evaluator, installed
from veil.secrecy.fhe.evaluation.evalchild import EvalChild
from veil.secrecy.fhe.levels import FINER_LEVELS, LEFT_OVER_LEVELS
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.ports import EngineChoice

DEADLINE_S = evaluator.START_DEADLINE_S + evaluator.EVALUATE_DEADLINE_S
""":func:`known_answer` takes at most this long."""


def known_question(encoding: Encoding, candidates: int) -> tuple[tuple[int, ...], list[Table]]:
    """Returns the question in the clear: the slots that the demand selects, and each candidate's table.

    The candidates have rising levels, and the last has no room. Exactly one is best, so that no tie has to be broken.
    """
    slots = encoding.slots(Figures(**dict.fromkeys(Figures.__slots__, 1)))
    tables = [encoding.padding() for _ in range(candidates)]
    for place, table in enumerate(tables[:-1]):
        table[list(slots)] = 0
        level_slot = slots[0]
        table[level_slot] = min(place, LEFT_OVER_LEVELS - 1)
        table[level_slot + FINER_SHIFT] = place % FINER_LEVELS
    return slots, tables


def known_input(public: PublicKey, encoding: Encoding, candidates: int, seed: bytes = b"") -> bytes:
    """Returns the encrypted question. The same ``seed`` gives the same bytes; without one, the encryption is fresh."""

    def encrypt(place: int, table: Table) -> bytes:
        return selection.encrypt_table(public, table, seed and seed + place.to_bytes(2, "big"))

    slots, tables = known_question(encoding, candidates)
    demand_is_table = encoding.demands == "pads"
    demand = encrypt(0, selection.selecting(slots)) if demand_is_table else selection.encrypt_demand(public, slots, seed)
    return frames.pack([demand, *(encrypt(place, table) for place, table in enumerate(tables, 1))])


def right_bits(material: EpochMaterial) -> list[int]:
    """Returns the bits that the result of the known input must open to."""
    spec = material.circuits[0]
    slots, tables = known_question(parse_encoding(material.encoding), spec.candidates)
    return clear.reference(spec, tables, slots)


async def known_answer(material: EpochMaterial) -> tuple[Digest, bytes]:
    """Evaluates the known input in a child process, with Concrete if it is installed. Returns the result's digest and bytes.

    Raises FheUnavailable, DeadlineExceeded.
    """
    engine: EngineChoice = "concrete" if installed.concrete_exists() else "kernel"
    child = await EvalChild.spawn(material, deadline_s=DEADLINE_S, memory_limit_bytes=evaluator.MEMORY_LIMIT_BYTES, engine=engine)
    await child.kill()
    return child.known_answer_digest, child.known_answer
