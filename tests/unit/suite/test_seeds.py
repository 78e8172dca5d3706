"""No test draws its own seed: two runs of one commit try the same."""

import re
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[2]
UNSEEDED = re.compile(
    r"(?<![\w.])random\.(?:SystemRandom|Random\(\)|rand(?:om|int|range|bytes)\(|getrandbits|choices?\(|sample|shuffle|uniform)"
    r"|\bdefault_rng\(\)|\bsecrets\.(?:randbelow|randbits|choice)\("
)
EXCEPTIONS = {"doubles/ports.py", "unit/suite/test_seeds.py"}
"""Runs side by side must not draw the same ports."""


@pytest.mark.parametrize("line", ["seed = random.randrange(2**32)", "random.Random()", "np.random.default_rng()"])
def test_an_unseeded_draw_is_found(line: str) -> None:
    assert UNSEEDED.search(line)


def test_every_draw_has_a_seed() -> None:
    found = {path.relative_to(TESTS).as_posix() for path in TESTS.rglob("*.py") if UNSEEDED.search(path.read_text())}
    assert found == EXCEPTIONS, "draw from random.Random(SEED), with the SEED of tests/seeds.py"
