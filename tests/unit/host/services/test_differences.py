"""The differences of two tables lead from one to the other."""

from random import Random

import pytest

from tests.seeds import SEED
from veil.host.services.differences import differences


@pytest.mark.parametrize("is_sorted", [True, False])
def test_they_lead_to_the_new_table(is_sorted: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.services.differences.STEP_ROWS", 3)
    dice = Random(SEED)
    for _ in range(500):
        tables = [[(key, dice.random() < 0.1) for key in dice.sample("abcdefgh", dice.randint(0, 8))] for _ in range(2)]
        before, after = (sorted(table) if is_sorted else table for table in tables)
        found = differences(before, after, lambda row: row[0])
        assert set(({row[0]: row for row in before} | found).values()) - {None} == set(after)
        assert not is_sorted or found.keys() == {key for key, _ in set(before) ^ set(after)}
