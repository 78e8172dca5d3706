"""Chooses the long unit tests that CI runs. The choice depends on a test's marks, its name and the seed alone."""

import hashlib
from collections.abc import Iterable

import pytest

from tests.seeds import SEED

ONE_IN = 36


def is_sampled(test_id: str, long_marks: Iterable[pytest.Mark]) -> bool:
    """True if every mark that makes the test long says ``in_ci=True``, and for one in ONE_IN of the other tests."""
    if all(mark.kwargs.get("in_ci") for mark in long_marks):
        return True
    return int.from_bytes(hashlib.sha256(f"{SEED} {test_id}".encode()).digest()) % ONE_IN == 0
