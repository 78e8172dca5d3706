"""Checks that proofs exist. A proof names a test as pytest does: ``tests/…/test_file.py[::test_name]``."""

import re
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).parents[3]


def missing(proofs: Iterable[str]) -> list[str]:
    """Returns the proofs that name no test."""
    return [proof for proof in proofs if not _exists(proof)]


def _exists(proof: str) -> bool:
    file, _, name = proof.partition("::")
    path = ROOT / file
    return path.is_file() and re.search(rf"def {re.escape(name) or 'test_[^(]+'}\(", path.read_text()) is not None
