"""How much of a disk an image may take."""

import pytest

from veil.host.runtime.containerd.connection import LEASE_TTL_S
from veil.host.runtime.containerd.images.snapshots import IMAGE_MAX_BYTES, SPARED_BYTES, UNPACK_DEADLINE_S, least_free_bytes
from veil.host.runtime.images.pull_policy import PULL_MAX_S

GIB = 1 << 30


def test_the_largest_image_has_time_enough() -> None:
    """On a slow line and a slow disk; what a pull has gathered is kept until it is over."""
    assert IMAGE_MAX_BYTES / PULL_MAX_S < 3.2e6
    assert IMAGE_MAX_BYTES / UNPACK_DEADLINE_S < 20e6
    assert LEASE_TTL_S > PULL_MAX_S + UNPACK_DEADLINE_S


@pytest.mark.parametrize(
    ("free", "least"),
    [
        (0, 0),
        (GIB, GIB // 2),
        (10 * GIB, SPARED_BYTES),
        (IMAGE_MAX_BYTES + SPARED_BYTES, SPARED_BYTES),
        (1000 * GIB, 1000 * GIB - IMAGE_MAX_BYTES),
    ],
)
def test_something_is_left_to_everything_else(free: int, least: int) -> None:
    assert least_free_bytes(free) == least
