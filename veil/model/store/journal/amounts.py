"""Calculates with the four resources that usage counts."""

import struct
from collections.abc import Iterable
from typing import NamedTuple

from veil.base.types import Figures
from veil.errors import WireInvalid

SECOND_MS = 1000
MINUTE_MS = 60_000
HOUR_MS = 3_600_000
DAY_MS = 86_400_000

AMOUNT_MAX = 1e30
"""No sum of such amounts overflows."""

_PACKED = struct.Struct(">4d")


class Amounts(NamedTuple):
    """Holds cores, GiB and GPUs, or hours of them. None is negative."""

    cpu: float = 0.0
    memory: float = 0.0
    gpu: float = 0.0
    disk: float = 0.0

    @classmethod
    def of(cls, figures: Figures) -> Amounts:
        return cls(figures.cpu_milli / 1000, figures.memory_bytes / 2**30, figures.gpu_count, figures.disk_bytes / 2**30)

    @classmethod
    def unpack(cls, packed: bytes) -> Amounts:
        return cls(*_PACKED.unpack(packed))

    @classmethod
    def received(cls, packed: bytes) -> Amounts:
        """Unpacks what another node has sent. Raises WireInvalid."""
        amounts = cls.unpack(packed)
        if not all(0 <= amount <= AMOUNT_MAX for amount in amounts):
            raise WireInvalid("a count of hours is negative, too large or no number")
        return amounts

    @classmethod
    def total(cls, several: Iterable[Amounts]) -> Amounts:
        return cls(*map(sum, zip(*several, strict=True)))

    @classmethod
    def largest(cls, several: Iterable[Amounts]) -> Amounts:
        """Returns the most of each resource."""
        return cls(*map(max, zip(*several, strict=True)))

    def pack(self) -> bytes:
        return _PACKED.pack(*self)

    def plus(self, other: Amounts) -> Amounts:
        return Amounts.total((self, other))

    def beyond(self, other: Amounts) -> Amounts:
        return Amounts(*(max(0.0, own - theirs) for own, theirs in zip(self, other, strict=True)))

    def at_most(self, other: Amounts) -> Amounts:
        return Amounts(*map(min, self, other))

    def times(self, factor: float) -> Amounts:
        return Amounts(*(amount * factor for amount in self))


NOTHING = Amounts()
