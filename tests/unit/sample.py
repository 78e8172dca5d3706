"""Chooses the long unit tests that CI runs. The choice depends on a test's name and the seed alone."""

import hashlib

from tests.seeds import SEED

ONE_IN = 6


def is_sampled(test_id: str) -> bool:
    return int.from_bytes(hashlib.sha256(f"{SEED} {test_id}".encode()).digest()) % ONE_IN == 0
