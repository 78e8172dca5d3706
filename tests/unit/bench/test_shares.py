"""The meter tells a share from whatever is free, and the packing simulation finds a share's price."""

import pytest

from bench.leakage.owner_load import HALF as HALF_THE_MACHINE
from bench.leakage.owner_load import owner_load_bits
from bench.packing.shares import ALONE, FREE, HALF, work_done_pct

pytestmark = pytest.mark.long(in_ci=True)


def test_the_meter_finds_the_load_behind_whatever_is_free_and_none_behind_a_share() -> None:
    assert owner_load_bits(None, 3, seeds=range(2), count=10).mean > 3
    assert owner_load_bits(HALF_THE_MACHINE, 3, seeds=range(2), count=60) == (0, 0)


def test_a_share_gets_more_done_than_no_lending_and_less_than_whatever_is_free() -> None:
    done = work_done_pct(3, 128, 0.8, seeds=range(1), jobs=600)
    assert done[ALONE] < done[HALF] < done[FREE]
