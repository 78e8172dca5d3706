"""Centring takes the public half out of the variance that rounding a mask adds."""

import numpy as np
import pytest

from tests.seeds import seed_or
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.evaluation.centring import centred

SEED = seed_or(1)


def rounding_noise(sent: Rows, original: Rows, secret: Rows, kept_bits: int) -> float:
    """Returns the deviation of the phases of ``sent``, once its masks are rounded, from those of ``original``."""
    dropped = np.uint64(64 - kept_bits)
    rounded = (sent[:, :-1] + np.uint64(1 << (63 - kept_bits))) >> dropped << dropped
    errors = (sent[:, -1] - rounded @ secret) - (original[:, -1] - original[:, :-1] @ secret)
    return float(np.sqrt(np.mean(errors.view(np.int64).astype(float) ** 2)))


@pytest.mark.parametrize("kept_bits", [10, 12, 15])
def test_it_halves_the_variance(kept_bits: int) -> None:
    print(f"seed {SEED}")
    generator = np.random.default_rng(SEED)
    rows, secret = (
        generator.integers(0, 2**64, (4000, 257), np.uint64),
        generator.permutation(256).astype(np.uint64) % np.uint64(2),
    )
    plain, less = (rounding_noise(sent, rows, secret, kept_bits) for sent in (rows, centred(rows, kept_bits)))
    assert (less / plain) ** 2 == pytest.approx(0.5, rel=0.15)
    assert np.array_equal(centred(rows, kept_bits)[:, :-1], rows[:, :-1])
