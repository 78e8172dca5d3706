"""A demand that its winner can make again: the same bytes on any machine, and as good an encryption as any."""

import hashlib
import itertools

import numpy as np
import pytest
from msgspec import structs

from tests.unit.secrecy.fhe.committee import KEY, SECRET
from veil.base.types import Figures
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.encryption import repeatable, ring, selection, vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor

FIXED = PublicKey(3, 2.0**-49.9, bytes(32), np.arange(vectors.DIMENSION, dtype=np.uint64) * np.uint64(0x9E3779B97F4A7C15))
"""A key that nobody drew."""

GOLDEN = "032c9dc8a899977b7bda5398ccd44501a05d9a27fb2bf5574495d3dd1e6f653a"
"""Of a demand under it. Winners of every machine and version have to get it: with another one they would take no replica."""


def test_the_bytes_have_not_moved() -> None:
    vector = selection.encrypt_demand(FIXED, (17, 500, 1000), b"s" * 32)
    assert hashlib.sha256(vector).hexdigest() == GOLDEN


def test_each_part_of_the_question_changes_all_of_it() -> None:
    made = [
        selection.encrypt_demand(key, slots, secret)
        for key, slots, secret in ((KEY, (1, 2), b"one"), (KEY, (1, 3), b"one"), (KEY, (1, 2), b"two"), (FIXED, (1, 2), b"one"))
    ]
    made += [selection.encrypt_demand(KEY, (1, 2)), selection.encrypt_demand(KEY, (1, 2))]
    assert selection.encrypt_demand(KEY, (1, 2), b"one") == made[0]
    for one, other in itertools.combinations(made, 2):
        same = np.frombuffer(one[32:], np.uint8) == np.frombuffer(other[32:], np.uint8)
        assert same.mean() < 0.01


@pytest.mark.parametrize("seed", [b"a", b"b"])
def test_it_hides_as_much_as_fresh_noise(seed: bytes) -> None:
    """Factors and errors have the distribution that the key asks for; what is encrypted is nothing."""
    factors, errors = repeatable._ternary(seed, 64), repeatable._errors(seed, 64, KEY.deviation).view(np.int64)
    assert np.abs(np.bincount((factors + 1).ravel(), minlength=3) / factors.size - 1 / 3).max() < 0.01
    assert np.std(errors) == pytest.approx(KEY.deviation * 2.0**64, rel=0.01)
    assert abs(np.mean(errors)) < 0.02 * np.std(errors)
    assert len(np.unique(errors)) > errors.size / 10
    rows = repeatable.zeros(KEY, 8, seed)
    left = (rows[:, 1] - np.stack([ring.negacyclic_product(row, SECRET) for row in rows[:, 0]])).view(np.int64)
    assert np.std(left) == pytest.approx(KEY.noise_deviation * 2.0**64, rel=0.1)


def test_two_machines_make_the_same_demand_of_the_same_figures() -> None:
    text = structs.replace(default_encoding(), demands="repeated").to_json()
    home, winner = (PublicKeyEncryptor(KEY.to_bytes(), text) for _ in range(2))
    figures = Figures(cpu_milli=500, memory_bytes=1 << 30, disk_bytes=0, gpu_count=0)
    assert home.repeats_demands
    assert home.demand(figures, b"k" * 32) == winner.demand(figures, b"k" * 32) != winner.demand(figures, b"l" * 32)
    winner.check_demand(home.demand(figures, b"k" * 32))
