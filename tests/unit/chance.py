"""Makes all chance in a unit test follow from the seed and the test's name."""

import os
import random

import pytest
from trio._core import _run as trio_scheduler

from tests.seeds import SEED


def seed_chance(name: str, patch: pytest.MonkeyPatch) -> None:
    """Replaces the system's entropy, from which identities and the jitter of pauses come. A failure then repeats."""
    draw = random.Random(f"{SEED} {name}").randbytes
    random.seed(draw(16))
    patch.setattr(os, "urandom", draw)
    patch.setattr(random, "_urandom", draw)  # the source of `secrets`
    # trio shuffles its runnable tasks. Its own plugin for Hypothesis seeds that through the same two names.
    patch.setattr(trio_scheduler, "_ALLOW_DETERMINISTIC_SCHEDULING", True)
    trio_scheduler._r.seed(f"{SEED} {name}")
