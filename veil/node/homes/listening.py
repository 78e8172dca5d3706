"""A home node that has just started names no replicas until all holders could report: they may have changed meanwhile."""

from veil.types import Clock

LISTEN_MAX_S = 120.0
"""After this time a node without its chain or its keys answers from what it knows, so that tickets do not run out."""


class StartListening:
    """Times that wait. Holders report every ``renew_s``."""

    def __init__(self, clock: Clock, renew_s: float) -> None:
        self._clock = clock
        self._renew_s = renew_s
        self._until_s = clock.monotonic_s() + LISTEN_MAX_S

    def must_wait(self, *, can_admit: bool) -> bool:
        """True while the node has to wait. ``can_admit``: its gate can check a new holder now."""
        now_s = self._clock.monotonic_s()
        if can_admit:
            self._until_s = min(self._until_s, now_s + self._renew_s)
        return now_s < self._until_s
