"""CI runs the long tests that ask for it, and the same few of the others each time."""

import pytest

from tests.unit.sample import ONE_IN, is_sampled

NAMES = [f"test_history[{number}]" for number in range(100 * ONE_IN)]
LONG, IN_CI = pytest.mark.long.mark, pytest.mark.long(in_ci=True).mark


def test_a_test_that_asks_for_ci_is_always_in_it() -> None:
    assert all(is_sampled(name, [IN_CI]) for name in NAMES)


@pytest.mark.parametrize("marks", [[LONG], [IN_CI, LONG]])
def test_the_others_are_chosen_by_their_names(marks: list[pytest.Mark]) -> None:
    chosen = {name for name in NAMES if is_sampled(name, marks)}
    assert 50 < len(chosen) < 150
    assert chosen == {name for name in reversed(NAMES) if is_sampled(name, marks)}
