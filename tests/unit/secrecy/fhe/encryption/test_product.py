"""A demand that is a table: the product selects what it says, within its stated noise, from honest ciphertexts and any others."""

import math

import numpy as np
import pytest
from msgspec import structs

from tests.unit.secrecy.fhe.committee import KEY, SECRET
from tests.unit.secrecy.fhe.pads.verifier import factor, product
from veil.base.types import Figures
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encoding import FINER_SHIFT, SELECTED_MAX, SLOTS, default_encoding, parse_encoding
from veil.secrecy.fhe.encryption import publickey, selection, vectors
from veil.secrecy.fhe.encryption.product import NOISE_LOG2, TableSelector, noise_deviation
from veil.secrecy.fhe.encryption.publickey import SQUARE_SHIFTS, PublicKey
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor

SEED = 9
SIGNS = 2 * SECRET - 1


def phases(rows: np.ndarray) -> np.ndarray:
    return rows[..., -1] - (rows[..., :-1] * SECRET.astype(np.uint64)).sum(axis=-1, dtype=np.uint64)


def opened(tables: np.ndarray) -> np.ndarray:
    return np.stack([vectors.open_telemetry(selection.encrypt_table(KEY, table), KEY.name) for table in tables])


def asking(table: np.ndarray) -> TableSelector:
    found = selection.selector(KEY, selection.encrypt_table(KEY, table))
    assert isinstance(found, TableSelector)
    return found


@pytest.mark.long(in_ci=True)
def test_it_selects_sums_and_finer_levels_within_the_stated_noise() -> None:
    print(f"seed {SEED}")
    generator = np.random.default_rng(SEED)
    tables = generator.integers(0, 6, (20, SLOTS), dtype=np.uint8)
    ciphertexts, errors = opened(tables), []
    for number in range(30):
        slots = tuple(generator.choice(FINER_SHIFT, 1 + number % SELECTED_MAX, replace=False).tolist())
        shifts = (0, 1, FINER_SHIFT)
        for shift, rows in zip(shifts, asking(selection.selecting(slots)).select(ciphertexts, shifts), strict=True):
            sums = tables[:, [slot + shift for slot in slots]].sum(axis=1, dtype=np.uint64)
            errors.append((phases(rows) - (sums << np.uint64(59))).view(np.int64))
    strongest = abs((SIGNS * np.exp(-1j * np.pi * np.arange(SLOTS) / SLOTS)).sum()) ** 2 / SLOTS
    measured, stated = math.log2(np.std(errors)), math.log2(noise_deviation(KEY, strongest))
    print(f"noise 2^{measured:.2f}, stated 2^{stated:.2f} for this key, 2^{math.log2(noise_deviation(KEY)):.2f} for any")
    assert abs(measured - stated) < 0.15
    assert math.log2(noise_deviation(KEY)) < NOISE_LOG2
    assert np.abs(errors).max() < 7 * 2.0**NOISE_LOG2 < 2.0**58 / 20


def test_any_table_is_a_demand_and_only_weighs_slots() -> None:
    """Whatever a demander's table holds, the answer is a sum of the candidate's values modulo 32: nothing of the key."""
    generator = np.random.default_rng(SEED)
    tables = generator.integers(0, 32, (5, SLOTS), dtype=np.uint8)
    for weights in (generator.integers(0, 32, SLOTS, dtype=np.uint8), np.full(SLOTS, 31, np.uint8), np.full(SLOTS, 16, np.uint8)):
        turned = np.concatenate([weights[:1], -weights[:0:-1].astype(np.int64)])  # of X^-k
        found = (phases(asking(weights).select(opened(tables))[0]) + np.uint64(1 << 58)) >> np.uint64(59)
        assert found.tolist() == ((tables.astype(np.int64) @ turned) % 32).tolist()


