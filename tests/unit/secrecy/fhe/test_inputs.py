"""What a circuit reads: the selected values, as they were sent or re-randomised, and what a sender can choose of their errors."""

import hashlib
import math
from functools import cache

import numpy as np
import pytest
from msgspec import structs

from veil.secrecy.fhe.circuits import layout
from veil.secrecy.fhe.encoding import FINER_SHIFT, SLOTS, default_encoding, parse_encoding
from veil.secrecy.fhe.encryption import repeatable, ring, selection, vectors
from veil.secrecy.fhe.encryption.publickey import SQUARE_SHIFTS, PublicKey
from veil.secrecy.fhe.evaluation.inputs import CircuitInputs

N = vectors.DIMENSION
ASKED = (17, 900, 1000)
BOTH = ("level", "finer")


def drawn(name: str, count: int, below: int) -> np.ndarray:
    """The same numbers on every machine and with every numpy."""
    return (np.frombuffer(hashlib.shake_256(name.encode()).digest(4 * count), "<u4").astype(np.int64)) % below


SECRET = drawn("secret", N, 2)


def fixed_key() -> PublicKey:
    """A public key as the ceremony makes it, with errors from a seed."""
    blank = PublicKey(1, 2.0**-49.95, bytes(32), np.zeros(N, np.uint64))
    masks = np.stack([blank.a, *blank.square_masks])
    errors = (drawn("errors", 3 * N, 1 << 16) - (1 << 15)).reshape(3, N).view(np.uint64)
    b, *zeros = np.stack([ring.negacyclic_product(mask, SECRET) for mask in masks]) + errors
    signs = 2 * SECRET - 1
    square = ring.negacyclic_product(signs.view(np.uint64), signs) << np.array(SQUARE_SHIFTS, np.uint64)[:, None]
    return PublicKey(1, blank.deviation, blank.seed, b, np.stack(zeros) + square)


KEY = fixed_key()
ENCODINGS = {kind: structs.replace(default_encoding(), inputs=kind) for kind in ("as-sent", "rerandomised")}
AS_SENT, RERANDOMISED = (CircuitInputs(KEY, encoding) for encoding in ENCODINGS.values())


@cache
def pad(name: str) -> ring.Polynomial:
    return repeatable.zeros(KEY, 1, name.encode())[0]


def under_pad(name: str, table: np.ndarray) -> bytes:
    mask, body = pad(name)
    return vectors.pack_telemetry(KEY.name, np.stack([mask, body + vectors.encode(table)]))


def telemetry(name: str, level: int, finer: int = 0) -> bytes:
    table = np.zeros(SLOTS, np.uint8)
    table[ASKED[0]], table[ASKED[0] + FINER_SHIFT] = level, finer
    return under_pad(name, table)


DEMANDS = {"rows": selection.encrypt_demand(KEY, ASKED, bytes(32)), "table": under_pad("demand", selection.selecting(ASKED))}
DEMAND = DEMANDS["table"]
SENT = [telemetry("a", 3, 1), None, telemetry("b", 0, 4)]


def phases(rows: np.ndarray) -> np.ndarray:
    return (rows[..., -1] - rows[..., :-1] @ SECRET.astype(np.uint64)).view(np.int64)


def added(demand: bytes, sent: list[bytes | None]) -> np.ndarray:
    """What re-randomising adds: (inputs, places, N + 1)."""
    return np.array(RERANDOMISED.rows(demand, sent, BOTH, 4)) - np.array(AS_SENT.rows(demand, sent, BOTH, 4))


@pytest.mark.parametrize("inputs", [AS_SENT, RERANDOMISED], ids=list(ENCODINGS))
@pytest.mark.parametrize("form", DEMANDS)
def test_rows_hold_what_the_demand_selects(inputs: CircuitInputs, form: str) -> None:
    values = np.rint(phases(np.array(inputs.rows(DEMANDS[form], SENT, BOTH, 4))) / 2.0**59)
    empty = layout.PADDING["level"]
    assert values.tolist() == [[3, empty, 0, empty], [1, 0, 4, 0]]


@pytest.mark.parametrize(
    ("kind", "form", "digest"),
    [
        ("as-sent", "rows", "8b881a305e1e34a4f419a20ecab21c86"),
        ("as-sent", "table", "98eb10b34b78a9d91f667e4342fa1622"),
        ("rerandomised", "rows", "b0032a56e3d18db37270bc3bb50d1b9d"),
        ("rerandomised", "table", "677794eb18ea3f1f25b0bb18f56997d5"),
    ],
)
def test_every_version_and_machine_makes_the_same_rows(kind: str, form: str, digest: str) -> None:
    """Members compare results byte by byte. Version 0.4.0 made the digests of ``as-sent``."""
    rows = CircuitInputs(KEY, ENCODINGS[kind]).rows(DEMANDS[form], SENT, BOTH, 4)
    assert hashlib.sha256(np.array(rows, "<u8").tobytes()).hexdigest()[:32] == digest


