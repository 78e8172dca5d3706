"""A node is *idle* once it has had no replicas and no change of a condition for a while. Some of its loops then slow down."""

from collections.abc import Callable

from veil.base.types import Clock

IDLE_AFTER_S = 30.0


class Idling:
    """``wake`` runs the slowed loops at once."""

    def __init__(self, clock: Clock, *, has_replicas: Callable[[], bool], wake: Callable[[], None]) -> None:
        self._clock = clock
        self._has_replicas = has_replicas
        self._wake = wake
        self._calm_from_s = clock.monotonic_s() + IDLE_AFTER_S

    def least_period_s(self, idle_s: float) -> float:
        """Returns ``idle_s`` while the node is idle, and 0 otherwise."""
        is_idle = idle_s and self._clock.monotonic_s() >= self._calm_from_s and not self._has_replicas()
        return idle_s if is_idle else 0.0

    def note_change(self) -> None:
        """Notes that a replica has come or gone, or that a condition has changed."""
        now_s = self._clock.monotonic_s()
        if now_s >= self._calm_from_s:
            self._wake()
        self._calm_from_s = now_s + IDLE_AFTER_S