def second_opinion(demand: np.ndarray, table: np.ndarray) -> tuple[list[int], list[int]]:
    """Mask and body of the whole product, by integers of any length."""

    def halves(ciphertext: np.ndarray) -> tuple[list[int], list[int]]:
        mask, body = ([int(word) >> 32 for word in part.view(np.int64)] for part in ciphertext)
        ones = [2 * sum(mask[: place + 1]) - sum(mask) for place in range(SLOTS)]
        return mask, [(2 * b - one + 2**32) % 2**33 - 2**32 for b, one in zip(body, ones, strict=True)]

    (a, b), (c, d) = halves(demand), halves(table)
    constant = [8 * word for word in product(factor(b), d)]
    crossed = [-8 * (one + other) for one, other in zip(product(factor(a), d), product(factor(b), c), strict=True)]
    squared = [8 * word % 2**64 for word in product(factor(a), c)]
    highest = [((word + 2**31) % 2**64 + 2**63) % 2**64 - 2**63 >> 32 for word in squared]
    low = [(word + 2**15) % 2**16 - 2**15 for word in highest]
    digits = [[(word - less) >> 16 for word, less in zip(highest, low, strict=True)], low]
    assert SQUARE_SHIFTS == (48, 32)
    met = [
        [
            sum(two)
            for two in zip(*(product(factor(one.tolist()), digit) for one, digit in zip(of, digits, strict=True)), strict=True)
        ]
        for of in (KEY.square_masks, KEY.square)
    ]
    of_ones = [2 * sum(crossed[: place + 1]) - sum(crossed) for place in range(SLOTS)]
    mask = [(one - 2 * other) % 2**64 for one, other in zip(met[0], crossed, strict=True)]
    return mask, [sum(parts) % 2**64 for parts in zip(constant, [-one for one in of_ones], met[1], strict=True)]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("content", ["random", "lowest", "highest"])
def test_the_product_is_exact_for_any_content(content: str) -> None:
    """Also where all digits are as large as they can be, and whatever else is selected from in the same call."""
    generator = np.random.default_rng(SEED)
    words = generator.integers(0, 2**32, (3, 2, SLOTS), dtype=np.uint64) << np.uint64(32)
    if content != "random":
        words[:2] = np.uint64(2**63 if content == "lowest" else 2**63 - 2**32)
    mask, body = second_opinion(words[0], words[1])
    rows = TableSelector(KEY, words[0]).select(words[1:], (0, 5))
    for shift, row in zip((0, 5), rows[:, 0], strict=True):
        assert int(row[-1]) == body[shift]
        assert row[:-1].tolist() == [mask[shift - at] if at <= shift else -mask[shift - at] % 2**64 for at in range(SLOTS)]


def test_the_square_comes_with_the_key_and_epochs_without_it_have_no_such_demands() -> None:
    assert PublicKey.from_bytes(KEY.to_bytes()).to_bytes() == KEY.to_bytes()
    bare = bare_of(KEY)
    assert publickey.split(bare.to_bytes() + KEY.to_bytes() + bare.to_bytes()) == [
        bare.to_bytes(),
        KEY.to_bytes(),
        bare.to_bytes(),
    ]
    assert publickey.split(b"VLPK") == [b"VLPK"]
    assert publickey.split(b"") == []
    with pytest.raises(CiphertextInvalid, match="square"):
        TableSelector(bare, np.zeros((2, SLOTS), np.uint64))
    text = structs.replace(default_encoding(), telemetry="pads", demands="pads").to_json()
    with pytest.raises(CiphertextInvalid, match="square"):
        PublicKeyEncryptor(bare.to_bytes(), text)
    with pytest.raises(CiphertextInvalid, match="telemetry"):
        parse_encoding(structs.replace(default_encoding(), demands="pads").to_json())


def bare_of(key: PublicKey) -> PublicKey:
    """As keys of earlier epochs are."""
    return PublicKey(key.epoch, key.deviation, key.seed, key.b)


def test_a_demand_under_a_pad_selects_what_its_figures_say_and_can_be_made_again() -> None:
    text = structs.replace(default_encoding(), telemetry="pads", demands="pads").to_json()
    home, winner = (PublicKeyEncryptor(KEY.to_bytes(), text) for _ in range(2))
    figures = Figures(cpu_milli=500, memory_bytes=1 << 30, disk_bytes=0, gpu_count=0)
    pad, table = home.remake_pad(b"s" * 32)
    vector = home.add(pad, home.ask(table, figures))
    vectors.check_asked(vector, KEY.name)
    assert winner.remake_pad(b"s" * 32)[0] == pad != winner.remake_pad(b"t" * 32)[0]
    free = default_encoding().table(Figures(cpu_milli=900, memory_bytes=1 << 32, disk_bytes=1 << 40, gpu_count=0), None)
    found = phases(selection.selector(KEY, vector).select(opened(free[None]))[0]) + np.uint64(1 << 58) >> np.uint64(59)
    assert found.tolist() == [sum(int(free[slot]) for slot in default_encoding().slots(figures))]
