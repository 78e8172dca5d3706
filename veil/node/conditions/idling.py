"""A node is *idle* if it has no unfinished replica, and no condition has changed for a while. Some loops then slow down."""

from collections.abc import Callable, Iterable

from veil.base.types import Clock
from veil.model.wire.placement.rounds import InstanceStatus

IDLE_AFTER_S = 30.0


class Idling:
    """``statuses`` gives the status of each replica here, or None if it has none yet. ``wake`` runs the slowed loops at once."""

    def __init__(
        self, clock: Clock, *, statuses: Callable[[], Iterable[InstanceStatus | None]], wake: Callable[[], None]
    ) -> None:
        self._clock = clock
        self._statuses = statuses
        self._wake = wake
        self._calm_from_s = clock.monotonic_s() + IDLE_AFTER_S

    def least_period_s(self, idle_s: float) -> float:
        """Returns ``idle_s`` while the node is idle, and 0 otherwise."""
        if not idle_s or self._clock.monotonic_s() < self._calm_from_s:
            return 0.0
        return idle_s if all(status is not None and status.has_ended for status in self._statuses()) else 0.0

    def note_change(self) -> None:
        """Notes that a replica has come or gone, or that its status or a condition has changed."""
        now_s = self._clock.monotonic_s()
        if now_s >= self._calm_from_s:
            self._wake()
        self._calm_from_s = now_s + IDLE_AFTER_S
