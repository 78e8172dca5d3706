"""The narrow proof: as sound as the wide one, it tells as little, and what it lets by is quiet enough for products."""

import cmath
import dataclasses
import math
from dataclasses import replace

import numpy as np
import pytest
from msgspec import structs

from bench.parameters.pad_noise import narrow_noise_length
from tests.unit.secrecy.fhe.committee import KEY, SECRET
from tests.unit.secrecy.fhe.pads.verifier import Answer, accepts
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.encryption import product, publickey, ring, vectors
from veil.secrecy.fhe.encryption.openings import PadOpenings, drawn
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.pads import blinding, parameters, proof
from veil.secrecy.fhe.pads.batch import OwnBatch, check, make, remake
from veil.secrecy.fhe.pads.blinding import WIDE, Narrow
from veil.secrecy.fhe.pads.difference import add, difference, lasting_part
from veil.secrecy.fhe.pads.parameters import BOUNDS_128, BOUNDS_132, NarrowBounds, narrow_bounds
from veil.secrecy.fhe.pads.proof import PadProof

OWN = b"cluster|node"
DEGREE = vectors.DIMENSION
NARROW = Narrow(BOUNDS_128)
KEY_132 = publickey.generate(SECRET, 2.0**-48.32, 3)


@pytest.fixture(scope="module")
def made() -> OwnBatch:
    return make(KEY, OWN, NARROW)


@pytest.mark.long(in_ci=True)
def test_members_take_it_and_a_wide_one_is_none(made: OwnBatch) -> None:
    assert check(KEY, OWN, made.content, NARROW) == made.pads
    wide = make(KEY, OWN).content
    for content, kind in ((made.content, WIDE), (wide, NARROW), (wide[:4] + b"\2" + wide[5:], NARROW)):
        with pytest.raises(CiphertextInvalid):
            check(KEY, OWN, content, kind)
    with pytest.raises(CiphertextInvalid):
        check(KEY, b"cluster|another", made.content, NARROW)


@pytest.mark.long(in_ci=True)
def test_an_epoch_whose_demands_are_pads_takes_narrow_proofs_alone(made: OwnBatch) -> None:
    text = structs.replace(default_encoding(), telemetry="pads", demands="pads").to_json()
    assert PublicKeyEncryptor(KEY.to_bytes(), text).check_pads(OWN, made.content) == made.pads
    earlier = structs.replace(default_encoding(), telemetry="pads", demands="repeated").to_json()
    with pytest.raises(CiphertextInvalid):
        PublicKeyEncryptor(KEY.to_bytes(), earlier).check_pads(OWN, made.content)


@pytest.mark.long
def test_keys_of_132_bits_have_bounds_and_a_version_of_their_own(made: OwnBatch) -> None:
    text = structs.replace(default_encoding(), telemetry="pads", demands="pads").to_json()
    encryptor = PublicKeyEncryptor(KEY_132.to_bytes(), text)
    own = encryptor.make_pads(OWN)
    assert encryptor.check_pads(OWN, own.content) == own.pads
    assert (made.content[4], own.content[4]) == (2, 3)
    with pytest.raises(CiphertextInvalid):
        encryptor.check_pads(OWN, own.content[:4] + b"\2" + own.content[5:])


def test_released_epochs_keep_their_bounds() -> None:
    assert narrow_bounds(KEY).deviations == (86_400, 2.752e9, 1.72e10)
    assert narrow_bounds(KEY).waves_max[0] == 5 * math.sqrt(DEGREE) * 86_400


def test_whoever_has_a_pads_seed_makes_it_again(made: OwnBatch) -> None:
    for place in (0, 255):
        pad, table = remake(KEY, made.seeds[place])
        assert pad == made.pads[place]
        assert table.tolist() == made.tables[place].tolist()
    assert len(set(made.seeds)) == 256


def second_opinion(pads: np.ndarray, shown: PadProof) -> bool:
    parts = zip(shown.answers.r, shown.answers.errors, shown.answers.tables, strict=True)
    answers = [Answer(r.tolist(), errors[0].tolist(), errors[1].tolist(), table.tolist()) for r, errors, table in parts]
    sent = [(pad[0].tolist(), pad[1].tolist()) for pad in pads]
    return accepts(KEY.to_bytes(), OWN, sent, shown.seed, answers, bounded=False)


