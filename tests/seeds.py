"""Where seeded tests get their seeds: every run of one commit has the same ones, unless SEED names another, as the soaks do."""

import os

GIVEN = int(os.environ["SEED"]) if os.environ.get("SEED") else None


def seed_or(usual: int) -> int:
    """Returns the seed that SEED names, or else ``usual``."""
    return usual if GIVEN is None else GIVEN


SEED = seed_or(1)
"""For a test that has no seed of its own."""
