"""Joint noise is centred and as wide as was asked for: with one honest dealer's part no narrower, with all parts hardly wider."""

import numpy as np
import pytest

from veil.secrecy.fhe.joint.draws import Draws, derived
from veil.secrecy.fhe.joint.noise import BITS, joint_errors, variance_ratio

EVERY = (np.arange(1 << BITS, dtype=np.uint64)[:, None] >> np.arange(BITS, dtype=np.uint64) & np.uint64(1)).ravel()
"""Every value of an error's joint bits, once."""


def errors_of(dealers: int, deviation: float) -> np.typing.NDArray[np.int64]:
    bits = np.tile(EVERY, 4)
    terms = [
        joint_errors(bits * np.uint64(dealer == 0), deviation, dealer, Draws(derived(b"%d" % dealer)))
        for dealer in range(dealers)
    ]
    return np.sum(terms, axis=0, dtype=np.uint64).view(np.int64)


@pytest.mark.parametrize("deviation", [2.0**-48.3, 2.0**-18.1, 2.0**-13.6])
@pytest.mark.parametrize("dealers", [1, 5])
def test_the_variance(dealers: int, deviation: float) -> None:
    errors = errors_of(dealers, deviation) / (deviation * 2.0**64)
    assert abs(errors.mean()) < 0.004
    assert errors.var() == pytest.approx(variance_ratio(dealers), abs=0.006)


def test_five_dealers_add_what_the_dimensions_have_room_for() -> None:
    assert variance_ratio(1) == 1
    assert variance_ratio(5) < 1.016


def test_one_dealers_part_leaves_no_gap_between_steps() -> None:
    """An error that is a multiple of a known number would be that much smaller to an attacker."""
    values = set(errors_of(1, 50 / 2.0**64).tolist())
    assert values >= set(range(-80, 81))
