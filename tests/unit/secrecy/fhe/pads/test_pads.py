"""Pads: a difference under one is a ciphertext of the table; a batch is taken if its maker knows what is in it, and only then."""

import math
from dataclasses import replace

import msgspec
import numpy as np
import pytest

from bench.parameters.pad_noise import noise_max
from tests.unit.secrecy.fhe.committee import KEY, SECRET
from tests.unit.secrecy.fhe.pads.verifier import Answer, accepts, accepts_batch
from veil.base.types import Figures
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.encryption import publickey, ring, vectors
from veil.secrecy.fhe.encryption.openings import PadOpenings
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.pads import blinding, parameters, proof
from veil.secrecy.fhe.pads.batch import BATCH_BYTES, OwnBatch, check, make
from veil.secrecy.fhe.pads.difference import DIFFERENCE_BYTES, add, difference
from veil.secrecy.fhe.pads.proof import PadProof

OWN = b"cluster|node"
SEED = 8


@pytest.fixture(scope="module")
def made() -> OwnBatch:
    return make(KEY, OWN)


def phases(vector: bytes) -> np.ndarray:
    mask, body = vectors.open_telemetry(vector, KEY.name)
    return body - ring.negacyclic_product(mask, SECRET)


@pytest.mark.long(in_ci=True)
def test_a_difference_under_a_pad_is_a_ciphertext_of_the_table(made: OwnBatch) -> None:
    encoding = default_encoding()
    for place, cpu_milli in enumerate((0, 700, 64_000)):
        figures = Figures(cpu_milli=cpu_milli, memory_bytes=cpu_milli << 22, disk_bytes=1 << 40, gpu_count=place)
        table = encoding.table(figures, None)
        sent = difference(table, made.tables[place])
        assert len(sent) == DIFFERENCE_BYTES == 1280
        found = phases(add(made.pads[place], KEY.name, sent))
        noise = (found - vectors.encode(table)).view(np.int64)
        assert np.abs(noise).max() < 2**39, "that of rounding to 32 bits"


def test_a_difference_can_be_any_whatever_the_table(made: OwnBatch) -> None:
    """Each value of a slot of the pad gives another difference: uniform pads make uniform differences."""
    assert set(np.unique(made.tables)) == set(range(32))
    pads = np.repeat(np.arange(32, dtype=np.uint8), vectors.DIMENSION).reshape(32, -1)
    for value in (0, 5, 15):
        sent = {difference(np.full(vectors.DIMENSION, value, dtype=np.uint8), pad) for pad in pads}
        assert len(sent) == 32


def test_a_difference_of_another_length_is_refused(made: OwnBatch) -> None:
    for sent in (b"", bytes(DIFFERENCE_BYTES - 1), bytes(DIFFERENCE_BYTES + 1)):
        with pytest.raises(CiphertextInvalid):
            add(made.pads[0], KEY.name, sent)


@pytest.mark.long
def test_both_verifiers_take_an_honest_batch(made: OwnBatch) -> None:
    assert check(KEY, OWN, made.content) == made.pads
    assert accepts_batch(KEY.to_bytes(), OWN, made.content)


@pytest.mark.long(in_ci=True)
def test_a_batch_counts_for_its_maker_and_its_key_alone(made: OwnBatch) -> None:
    others = publickey.generate(SECRET, 2.0**-49.9, 3)
    for key, context in ((KEY, b"cluster|another"), (others, OWN)):
        with pytest.raises(CiphertextInvalid):
            check(key, context, made.content)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("at", [0, 6, 20, 32, 4_000_000, 6_291_488, 6_291_520, 7_340_096, 10_485_824, BATCH_BYTES - 1])
def test_one_changed_byte_anywhere_is_noticed(made: OwnBatch, at: int) -> None:
    """In the header, the pads, the seed, each part of the answers."""
    changed = bytearray(made.content)
    changed[at] ^= 1
    with pytest.raises(CiphertextInvalid):
        check(KEY, OWN, bytes(changed))


