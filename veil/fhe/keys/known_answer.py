"""Runs a known-answer test on a new key epoch, so that a ceremony publishes no epoch that does not work.

The question's encryption is the epoch's *known input*. The digest of its result is the determinism class of an evaluator.
"""

from collections import Counter

from veil.errors import FheUnavailable
from veil.fhe import frames
from veil.fhe.circuits import clear
from veil.fhe.encoding import FINER_SHIFT, Encoding, Table, parse_encoding
from veil.fhe.encryption import selection
from veil.fhe.encryption.publickey import PublicKey
from veil.fhe.evaluation import evaluator
from veil.fhe.evaluation.evalchild import EvalChild
from veil.fhe.levels import FINER_LEVELS, LEFT_OVER_LEVELS
from veil.fhe.material import EpochMaterial
from veil.types import Digest, Figures

CLASS_PROBES = 5
"""At most this many evaluators are started to find the common class: one is enough where the Fourier plan is pinned."""

CLASS_MAJORITY = 2
"""No more evaluators are started once this many agree."""

DEADLINE_S = CLASS_PROBES * (evaluator.START_DEADLINE_S + evaluator.EVALUATE_DEADLINE_S)
""":func:`common_class` takes at most this long."""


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


async def common_class(material: EpochMaterial) -> tuple[Digest, bytes]:
    """Returns the class that most of a few evaluators are in, and that class's known answer. Raises FheUnavailable,
    DeadlineExceeded."""
    seen: Counter[Digest] = Counter()
    results: dict[Digest, bytes] = {}
    demand, *telemetry = frames.unpack(material.known_input)
    for _ in range(CLASS_PROBES):
        child = await EvalChild.spawn(
            material, deadline_s=evaluator.START_DEADLINE_S, memory_limit_bytes=evaluator.MEMORY_LIMIT_BYTES
        )
        try:
            if child.known not in results:
                done = await child.evaluate(material.circuits[0].name, demand, telemetry, evaluator.EVALUATE_DEADLINE_S)
                if done.digest != child.known:
                    raise FheUnavailable("an evaluator does not agree with itself", hint="the machine's memory may be faulty")
                results[child.known] = done.result
            seen[child.known] += 1
        finally:
            await child.kill()
        if child.pinned or seen[child.known] >= CLASS_MAJORITY:
            break
    (known, _), *_ = seen.most_common()
    return known, results[known]
