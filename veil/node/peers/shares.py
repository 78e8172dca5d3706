"""Divides a limited number of slots among the members, so that none takes what another one needs."""

from collections import Counter
from collections.abc import Callable

from veil.base.types import PeerId
from veil.errors import AlreadyExists, LimitExceeded


class MemberSlots:
    """Hands out up to ``limit`` slots, each under a name that the member chooses.

    While slots are free, a member takes as many as it likes. When none is free, the member with the most slots loses its oldest
    to a member that has fewer.
    """

    def __init__(self, limit: int, end: Callable[[bytes], None]) -> None:
        """``end`` is called with the name of a slot that its member loses."""
        self._limit = limit
        self._end = end
        self._owners: dict[bytes, PeerId] = {}

    def take(self, name: bytes, peer: PeerId) -> None:
        """Gives ``peer`` a slot. Raises AlreadyExists for a name in use, LimitExceeded for a member that has its share."""
        if name in self._owners:
            raise AlreadyExists("that name is in use", hint="use a new name each time")
        if len(self._owners) >= self._limit:
            counts = Counter(self._owners.values())
            richest, count = counts.most_common(1)[0]
            if count <= counts[peer] + 1:
                raise LimitExceeded(
                    f"all {self._limit} slots are in use, {counts[peer]} of them by you", hint="close one of yours"
                )
            oldest = next(slot for slot, owner in self._owners.items() if owner == richest)
            del self._owners[oldest]
            self._end(oldest)
        self._owners[name] = peer

    def has(self, name: bytes) -> bool:
        """True if the slot is still taken."""
        return name in self._owners

    def leave(self, name: bytes) -> None:
        """Frees the slot, if it is taken."""
        self._owners.pop(name, None)