def test_a_batch_of_another_length_is_refused(made: OwnBatch) -> None:
    for content in (b"", made.content[:-1], made.content + b"\0"):
        with pytest.raises(CiphertextInvalid):
            check(KEY, OWN, content)


def small_batch(count: int) -> tuple[np.ndarray, PadOpenings]:
    openings = PadOpenings(
        ring.ternary((count, vectors.DIMENSION)),
        ring.gaussian((count, 2, vectors.DIMENSION), KEY.deviation).view(np.int64),
        ring.uniform((count, vectors.DIMENSION), 4) + 16,
    )
    exact = openings.encrypt(KEY)
    sent = exact & ~np.uint64(0xFFFF)
    return sent, replace(openings, errors=openings.errors + (sent - exact).view(np.int64))


def second_opinion(pads: np.ndarray, shown: PadProof) -> bool:
    answers = [
        Answer(r.tolist(), errors[0].tolist(), errors[1].tolist(), table.tolist())
        for r, errors, table in zip(shown.answers.r, shown.answers.errors, shown.answers.tables, strict=True)
    ]
    return accepts(KEY.to_bytes(), OWN, [(pad[0].tolist(), pad[1].tolist()) for pad in pads], shown.seed, answers)


@pytest.mark.long(in_ci=True)
def test_a_pad_with_a_bit_of_the_key_gets_by_once_in_two_to_the_rows(monkeypatch: pytest.MonkeyPatch) -> None:
    """With two rows instead of 128: when the challenge leaves it out of both. The two verifiers agree each time."""
    monkeypatch.setattr(proof, "ROWS", 2)
    pads, openings = small_batch(8)
    pads[3, 0, :1] += np.uint64(1 << 59)  # slot 0 is less by the first bit of the key
    taken = []
    while len(set(taken)) < 2:
        shown = proof.prove(KEY, OWN, pads, openings)
        is_left_out = not proof._matrix(shown.seed, len(pads))[:, 3].any()
        taken.append(proof.is_sound(KEY, OWN, pads, shown))
        assert taken[-1] == is_left_out == second_opinion(pads, shown)
        assert len(taken) < 150, "one of four tries should get by"


