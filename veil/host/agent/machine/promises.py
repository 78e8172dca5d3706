"""Keeps what of a node's room is promised, and to whom.

Promises are exact and are made by one process, so two rounds can never be promised the same room. A promise made for an offer
ends by itself; one whose leaf is in the placement log stays until its Instance is gone.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Clock, Figures, ReplicaKey

EXPIRED_MAX = 1000
"""How many expired promises are remembered, in case one is confirmed late."""


@dataclass(slots=True)
class _Promise:
    figures: Figures
    expires_s: float | None
    """When it expires, on the monotonic clock; None once it is confirmed."""


class PromisedCapacity(ABC):
    """Keeps the promises; a subclass says how much room there is.

    ``closed``: offer nothing. ``instances_max``: how many promises there may be at a time; 0 for any number.
    """

    def __init__(self, clock: Clock, *, closed: Callable[[], bool], instances_max: int) -> None:
        self._clock = clock
        self._closed = closed
        self._promises: dict[ReplicaKey, _Promise] = {}
        self._expired = BoundedDict[ReplicaKey, _Promise](EXPIRED_MAX)
        self.off_duty = False
        """True while the node is closed because its operator's hours are over."""
        self._instances_max = instances_max

    @property
    def closed(self) -> bool:
        """True if the node accepts nothing new, also no Instance that asks for nothing."""
        return self.off_duty or self._closed()

    @property
    def full(self) -> bool:
        """True if there are as many promises as there may be."""
        self._expire()
        return 0 < self._instances_max <= len(self._promises)

    @property
    def promised_cpu_milli(self) -> int:
        """How much CPU is promised to all Instances together."""
        return sum(promise.figures.cpu_milli for promise in self._promises.values())

    def promised(self) -> Mapping[ReplicaKey, Figures]:
        """Returns what is promised to each."""
        self._expire()
        return {key: promise.figures for key, promise in self._promises.items()}

    @abstractmethod
    def total(self) -> Figures:
        """Returns all that the node was given."""

    @abstractmethod
    def free(self) -> Figures:
        """Returns what one more Instance may have; nothing while closed."""

    def free_beside(self, withheld: Figures | None) -> Figures:
        """Returns what one more Instance may have while ``withheld`` stays unused."""
        return self.free().without(withheld)

    def reserve(self, key: ReplicaKey, figures: Figures, ttl_s: float, withheld: Figures | None = None) -> bool:
        """Promises ``figures`` to ``key`` for ``ttl_s``. False if they are not free beside ``withheld``, or while closed or full.

        Repeating it for a key replaces its promise; a confirmed one stays confirmed.
        """
        if self.closed:
            return False
        self._expire()
        self._expired.pop(key, None)
        before = self._promises.pop(key, None)
        free = self.free_beside(withheld)
        if self.full or not figures.fits(free):
            if before is not None:
                self._promises[key] = before
            return False
        confirmed = before is not None and before.expires_s is None
        self._promises[key] = _Promise(figures, None if confirmed else self._clock.monotonic_s() + ttl_s)
        return True

    def confirm(self, key: ReplicaKey) -> None:
        """Keeps a promise until it is released, even an expired one: what is bound here counts, whether it fits or not."""
        if (promise := self._promises.get(key) or self._expired.pop(key, None)) is not None:
            promise.expires_s = None
            self._promises[key] = promise

    def restore(self, key: ReplicaKey, figures: Figures, ttl_s: float | None = None) -> None:
        """Promises again what was promised before, whether it fits or not: for ``ttl_s``, or until it is released."""
        self._promises[key] = _Promise(figures, None if ttl_s is None else self._clock.monotonic_s() + ttl_s)

    def release(self, key: ReplicaKey) -> None:
        """Frees the room that was promised to ``key``. Unknown keys are fine."""
        self._promises.pop(key, None)
        self._expired.pop(key, None)

    def _expire(self) -> None:
        now_s = self._clock.monotonic_s()
        for key, promise in list(self._promises.items()):
            if promise.expires_s is not None and promise.expires_s <= now_s:
                self._expired[key] = self._promises.pop(key)
