import functools
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.secrecy.ceremony.joint.world import ACTING
from veil.model.wire.signed import open_signed, sign

MEMORY = Path("/dev/shm")

_REMEMBERED = {function.__name__: functools.lru_cache(4096)(function) for function in (open_signed, sign)}


@pytest.fixture
def tmp_path(tmp_path: Path) -> Iterator[Path]:
    """Is in memory where that is possible: a ceremony replaces hundreds of files, and ext4 writes each of them out."""
    with tempfile.TemporaryDirectory(dir=MEMORY if os.access(MEMORY, os.W_OK) else tmp_path) as directory:
        yield Path(directory)


@pytest.fixture(autouse=True)
def counted_syncs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes each sync a point at which a command can be killed: one comes before, and one after, every file takes its place."""

    def sync(descriptor: int) -> None:
        if dealer := ACTING.get(None):
            dealer.write()

    monkeypatch.setattr(os, "fsync", sync)


@pytest.fixture(autouse=True)
def remembered_signatures(monkeypatch: pytest.MonkeyPatch) -> None:
    """Most histories begin alike, and signatures would take half of their time."""
    for name in ("attempt.open_signed", "posts.open_signed", "posts.sign", "transcript.sign"):
        monkeypatch.setattr(f"veil.secrecy.ceremony.joint.{name}", _REMEMBERED[name.partition(".")[2]])
