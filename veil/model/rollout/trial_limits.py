"""Limits how long a question ("would it fit?") is open, and how long its trial stays on the chain."""

TRIAL_WAIT_MAX_S = 600.0
"""How long a node waits for an answer at most. That is enough for a busy committee and a slow chain."""

TRIAL_LIFE_MAX_S = 900.0
"""A home node removes a trial that it has seen for so long. The node that asked has stopped waiting by then, or has died."""