@pytest.mark.long(in_ci=True)
def test_both_verifiers_refuse_the_same_malformed_proofs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Any part changed by any amount, and answers at and past the bounds."""
    print(f"seed {SEED}")
    generator = np.random.default_rng(SEED)
    monkeypatch.setattr(proof, "ROWS", 2)
    pads, openings = small_batch(8)
    shown = proof.prove(KEY, OWN, pads, openings)
    assert proof.is_sound(KEY, OWN, pads, shown)
    assert second_opinion(pads, shown)
    answers = shown.answers
    for trial in range(12):
        place = (int(generator.integers(2)), int(generator.integers(vectors.DIMENSION)))
        step = int(generator.choice([-(2**40), -1, 1, 7, 2**26]))
        r, errors, tables, changed = answers.r.copy(), answers.errors.copy(), answers.tables.copy(), pads.copy()
        match trial % 4:
            case 0:
                r[place] += step
            case 1:
                errors[place[0], trial % 2, place[1]] += step
            case 2:
                tables[place] = (tables[place] + 1) % 32
            case 3:
                changed[place[0], trial // 4 % 2, place[1] :][:1] += np.uint64(1 << int(generator.integers(16, 64)))
        other = PadProof(shown.seed, PadOpenings(r, errors, tables))
        assert not proof.is_sound(KEY, OWN, changed, other)
        assert not second_opinion(changed, other)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("sign", [-1, 1])
@pytest.mark.parametrize(
    ("part", "log2", "kept"),
    [
        ("r", parameters.R_LOG2, parameters.R_SUM),
        ("mask", parameters.MASK_ERROR_LOG2, parameters.ERROR_SUM),
        ("body", parameters.BODY_ERROR_LOG2, parameters.ERROR_SUM),
    ],
)
def test_answers_too_close_to_the_bounds_are_refused_however_right(
    monkeypatch: pytest.MonkeyPatch, part: str, log2: int, kept: int, sign: int
) -> None:
    """A maker that publishes what it should have thrown away, and one whose pads have errors that are too large."""
    monkeypatch.setattr(proof, "ROWS", 2)
    pads, openings = small_batch(8)
    bound = (1 << log2) - kept
    for number, is_taken in ((bound - 1 if sign > 0 else -bound, True), (bound if sign > 0 else -bound - 1, False)):
        blinds = blinding.WIDE.draw(proof.ROWS)
        blinds = PadOpenings(blinds.r // 2, blinds.errors // 2, blinds.tables)
        target = {"r": blinds.r[0], "mask": blinds.errors[0, 0], "body": blinds.errors[0, 1]}[part]
        target[5] = number
        nothing = PadOpenings(openings.r * 0, openings.errors * 0, openings.tables * 0)
        zeros = pads * np.uint64(0)
        statement = proof._statement(KEY, OWN, zeros)
        shown = PadProof(proof._seed(statement, blinds.encrypt(KEY)), blinds)
        assert (nothing.encrypt(KEY) == zeros).all()
        assert proof.is_sound(KEY, OWN, zeros, shown) is is_taken
        assert second_opinion(zeros, shown) is is_taken


def test_the_figures_are_those_that_the_argument_needs() -> None:
    """docs/internals/pads.md derives each of them."""
    degree, rows = vectors.DIMENSION, parameters.ROWS
    own = KEY.deviation * 2.0**64
    summed = math.sqrt(parameters.PADS * (own**2 + 4.0 ** (64 - parameters.PAD_BITS) / 12))
    assert 20 * summed < parameters.ERROR_SUM
    assert parameters.R_SUM == parameters.PADS
    kept = rows * degree * math.log1p(-parameters.R_SUM / 2.0**parameters.R_LOG2)
    kept += sum(rows * degree * math.log1p(-parameters.ERROR_SUM / 2.0**log2) for log2 in blinding._ERROR_LOG2)
    assert 2.6 < math.exp(-kept) < 2.8, "tries for a proof"
    assert (1 - math.exp(kept)) ** parameters.TRIES_MAX < 2.0**-190

    noise = noise_max(KEY)
    error = np.abs((KEY.b - ring.negacyclic_product(KEY.a, SECRET)).view(np.int64)).sum()
    assert 2.0 ** (parameters.R_LOG2 + 1) * error + 2.0 ** (parameters.MASK_ERROR_LOG2 + 1) * SECRET.sum() < noise < 2**54.2
    deviations = 9.2  # of what a look-up reads are 2^58: p_error 2^-64
    assert math.erfc(deviations / math.sqrt(2)) < 2.0**-64
    left = deviations * (1 - 4 * noise / 2**58)
    assert math.erfc(left / math.sqrt(2)) < 2.0**-34

    # Ring-SIS: the shortest second opening, against the lattice of all (u, v) with a u + v = 0 modulo 2^64
    length = math.sqrt(2 * degree) * 2.0 ** ((parameters.R_LOG2 + parameters.MASK_ERROR_LOG2 + 4) / 2)
    root_hermite = (length / 2.0**32) ** (1 / (2 * degree))
    assert root_hermite < 1.0021


def test_an_epochs_encoding_says_whether_it_has_pads(made: OwnBatch) -> None:
    """Others are the same text as ever, so that epochs of earlier versions keep their digests."""
    plain = default_encoding()
    padded = msgspec.structs.replace(plain, telemetry="pads")
    assert b"telemetry" not in plain.to_json()
    assert not PublicKeyEncryptor(KEY.to_bytes(), plain.to_json()).uses_pads
    encryptor = PublicKeyEncryptor(KEY.to_bytes(), padded.to_json())
    assert encryptor.uses_pads
    free = Figures(cpu_milli=900, memory_bytes=1 << 32, disk_bytes=1 << 40, gpu_count=0)
    vector = encryptor.add(made.pads[4], encryptor.difference(made.tables[4], free, 0.2))
    encryptor.check_telemetry(vector)
    read = (phases(vector) + np.uint64(1 << 58)) >> np.uint64(59)
    assert read.tolist() == padded.table(free, 0.2).tolist()