@pytest.mark.long(in_ci=True)
def test_a_pad_with_a_bit_of_the_key_is_found_unless_the_challenge_leaves_it_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """Here with two rows instead of 128, so that one of four gets by. The two verifiers agree each time."""
    monkeypatch.setattr(proof, "ROWS", 2)
    openings = drawn(KEY, tuple(bytes([number]) * 32 for number in range(8)))
    exact = openings.encrypt(KEY)
    pads = exact & ~np.uint64(0xFFFF)
    openings = PadOpenings(openings.r, openings.errors + (pads - exact).view(np.int64), openings.tables)
    pads[3, 0, :1] += np.uint64(1 << 59)
    taken: list[bool] = []
    while len(set(taken)) < 2:
        shown = proof.prove(KEY, OWN, pads, openings, NARROW)
        taken.append(proof.is_sound(KEY, OWN, pads, shown, NARROW))
        is_left_out = not proof._matrix(shown.seed, len(pads))[:, 3].any()
        assert taken[-1] == is_left_out == second_opinion(pads, shown)
        assert len(taken) < 150


@pytest.mark.long(in_ci=True)
def test_answers_do_not_lean_towards_what_they_hide(monkeypatch: pytest.MonkeyPatch) -> None:
    """Blinds alone would, by half of a deviation here: what is thrown away is what evens it out."""
    deviation = BOUNDS_128.deviations[0]
    narrow = Narrow(dataclasses.replace(BOUNDS_128, lengths=(deviation / 2, 1.0, 1.0), widths=(2, 1e9, 1e9)))
    monkeypatch.setattr(blinding, "TAIL", 3.0)
    r = np.zeros((1, DEGREE), np.int64)
    r[0, ::2] = round(deviation / 2 / math.sqrt(DEGREE / 2) * 0.999)
    hidden = PadOpenings(r, np.zeros((1, 2, DEGREE), np.int64), r * 0)
    leaning: dict[bool, list[float]] = {True: [], False: []}
    for _ in range(2500):
        blinds = narrow.draw(1)
        answers = PadOpenings(blinds.r + r, blinds.errors, blinds.tables)
        along = float((answers.r * r).sum()) / deviation / math.sqrt(float((r * r).sum()))
        leaning[narrow.keeps(answers, hidden)].append(along)
    shown = leaning[True]
    print(f"{len(shown)} of 2500 shown, lean {np.mean(shown):.3f}; all of them {np.mean(shown + leaning[False]):.3f}")
    assert abs(np.mean(shown)) < 5 / math.sqrt(len(shown)) < 0.3
    assert np.mean(shown + leaning[False]) > 0.4


@pytest.mark.parametrize("bounds", [BOUNDS_128, BOUNDS_132], ids=["128", "132"])
def test_answers_that_are_a_few_waves_or_too_long_are_refused(bounds: NarrowBounds, monkeypatch: pytest.MonkeyPatch) -> None:
    """However right: errors of one wave would add up where a key or another table has that wave, too."""
    monkeypatch.setattr(proof, "ROWS", 2)
    nothing = np.zeros((8, 2, DEGREE), np.uint64)
    for part, bound in enumerate(bounds.waves_max):
        for amplitude, is_taken in ((0.98, True), (1.02, False)):
            wave = np.rint(2 * bound * amplitude / DEGREE * np.cos(math.pi * 5 * np.arange(DEGREE) / DEGREE)).astype(np.int64)
            r, errors = np.zeros((2, DEGREE), np.int64), np.zeros((2, 2, DEGREE), np.int64)
            (r if part == 0 else errors[:, part - 1])[0] = wave
            answers = PadOpenings(r, errors, np.zeros((2, DEGREE), np.int64))
            seed = proof._seed(proof._statement(KEY, OWN, nothing, Narrow(bounds)), answers.encrypt(KEY))
            assert proof.is_sound(KEY, OWN, nothing, PadProof(seed, answers), Narrow(bounds)) is is_taken


