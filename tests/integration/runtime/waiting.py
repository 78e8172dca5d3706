"""Waits for what a real daemon does in its own time."""

from functools import partial

from tests import waiting

PATIENCE_S = 50.0
"""Only ends a test that hangs. No test proves anything by how long something took."""


eventually = partial(waiting.until, timeout_s=PATIENCE_S, every_s=0.01)