def test_only_an_encoding_that_rerandomises_mentions_it() -> None:
    assert b"inputs" not in default_encoding().to_json()
    assert parse_encoding(ENCODINGS["rerandomised"].to_json()).inputs == "rerandomised"


def test_each_taken_place_and_input_gets_its_own_encryption_of_nothing() -> None:
    zeros = added(DEMAND, [SENT[0], None, SENT[0]])
    assert not zeros[:, [1, 3]].any()
    taken = zeros[:, [0, 2]].reshape(4, N + 1)
    assert len({row.tobytes() for row in taken}) == 4
    assert all(row.any() for row in taken)
    assert np.abs(phases(taken)).max() < 1 << 24


def test_what_is_added_depends_on_the_demand_and_on_all_telemetry() -> None:
    first, _, last = SENT
    rounds = [
        (DEMAND, SENT),
        (DEMANDS["rows"], SENT),
        (DEMAND, [first, None, telemetry("b", 0, 5)]),
        (DEMAND, [telemetry("a", 3, 2), None, last]),
        (DEMAND, [first, last]),
        (DEMAND, [first]),
    ]
    assert len({added(demand, sent)[0, 0].tobytes() for demand, sent in rounds}) == len(rounds)
    assert np.array_equal(added(DEMAND, [*SENT, None]), added(DEMAND, SENT))


class LookUpInput:
    """Does to a row what TFHE does before a look-up: switches it to a short key, and rounds every word to 12 bits."""

    SHORT, LEVELS, BASE_BITS = 806, 5, 3
    NOISE = math.sqrt(1.385e-11) * 2.0**32

    def __init__(self) -> None:
        """Makes the highest 32 bits of a key-switching key, so that doubles compute with it exactly."""
        random = np.random.RandomState(5)  # its stream is the same in every numpy
        self._short = drawn("short", self.SHORT, 2)
        masks = np.floor(random.random_sample((N * self.LEVELS, self.SHORT)) * 2.0**32)
        lifted = (SECRET[:, None] * 2.0 ** (32 - self.BASE_BITS * np.arange(1, self.LEVELS + 1))).ravel()
        bodies = masks @ self._short + lifted + np.rint(random.normal(0, self.NOISE, len(masks)))
        self._switching = np.column_stack([masks, bodies % 2.0**32])

    def predicted(self, rows: np.ndarray) -> np.ndarray:
        """What a sender expects the errors to be, knowing only that half of the key's bits are ones."""
        steps = self._steps(rows)
        rounding = np.rint(steps) - steps
        return rounding[:, -1] - rounding[:, :-1].sum(axis=1) / 2

    def errors(self, rows: np.ndarray) -> np.ndarray:
        """The errors of rows that hold 0, in steps of the rounding. From 64 on a look-up goes wrong."""
        rounded = np.rint(self._steps(rows))
        return (rounded[:, -1] - rounded[:, :-1] @ self._short + 2048) % 4096 - 2048

    def _steps(self, rows: np.ndarray) -> np.ndarray:
        dropped, half = 64 - self.LEVELS * self.BASE_BITS, 1 << (self.BASE_BITS - 1)
        rest = ((rows[:, :-1] + np.uint64(1 << (dropped - 1))) >> np.uint64(dropped)).astype(np.int64)
        digits = np.empty((len(rows), N, self.LEVELS))
        for level in reversed(range(self.LEVELS)):
            digit = (rest + half) % (2 * half) - half
            digits[:, :, level], rest = digit, (rest - digit) >> self.BASE_BITS
        switched = -(digits.reshape(len(rows), -1) @ self._switching)
        switched[:, -1] += rows[:, -1] >> np.uint64(32)
        return switched / 2.0**20


def error_of_picked_tables(inputs: CircuitInputs, look_up: LookUpInput) -> float:
    """A sender tries tables that differ where the demand does not look, beside its guess of the other candidate's telemetry, and
    keeps those with the largest predicted error. Returns their mean error in rounds with the other's true telemetry."""
    tables = drawn("tries", 240 * SLOTS, 32).reshape(-1, SLOTS)
    tables[:, list(ASKED)] = 0
    tries = [under_pad("sender", table) for table in tables]

    def own_row(own: bytes, other: bytes) -> np.ndarray:
        return inputs.rows(DEMAND, [own, other], ("level",), 2)[0][0]

    guess, true = telemetry("guessed", 2), telemetry("honest", 2)
    picked = look_up.predicted(np.stack([own_row(own, guess) for own in tries])).argsort()[-24:]
    return float(look_up.errors(np.stack([own_row(tries[one], true) for one in picked])).mean())


@pytest.mark.long
def test_inputs_picked_for_their_rounding_error_lose_their_bias() -> None:
    """An error has a deviation of 7 steps, so the mean of 24 unbiased ones has 1.4. The best tenth of tries is off by 7."""
    look_up = LookUpInput()
    assert error_of_picked_tables(AS_SENT, look_up) > 5
    assert abs(error_of_picked_tables(RERANDOMISED, look_up)) < 3
