"""Queues membership claims for gossip. Each is attached to a limited number of frames, the least sent first."""

from dataclasses import dataclass

from veil.base.types import PeerId
from veil.model.wire.signed import Signed

PIGGYBACK_MAX = 64
"""How many claims one frame carries: 25 KB with full metadata, which is one message of the muxer.

A frame costs as much full as empty, and when a hundred members start at the same time, each has a hundred claims to pass on.
"""

Key = tuple[PeerId, str, PeerId]
"""Holds a claim's subject, kind and author. A newer claim with the same key replaces the older."""


@dataclass(slots=True)
class _Rumour:
    signed: Signed
    told: int
    order: int


class Broadcasts:
    """Keeps the claims that are still to be passed on."""

    def __init__(self) -> None:
        self._rumours: dict[Key, _Rumour] = {}
        self._order = 0

    def __len__(self) -> int:
        return len(self._rumours)

    def add(self, subject: PeerId, kind: str, author: PeerId, signed: Signed) -> None:
        """Queues ``signed`` to be passed on. A subject's claim about itself ends every rumour about its past."""
        if subject == author:
            self.forget(subject)
        self._order += 1
        self._rumours[(subject, kind, author)] = _Rumour(signed, 0, self._order)

    def forget(self, subject: PeerId) -> None:
        for key in [key for key in self._rumours if key[0] == subject]:
            del self._rumours[key]

    def take(self, limit: int) -> tuple[Signed, ...]:
        """Returns up to PIGGYBACK_MAX claims for one frame: the least sent first, and the newest among equals.

        Each is passed on at most ``limit`` times.
        """
        chosen = sorted(self._rumours.items(), key=lambda item: (item[1].told, -item[1].order))[:PIGGYBACK_MAX]
        for key, rumour in chosen:
            rumour.told += 1
            if rumour.told >= limit:
                del self._rumours[key]
        return tuple(rumour.signed for _, rumour in chosen)