def test_a_proof_holds_for_its_own_version_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """The three versions here have the same bounds, so only the hash tells them apart."""
    monkeypatch.setattr(proof, "ROWS", 2)
    kinds = {version: blinding.Narrow(replace(parameters.BOUNDS_128, version=version)) for version in (2, 3, 4)}
    pads, nothing = np.zeros((8, 2, DEGREE), np.uint64), np.zeros((8, DEGREE), np.int64)
    shown = proof.prove(KEY, OWN, pads, PadOpenings(nothing, pads.view(np.int64), nothing), kinds[3])
    assert [version for version, kind in kinds.items() if proof.is_sound(KEY, OWN, pads, shown, kind)] == [3]


def test_pads_that_differ_by_a_table_count_as_one(made: OwnBatch) -> None:
    """Else a maker could add a table to a used pad, prove the sum, and send the same telemetry vectors under it."""
    pad = made.pads[0]
    shifted = add(pad, KEY.name, difference(made.tables[1], made.tables[0]))
    assert shifted != pad
    assert lasting_part(shifted) == lasting_part(pad)
    assert len({lasting_part(one) for one in made.pads}) == len(made.pads)
    for part, bit in ((0, 63), (1, 58)):
        other = vectors.open_telemetry(pad, KEY.name)
        other[part, -1] ^= np.uint64(1 << bit)
        assert lasting_part(vectors.pack_telemetry(KEY.name, other)) != lasting_part(pad)


def test_transforms_are_values_at_the_roots() -> None:
    numbers = np.random.default_rng(3).integers(-1000, 1000, DEGREE)
    root = cmath.exp(-1j * math.pi * 5 / DEGREE)
    assert abs(sum(int(number) * root**power for power, number in enumerate(numbers)) - ring.transformed(numbers)[1]) < 1e-3


@pytest.mark.parametrize(
    ("key", "tries", "noise_log2", "wrong_log2"), [(KEY, 3, 46.4, -38), (KEY_132, 6, 46.6, -35)], ids=["128", "132"]
)
def test_the_figures_are_those_that_the_argument_needs(
    key: publickey.PublicKey, tries: int, noise_log2: float, wrong_log2: int
) -> None:
    """docs/internals/pads.md derives each of them."""
    bounds = narrow_bounds(key)
    own = math.hypot(key.deviation * 2.0**64, 2.0 ** (64 - parameters.PAD_BITS) / math.sqrt(12))
    coefficients = parameters.ROWS * DEGREE
    usual = (math.sqrt(coefficients * parameters.PADS / 3), own * math.sqrt(coefficients * parameters.PADS / 2))
    for length, mean in zip(bounds.lengths, (usual[0], usual[1], usual[1]), strict=True):
        assert 1.09 < length / mean < 1.2

    least = sum(1 / width**2 for width in bounds.widths)
    small_waves = (1 - math.exp(-(bounds.amplitude**2))) ** (3 * coefficients / 2)
    kept = small_waves / math.exp(parameters.TAIL * math.sqrt(least) + least / 2)
    assert 1 / kept < tries, "tries for a proof"
    assert (1 - kept) ** parameters.TRIES_MAX < 2.0**-128
    assert math.erfc(parameters.TAIL / math.sqrt(2)) < 2.0**-106

    # What can be extracted, times the secret and the key's error: the noise of a whole pad as one vector
    error = (key.b - ring.negacyclic_product(key.a, SECRET)).view(np.int64)
    met = (math.sqrt(float((error.astype(float) ** 2).sum())), math.sqrt(float(SECRET.sum())), 1.0)
    noise = narrow_noise_length(key)
    assert sum(2 * wave * length for wave, length in zip(bounds.waves_max, met, strict=True)) < noise
    assert noise < 2.0**noise_log2 < 2.0**58, "so a pad has one table"

    # A product meets that of both ciphertexts, and a look-up has 9.2 deviations in 2^58
    of_product = 32 * product.multiples_deviation() * noise * math.sqrt(2)
    left = 2.0**58 / math.hypot(2.0**58 / 9.2, of_product)
    print(f"noise of a product at most 2^{math.log2(of_product):.2f}, {left:.1f} deviations left")
    assert math.erfc(left / math.sqrt(2)) < 2.0**wrong_log2
