"""What the judge allows follows from the sizes of a storm."""

import pytest

from tests.storms.figures import LONG, SHORT
from veil.secrecy.placement.settings import LAN, SILENT_LEASES

pytestmark = pytest.mark.unit


def test_a_node_is_given_up_later_where_too_few_are_left_to_say_that_it_is_dead() -> None:
    assert SHORT.silence_s == SHORT.lease_s, "two of three see that the third is gone"
    assert LONG.silence_s == SILENT_LEASES * LAN.lease_s, "two of four are silent, and the others are no majority"


def test_new_workloads_may_take_longer_on_a_slow_machine() -> None:
    assert LONG.take_s(2.0) - LONG.take_s(1.0) >= LONG.new_workloads
