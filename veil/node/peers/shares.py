"""Divides a limited number of slots among the members, so that none takes what another one needs."""

from collections import Counter
from collections.abc import Callable

from veil.errors import AlreadyExists, LimitExceeded
from veil.types import PeerId


class MemberSlots:
    """Hands out ``most`` places, each with a name that the member gives it.

    While places are free a member takes as many as it likes. When there are none, the member that has the most gives its oldest
    one up to a member that has fewer.
    """

    def __init__(self, most: int, end: Callable[[bytes], None]) -> None:
        """``end`` is called with the name of a place that is given up."""
        self._most = most
        self._end = end
        self._taken: dict[bytes, PeerId] = {}

    def take(self, name: bytes, peer: PeerId) -> None:
        """Gives ``peer`` a place. Raises AlreadyExists for a name in use, LimitExceeded for a member that has its share."""
        if name in self._taken:
            raise AlreadyExists("that name is in use", hint="use a new name each time")
        if len(self._taken) >= self._most:
            counts = Counter(self._taken.values())
            richest, count = counts.most_common(1)[0]
            if count <= counts[peer] + 1:
                raise LimitExceeded(
                    f"all {self._most} slots are in use, {counts[peer]} of them by you", hint="close one of yours"
                )
            oldest = next(one for one, owner in self._taken.items() if owner == richest)
            del self._taken[oldest]
            self._end(oldest)
        self._taken[name] = peer

    def has(self, name: bytes) -> bool:
        """True if the place is still taken."""
        return name in self._taken

    def leave(self, name: bytes) -> None:
        """Gives a place back, if it is taken."""
        self._taken.pop(name, None)
